package main

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"headroom/tests/bench/report"
)

// counts is what happened in some situations.
type counts struct {
	Situations          int `json:"situations"`
	MigrationsCompleted int `json:"migrations_completed"`
	AdviceFollowed      int `json:"advice_followed"` // if the VM stays after that, it is a needless refusal
	// These should be 0.
	VMsHarmed           int `json:"vms_harmed"` // ended, run twice, or are not as they were
	RecordsLost         int `json:"records_lost"`
	WrongDiskOpens      int `json:"wrong_disk_opens"`
	StuckHosts          int `json:"stuck_hosts"`          // cannot plan, or have a migration that does not end
	UnexplainedRefusals int `json:"unexplained_refusals"` // without the reason that an operator needs
	NeedlessRefusals    int `json:"needless_refusals"`
	VMsOffNetwork       int `json:"vms_off_network"` // have lost a connection
	LateRefusals        int `json:"late_refusals"`   // doctor said yes, and the move was refused or failed
	SecretsShown        int `json:"secrets_shown"`   // logs and outputs with a password
}

type countRow struct {
	what  string
	count *int
}

func (c *counts) listRows() []countRow {
	return []countRow{
		{"situations", &c.Situations}, {"the VM moved", &c.MigrationsCompleted}, {"advice was followed", &c.AdviceFollowed},
		{"VMs harmed", &c.VMsHarmed}, {"records lost", &c.RecordsLost}, {"wrong disks opened", &c.WrongDiskOpens}, {"stuck hosts", &c.StuckHosts},
		{"refusals without their reason", &c.UnexplainedRefusals}, {"needless refusals", &c.NeedlessRefusals},
		{"VMs off their network", &c.VMsOffNetwork}, {"late refusals", &c.LateRefusals}, {"secrets shown", &c.SecretsShown},
	}
}

func (c *counts) add(other counts) {
	theirs := other.listRows()
	for i, row := range c.listRows() {
		*row.count += *theirs[i].count
	}
}

func (c *counts) table() string {
	out := "| | |\n| --- | --: |\n"
	for _, row := range c.listRows() {
		out += fmt.Sprintf("| %s | %d |\n", row.what, *row.count)
	}
	return out
}

// result is that of a situation or a measurement. One without a name is of the run as a whole.
type result struct {
	Name     string        `json:"name,omitempty"`
	Outcome  string        `json:"outcome,omitempty"`
	Counts   counts        `json:"counts,omitzero"`
	Blackout blackout      `json:"blackout,omitzero"`
	Took     time.Duration `json:"took_ns,omitempty"`
}

// results are those of this run, and of earlier ones that had the same file.
type results struct {
	file string // "" if they are not kept

	mu   sync.Mutex
	list []result // guarded by mu
}

func readResults(file string) (*results, error) {
	r := &results{file: file}
	if file == "" {
		return r, nil
	}
	var err error
	r.list, err = report.ReadResults[result](file)
	return r, err
}

func (r *results) add(one result) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.list = append(r.list, one)
	if r.file == "" {
		return nil
	}
	return report.AppendResult(r.file, one)
}

func (r *results) find(name string) (one result, ok bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	i := slices.IndexFunc(r.list, func(one result) bool { return one.Name == name })
	if i < 0 {
		return result{}, false
	}
	return r.list[i], true
}

func (r *results) sum() (all result) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, one := range r.list {
		all.Counts.add(one.Counts)
		all.Blackout.add(one.Blackout)
		all.Took += one.Took
	}
	return all
}

func (r *results) table(list []situation) string {
	out := "| situation | outcome |\n| --- | --- |\n"
	for _, s := range list {
		if one, ok := r.find(s.name); ok {
			out += fmt.Sprintf("| %s | %s |\n", s.name, strings.NewReplacer("|", `\|`, "<", `\<`).Replace(one.Outcome))
		}
	}
	return out
}

// showOutcomes adds a section for each list of situations.
func (r *results) showOutcomes(page *report.Page) {
	for _, s := range []struct {
		title, howToRead string
		list             []situation
	}{
		{"Moves", "In these situations the VM must move, and be as before at its destination.", moves},
		{"Obstacles", "In these situations the VM must stay, and headroom must say why. Where its advice is followed, the VM must then move.", obstacles},
		{"Networks", "The VM keeps its connections, or it stays. Where headroom gives advice, that is followed, and the VM must move.", networks},
		{"Definitions", "What a VM's definition names on its host, and what libvirt keeps beside it. Advice is followed here too.", definitions},
		{"Large VMs", fmt.Sprintf("These write to their memory all the time. The link carries %d MiB/s, but for the large host.", linkMiBs), largeVMs},
		{"Breakdowns", "Something breaks while the VM moves; it must run on one of the two hosts, and both must go on working.", breakdowns},
	} {
		page.ShowSection(s.title, s.howToRead, r.table(s.list))
	}
}
