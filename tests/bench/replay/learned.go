package main

import (
	"cmp"
	"encoding/json"
	"fmt"
	"time"

	"headroom/tests/bench/report"
	"headroom/tests/sites"
)

// limitsBlob is the name under which an agent stores its learned limits.
const limitsBlob = "limits"

// storedLimits is the part of that format that is about balloons.
type storedLimits struct {
	Balloons struct {
		Value     float64   `json:"value"`
		ExpiresAt time.Time `json:"expires_at"`
	} `json:"balloons"`
}

func readBalloonLimit(cluster *sites.Site) (lowest float64) {
	for _, host := range cluster.Hosts {
		var limits storedLimits
		text, exists, err := host.Store.Blob(limitsBlob)
		if err == nil && exists {
			err = json.Unmarshal(text, &limits)
		}
		if err != nil {
			cluster.T.Fatal(err)
		}
		if value := limits.Balloons.Value; value > 0 {
			lowest = min(value, cmp.Or(lowest, value))
		}
	}
	return lowest
}

func storeBalloonLimit(cluster *sites.Site, value float64) {
	var limits storedLimits
	limits.Balloons.Value = value
	limits.Balloons.ExpiresAt = time.Now().Add(24 * time.Hour)
	text, err := json.Marshal(limits)
	if err != nil {
		cluster.T.Fatal(err)
	}
	for _, host := range cluster.Hosts {
		if err := host.Store.PutBlob(limitsBlob, text); err != nil {
			cluster.T.Fatal(err)
		}
	}
}

func showLearnedSection(page *report.Page, results []*resourceResult) {
	rows := ""
	for _, r := range results {
		for _, c := range r.Timings {
			if c.Learned != nil {
				rows += fmt.Sprintf("| %s | %s | %s | %s | %s |\n", r.Name, c.None, c.Agents, c.Learned, c.Fixed)
			}
		}
	}
	if rows == "" {
		return
	}
	const head = "| site | without migrations | first encounter | limit learned | fixed baseline |\n| --- | --: | --: | --: | --: |\n"
	page.ShowSection("Balloons", "Lost VM-seconds / slow VM-minutes / migrations. The baseline is told where balloons inflate, and agents must learn it. "+
		"In the second run, all hosts start with the limit that was learned in the first. The other tables have the first encounter.", head+rows)
}
