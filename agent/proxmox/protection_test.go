package proxmox

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"headroom/internal/blocker"
)

func formatLog(lines ...string) string {
	var entries []map[string]string
	for _, line := range lines {
		entries = append(entries, map[string]string{"t": line})
	}
	text, _ := json.Marshal(entries)
	return string(text)
}

func TestGuestWaitsForItsTurnInABackup(t *testing.T) {
	const start = "INFO: starting new backup job: vzdump "
	for _, c := range []struct {
		taskID, log string
		waits       bool
	}{
		{"", "INFO: trying to get global lock - waiting...", true},
		{"101", "INFO: trying to get global lock - waiting...", false},
		{"", start + "--all 1\nINFO: Starting Backup of VM 99 (qemu)", true},
		{"", start + "--all 1\nINFO: Starting Backup of VM 100 (qemu)", true},
		{"", start + "--all 1\nINFO: Finished Backup of VM 100 (00:00:09)", false},
		{"", start + "--all 1\nERROR: Backup of VM 100 failed - no space", false},
		{"", start + "--all 1\nINFO: Starting Backup of VM 1000 (lxc)", false},
		{"", start + "--notes-template 'a b' --exclude 99,100 --all 1", false},
		{"", start + "--notes-template 'no --exclude 100' --all 1", true},
		{"", start + "99 100 --mode stop", true},
		{"", start + "99 1000 --bwlimit 100", false},
		{"", start + "--pool test", false},
		{"", start + "--pool unknown", true},
	} {
		api := answers{"backup": `[{"id":"j","pool":"test"}]`, "included_volumes": `{"children":[{"id":101}]}`}
		m := newNode(t, api)
		readFirst(t, m)
		api["tasks"], api["log"] = `[{"upid":"u","type":"vzdump","id":"`+c.taskID+`"}]`, formatLog(strings.Split(c.log, "\n")...)
		err := m.CheckMigration(t.Context(), "100", "b")
		if job := new(readFirst(t, m)).NameJob(); (err != nil) != c.waits || strings.Contains(job, "backup") != c.waits {
			t.Errorf("%+v: %v, %q", c, err, job)
		}
	}
}

func TestGuestWaitsForABackupThatIsDueOrUnknown(t *testing.T) {
	dueIn := func(d time.Duration) string {
		return fmt.Sprintf(`[{"id":"j","all":1,"next-run":%d}]`, time.Now().Add(d).Unix())
	}
	for jobs, want := range map[string][2]bool{
		dueIn(time.Hour):        {false, false},
		dueIn(5 * time.Minute):  {true, false},
		dueIn(30 * time.Second): {true, true},
		`"malformed"`:           {false, true},
	} {
		dom := readFirst(t, newNode(t, answers{"backup": jobs}))
		if [2]bool{dom.Blockers.KeepCodes(blocker.Held, blocker.Balancer).FormatFirst() != "", dom.NameJob() != ""} != want {
			t.Errorf("%s: held by %q, waits for %q", jobs, dom.Blockers.KeepCodes(blocker.Held, blocker.Balancer).FormatFirst(), dom.NameJob())
		}
	}
}

func TestBackupCoverage(t *testing.T) {
	for jobs, want := range map[string]string{
		`{"id":"j","all":1}`:                                             "<nil>",
		`{"id":"j","all":1,"node":"a"}`:                                  "&{j [a] []}",
		`{"id":"j","all":1,"node":"b"}`:                                  "<nil>",
		`{"id":"j","all":1,"node":"a","enabled":0}`:                      "<nil>",
		`{"id":"j","all":1,"node":"a","exclude":"99,100"}`:               "<nil>",
		`{"id":"j","vmid":"1000","node":"a"}`:                            "<nil>",
		`{"id":"j","vmid":100,"storage":"usb"}`:                          "&{j [a c] []}",
		`{"id":"j","pool":"p","node":"a"},{"id":"k","all":1,"node":"b"}`: "&{j [a b] []}",
		`{"id":"j","vmid":"100","node":"a"},{"id":"k","all":1}`:          "<nil>",
	} {
		api := answers{"backup": "[" + jobs + "]", "included_volumes": `{"children":[{"id":100}]}`, "storage": `[{"storage":"usb","nodes":"c,a"}]`}
		if got := fmt.Sprint(readFirst(t, newNode(t, api)).Backup); got != want {
			t.Errorf("%s: %s, want %s", jobs, got, want)
		}
	}
}

// listGaps does one round of watchGaps on current facts.
func listGaps(t *testing.T, api answers, covered map[word]lastCoverage) string {
	m := newNode(t, api)
	readFirst(t, m)
	c, _ := m.cluster.Last()
	schedule, _ := m.protection.schedule.Last()
	schedule.updateCoverage(&c, covered)
	return fmt.Sprint(m.findGaps(&c, schedule, covered))
}

func TestLostBackupIsReportedUntilItsCauseEnds(t *testing.T) {
	const job = `{"id":"j","all":1,"node":"b"}`
	for name, change := range map[string]answers{
		"another job covers it": {"backup": `[` + job + `,{"id":"k","vmid":"100"}]`},
		"it is excluded":        {"backup": `[{"id":"j","all":1,"node":"b","exclude":"100"}]`},
		"it is deleted":         {"backup": `[` + job + `]`, "resources": `[]`},
	} {
		covered, here := map[word]lastCoverage{}, answers{"backup": `[` + job + `]`}
		neverCovered := listGaps(t, here, covered)
		listGaps(t, answers{"backup": here["backup"], "resources": `[{"vmid":100,"node":"b"}]`}, covered)
		lost := listGaps(t, here, covered)
		ended := listGaps(t, change, covered)
		if neverCovered != "[]" || !strings.Contains(lost, "job j does not cover a") || ended != "[]" || len(covered) > 0 {
			t.Errorf("%s: %s, then %s, then %s; remembered: %v", name, neverCovered, lost, ended, covered)
		}
	}
}

func TestReplicaCountsByItsLastSuccess(t *testing.T) {
	recent := fmt.Sprintf(`"last_sync":%d`, time.Now().Unix()-600)
	const reboot = `,"fail_count":1,"error":"command 'ssh' failed: exit code 255"`
	type verdict struct{ isLocal, failsOver, waits, isReported bool }
	for status, want := range map[string]verdict{
		recent:                          {failsOver: true},
		recent + `,"pid":9`:             {failsOver: true, waits: true},
		recent + reboot:                 {failsOver: true},
		`"last_sync":9` + reboot:        {},
		`"last_sync":0`:                 {isLocal: true},
		`"last_sync":0` + reboot:        {isLocal: true, isReported: true},
		`"last_sync":9,"next_sync":909`: {isLocal: true, isReported: true},
		recent + `,"disable":1`:         {isLocal: true, isReported: true},
		recent + `,"fail_count":1,"error":"out of space"`:   {isLocal: true, isReported: true},
		recent + `,"fail_count":40,"error":"exit code 255"`: {isLocal: true, isReported: true},
	} {
		api := answers{"replication": `[{"id":"100-0","guest":100,"target":"b",` + status + `}]`,
			"migrate": `{"running":1,"local_disks":[{"volid":"zfs:vm-100-disk-0","size":536870912000,"replicate":1}]}`}
		dom := readFirst(t, newNode(t, api))
		got := verdict{
			isLocal:    strings.Contains(dom.Blockers.KeepCodes(blocker.LocalDisks).FormatFirst(), "job 100-0") && len(dom.CopiedDisks()) == 1,
			failsOver:  dom.Blockers.KeepCodes(blocker.LocalDisks).FormatFirst()+dom.Blockers.KeepCodes(blocker.NoFailover).FormatFirst() == "",
			waits:      dom.NameJob() != "",
			isReported: strings.Contains(listGaps(t, api, map[word]lastCoverage{}), "job 100-0"),
		}
		if got != want || (dom.Blockers.KeepCodes(blocker.Held, blocker.Balancer).FormatFirst() == "") != want.failsOver {
			t.Errorf("%s: %+v, want %+v; held by %q", status, got, want, dom.Blockers.KeepCodes(blocker.Held, blocker.Balancer).FormatFirst())
		}
	}
}

func TestGuestGoesOnlyToAWorkingReplica(t *testing.T) {
	const failing, working = `{"guest":100,"target":"b","fail_count":9}`, `{"guest":100,"target":"c","last_sync":1}`
	for _, c := range []struct {
		jobs string
		want string
	}{
		{working, "not to b"},
		{failing + "," + working, "must succeed first"},
		{failing, "must succeed first"},
		{`{"guest":100,"target":"b","disable":1}`, "<nil>"},
	} {
		m := newNode(t, answers{"replication": "[" + c.jobs + "]"})
		readFirst(t, m)
		all, _ := m.cluster.Last()
		if _, err := m.checkProtection(t.Context(), &all, "100", "b"); !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("%+v: %v", c, err)
		}
	}
}

func TestNodeStaysOnForTheBackupOfAShutOffGuest(t *testing.T) {
	m := newNode(t, answers{"backup": `[{"id":"j","all":1}]`, "resources": `[{"vmid":101,"node":"a","status":"stopped"}]`})
	readFirst(t, m)
	if info, err := m.HostInfo(t.Context()); !strings.Contains(info.WhyStaysOn, "backup job j") {
		t.Errorf("%q, %v", info.WhyStaysOn, err)
	}
}

func TestReadOnlyTokenSeesLocalDisks(t *testing.T) {
	for storage, want := range map[string]string{"zfs": "only on this node", "hidden": "Datastore.Audit", "nas": ""} {
		dom := readFirst(t, newNode(t, readOnlyToken{answers{
			"config":  `{"scsi0":"` + storage + `:vm-100-disk-0,size=32G","ide2":"none,media=cdrom"}`,
			"storage": `[{"storage":"zfs","type":"zfspool"},{"storage":"nas","type":"nfs"}]`,
		}}))
		got := dom.Blockers.KeepCodes(blocker.LocalDisks).FormatFirst() + dom.Blockers.KeepCodes(blocker.NoFailover).FormatFirst()
		if !dom.IsMigratable() || !strings.Contains(got, want) ||
			want == "" && got != "" {
			t.Errorf("%s: %q, %q", storage, got, dom.ExplainUnmovable())
		}
	}
}

func TestNamesakeKeepsItsConfiguredName(t *testing.T) {
	dom := readFirst(t, newNode(t, answers{"qemu": `[{"vmid":100,"name":"db","pid":7},{"vmid":900,"name":"db","pid":7}]`}))
	if dom.Name != "db-100" || dom.Alias != "db" {
		t.Errorf("%q, also %q", dom.Name, dom.Alias)
	}
}
