package main

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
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

const learnedText = "Lost VM-seconds / slow VM-minutes / migrations. The baseline is told where balloons inflate, and agents must learn it. " +
	"In the second run, all hosts start with the limit that was learned in the first. [The replay](replay.md) has the sites, and counts the first encounter."

// writeLearnedPage shows the sites with balloons. Once all of them are measured, it writes their page beside doc.
func writeLearnedPage(records []record, doc string) error {
	page := report.NewPage("Replay with a learned limit", pageSummary, "make bench-replay")
	rows := ""
	for _, recipe := range resourceRecipes {
		if recipe.balloonsAt == 0 {
			continue
		}
		i := slices.IndexFunc(records, func(r record) bool { return r.Part == recipe.name && r.Resource != nil })
		if i < 0 {
			doc = ""
			continue
		}
		page.AddEarlierRuns(records[i].Took)
		page.AddEarlierCommit(records[i].Commit)
		rows += formatLearnedRows(records[i].Resource)
	}
	if rows == "" {
		return nil
	}
	const head = "| site | without migrations | first encounter | limit learned | fixed baseline |\n| --- | --: | --: | --: | --: |\n"
	page.ShowSection("Balloons", learnedText, head+rows)
	if doc == "" {
		return nil
	}
	return page.WriteFile(strings.TrimSuffix(doc, ".md") + "-learned.md")
}

func formatLearnedRows(r *resourceResult) (rows string) {
	for _, c := range r.Timings {
		learned := "no limit was learned"
		if c.Learned != nil {
			learned = c.Learned.String()
		}
		rows += fmt.Sprintf("| %s | %s | %s | %s | %s |\n", r.Name, c.None, c.Agents, learned, c.Fixed)
	}
	return rows
}
