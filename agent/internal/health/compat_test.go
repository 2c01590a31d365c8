package health

import (
	"testing"

	"headroom/agent/history/historytest"
	"headroom/tests/compat/promised"
)

func TestReleasedAlarm(t *testing.T) {
	const text = "web is lost"
	open := func(t *testing.T, journal *historytest.Journal) *Monitor {
		m, err := Open(Options{ID: "1", Name: "hv1", Journal: journal})
		if err != nil {
			t.Fatal(err)
		}
		return m
	}
	record := func(t *testing.T, journal *historytest.Journal) {
		m := open(t, journal)
		m.AddAlarm(text)
		m.saveState()
	}
	promised.ForEachJournal(t, "alarm.json", record, func(t *testing.T, journal *historytest.Journal) {
		alarms := open(t, journal).AcknowledgeAlarms().Problems
		if len(alarms) != 1 || alarms[0].Summary() != "hv1: "+text || alarms[0].Since.IsZero() {
			t.Errorf("read %+v, want one alarm of hv1", alarms)
		}
	})
}
