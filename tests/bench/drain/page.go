package main

import (
	"fmt"
	"strings"
)

const pageSummary = "Which VMs migrate, whether they keep their data, and how fast a host is drained. " +
	"Two libvirt hosts on one machine run emulated VMs, all created with virt-install. Shared storage is GlusterFS. " +
	"The agents have default settings, except for shorter waits after the start of an agent or a VM.\n\n" +
	"Each guest has 80 MiB of random data and writes numbered records. After every case exactly one host must have the VM, " +
	"with that data, every record, its ISOs, snapshots and, within 15 seconds, autostart. " +
	"Saved memory is restored, the VM is cold-started, " +
	"and an internal snapshot is reverted to. A UEFI VM boots no guest and writes no records: it must also keep its TPM's " +
	"endorsement key and a marker in its variable store. A VM that fails any check counts in `data_lost`."

const shapesSummary = "Each VM gets one `headroom migrate VM h1 --with-disks --offline --wait`. " +
	"The layouts of kcli and Terraform are rebuilt with virt-install. " +
	"The lab has no LVM; `tests/machines` migrates a logical volume in a pool."

const killsSummary = "The agent of the source (h0) or of the destination (h1) gets SIGKILL and is started again. " +
	"If the VM stays, it is checked, and a second command must migrate it."

const adviceSummary = "The command is taken from headroom's output and run as printed, and the VM must then migrate. " +
	"The agents cache VMs and pools, so a refusal can outlast its cause: the case repeats `migrate` for up to 45 seconds. " +
	"Where headroom names only a virsh subcommand, the case adds the arguments. " +
	"[Testing](../contributing/testing.md#advised-commands) lists the other advice."

const maintenanceSummary = "Local disks through a drain and back, and storage whose size or sharing is easy to misjudge. " +
	"The case `monthly` runs in mode `auto` with strategy `relieve`."

const controlSummary = "The link is limited to 100 Mbit/s. A cancelled copy must leave no file on the destination. " +
	"A busy VM must first fail to migrate, and then migrate with the flag that the failure names. " +
	"For that `migration.no_progress` is 10 seconds."

const virshSummary = "Three times, `headroom drain --wait` empties a host and a sequential `virsh migrate` loop brings the VMs back, " +
	"unencrypted and without headroom's hook. `virsh_ratio` compares the medians. " +
	"These VMs have almost no memory to copy, so this measures the overhead of each migration."

const linkSummary = "A drain of 30 VMs of 8 GiB to three hosts, with whole agents in virtual time. " +
	"The hosts, the link and the VMs are simulated, the VMs are idle, and the agents are told the link's speed. " +
	"So this measures scheduling, not the throughput of a real copy."

func formatOutcomes(outcomes []outcome) string {
	var table strings.Builder
	table.WriteString("| case | situation | outcome |\n| --- | --- | --- |\n")
	for _, o := range outcomes {
		fmt.Fprintf(&table, "| %s | %s | %s |\n", o.name, o.description, strings.ReplaceAll(o.String(), "|", `\|`))
	}
	return table.String()
}

// formatTable needs the figures of all parts.
func (f *figures) formatTable() string {
	return fmt.Sprintf(`| figure | meaning | value |
| --- | --- | --: |
| shapes_moved | of %d ordinary VMs, those that migrate with one command | %d |
| data_lost | VMs that failed a check, in %d cases | %d |
| cases_failed | cases in which a step had an unexpected result | %d |
| virsh_ratio | duration of a drain / that of a virsh loop | %.2f |
| link_ratio | duration of a simulated drain / its bytes at link speed, at worst | %.2f |
| estimate_error_percent | error of the dry run's duration in those drains, at worst | %.1f |
`, len(listShapes()), *f.ShapesMoved, f.Cases, f.DataLost, f.CasesFailed, *f.VirshRatio, *f.LinkRatio, *f.EstimateErrorPercent)
}
