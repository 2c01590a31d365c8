package simcluster

import "testing"

// NewForTest is New for a test. The cluster is closed when the test ends, and an error fails the test.
func NewForTest(t testing.TB, names ...string) *Cluster {
	t.Helper()
	c, err := New(names...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := c.Close(); err != nil {
			t.Error(err)
		}
	})
	return c
}
