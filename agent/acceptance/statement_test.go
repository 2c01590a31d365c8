package acceptance

import (
	"errors"
	"testing"

	"headroom/agent/history/historytest"
)

func TestStatementAcrossStarts(t *testing.T) {
	const inCluster, standalone = true, false

	for name, c := range map[string]struct {
		isUpgraded bool
		starts     []bool
		isGiven    bool
	}{
		"new member":                 {starts: []bool{inCluster, inCluster}},
		"new host that joins":        {starts: []bool{standalone, inCluster}},
		"upgraded member":            {isUpgraded: true, starts: []bool{inCluster, inCluster}, isGiven: true},
		"upgraded, then joined":      {isUpgraded: true, starts: []bool{standalone, inCluster}},
		"member of a former cluster": {isUpgraded: true, starts: []bool{inCluster, standalone, inCluster}},
	} {
		journal := &historytest.Journal{}
		writeOtherEntry := func() {
			if err := journal.Put("admission/state", []byte("{}")); err != nil {
				t.Fatal(err)
			}
		}
		if c.isUpgraded {
			writeOtherEntry()
		}

		var statement *Statement
		for _, isInCluster := range c.starts {
			var err error
			if statement, err = OpenStatement(journal, isInCluster); err != nil {
				t.Fatal(err)
			}

			writeOtherEntry()
		}

		if isGiven := statement.FindHold().Text == ""; isGiven != c.isGiven {
			t.Errorf("%s: the statement is given: %v", name, isGiven)
		}

		if at := statement.UpgradedAt(); at.IsZero() == c.isUpgraded {
			t.Errorf("%s: upgraded at %v", name, at)
		}
	}
}

func TestStatementIsNotGivenOnAFullDisk(t *testing.T) {
	journal := &historytest.Journal{}
	statement, err := OpenStatement(journal, true)
	if err != nil {
		t.Fatal(err)
	}

	journal.Fail(errors.New("disk full"))
	if statement.setState(statementGiven) == nil || statement.FindHold().Text == "" {
		t.Error("a statement that is not stored counts")
	}
}
