package records

import (
	"testing"
	"time"

	"headroom/agent/api"
	"headroom/agent/history/historytest"
)

func TestMigrationsThatStartTogetherAreListedOnce(t *testing.T) {
	l := &Migrations{store: &historytest.Store{}}
	for _, id := range []string{"b", "a"} {
		m := &Migration{Migration: api.Migration{ID: id, Started: time.Unix(1e9, 0)}}
		l.list = append(l.list, m)
		l.save(m)
	}
	got, err := l.List(api.Query{Limit: 10})
	if err != nil || len(got.Items) != 2 {
		t.Errorf("got %d migrations, want 2: %v", len(got.Items), err)
	}
}
