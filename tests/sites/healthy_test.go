package sites

import (
	"testing"

	"headroom/tests/testutil/require"
)

func TestHealthyDaySendsNoNotification(t *testing.T) {
	require.Time(t)

	if notifications := PlayHealthyDays(t, 1); len(notifications) > 0 {
		t.Errorf("%q", notifications)
	}
}

func TestHealthyWeekSendsNoNotification(t *testing.T) {
	require.Release(t)
	t.Parallel()

	if notifications := PlayHealthyDays(t, 7); len(notifications) > 0 {
		t.Errorf("%q", notifications)
	}
}
