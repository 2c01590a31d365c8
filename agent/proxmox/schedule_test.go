package proxmox

import (
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"testing"
	"time"
)

// officeHours is a mock of the analysis of the schedule "mon..fri 8..17:0/15".
type officeHours struct{}

func (officeHours) RoundTrip(r *http.Request) (*http.Response, error) {
	start, err := strconv.ParseInt(r.URL.Query().Get("starttime"), 10, 64)

	var runs []string

	for at := time.Unix(start, 0).UTC().Truncate(15 * time.Minute); len(runs) < runsPerPage; {
		at = at.Add(15 * time.Minute)
		if day := at.Weekday(); day != time.Saturday && day != time.Sunday && at.Hour() >= 8 && at.Hour() <= 17 {
			runs = append(runs, fmt.Sprintf(`{"timestamp":%d}`, at.Unix()))
		}
	}

	body := `{"data":[` + strings.Join(runs, ",") + `]}`

	return &http.Response{StatusCode: http.StatusOK, Body: io.NopCloser(strings.NewReader(body))}, err
}

func TestLongestGapOfAScheduleIsTheWeekend(t *testing.T) {
	m := newNode(t, officeHours{})

	if gap := m.findLongestGap(t.Context(), "mon..fri 8..17:0/15"); gap != 62*time.Hour+15*time.Minute {
		t.Errorf("the longest gap is %s", gap)
	}
}
