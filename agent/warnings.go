package agent

import (
	"fmt"
	"path/filepath"

	"headroom/agent/api"
)

// listWarnings returns the damage and the exceeded limits in spite of which the agent runs.
func (a *Agent) listWarnings() []api.Warning {
	var list []api.Warning
	add := func(code api.WarningCode, text, remedy string) {
		list = append(list, api.Warning{Code: code, Text: text, Remedy: remedy})
	}
	if journal, isDamaged := a.opts.Journal.(damagedJournal); isDamaged {
		add(api.WarningJournalDamaged, journal.cause.Error()+", so this host refuses all migrations",
			adviseJournalRecovery(journal.dir))
	}
	if a.opts.historyReplaced {
		add(api.WarningHistoryDamaged, "the history was damaged, and the agent has begun a new one",
			"check the disk, then delete "+filepath.Join(a.opts.Config.Agent.DataDir, "history.damaged")+" and restart the agent")
	}
	if a.opts.Mesh != nil {
		if cause := a.opts.Mesh.Stats().RenewedCertificateError; cause != "" {
			add(api.WarningCertificateDamaged, cause, "run `headroom renew --within 8760h` on the machine with the CA")
		}
	}
	if n := a.countVMsOverLimit(); n > 0 {
		add(api.WarningSamplerLimit, fmt.Sprintf("the sampler is at its limit, and does not measure %d of this host's VMs", n),
			"raise sampling.max_vms, and restart the agent")
	}
	return list
}

func (a *Agent) countVMsOverLimit() int {
	count := 0
	list := a.listVMs()
	for i := range list {
		if list[i].OverLimit {
			count++
		}
	}
	return count
}
