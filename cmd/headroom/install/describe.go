package install

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"

	"headroom/cmd/headroom/cli"
	"headroom/cmd/headroom/display"
)

const agentPorts = "7946 (TCP and UDP) and 7947 (TCP)"

// Describe writes the plan for the administrator who is to confirm it.
func (p Plan) Describe(out io.Writer, programVersion string) error {
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	cli.WriteTable(w, planColumns.Tabulate(p.Hosts, display.NoGaps))
	cli.WriteRow(w)
	for _, h := range p.Hosts {
		for _, note := range h.listNotes() {
			cli.WriteRow(w, "Note: "+h.Name+" "+note)
		}
	}
	for _, note := range p.listPackageNotes(programVersion) {
		cli.WriteRow(w, "Note: "+note)
	}
	if p.cluster.ca == nil {
		cli.WriteRow(w, fmt.Sprintf("Create the new cluster %s, with its certificate authority in %s.", p.cluster.Name, p.cluster.Dir))
	} else {
		cli.WriteRow(w, fmt.Sprintf("Use the cluster %s, whose certificate authority is in %s.", p.cluster.Name, p.cluster.Dir))
	}
	if p.HasStep(StepToken) {
		cli.WriteRow(w, tokenExplanation)
	}
	for _, line := range p.describeNotifyTarget() {
		cli.WriteRow(w, line)
	}
	return w.Flush()
}

// listPackageNotes names the hosts' packages that have another version than this program.
// Such a file is usually left from an earlier build, and its hosts would miss the upgrade.
func (p Plan) listPackageNotes(programVersion string) []string {
	const format = "%s has version %s, but this program has %s. If the package is outdated, build it again, or name another with --package."

	var notes []string
	for _, h := range p.Hosts {
		version, _, _ := strings.Cut(h.deb.Version, "-") // 1.2.3-1 is the first package of 1.2.3
		if version != programVersion {
			notes = append(notes, fmt.Sprintf(format, h.deb.Path, version, programVersion))
		}
	}

	slices.Sort(notes)
	return slices.Compact(notes)
}

func (h HostPlan) describeStep(step Step) string {
	switch {
	case step == StepInstall:
		return "install " + h.deb.Version
	case step == StepUpgrade:
		return "upgrade " + h.host.version + " to " + h.deb.Version
	case step == StepRole:
		return "add Pool.Audit to the role " + readRole
	case step == StepUnmarked:
		return "let unmarked guests migrate"
	case step == StepToken:
		return "create an API token"
	case step == StepNotify && h.host.settings.Events.NotifyURLFile != "":
		return "replace the notification target"
	case step == StepNotify:
		return "set the notification target"
	case h.host.isMember():
		return "rejoin and restart the agent"
	}
	return "join in mode advise"
}

// listNotes returns sentences that continue the host's name.
func (h HostPlan) listNotes() (notes []string) {
	if h.host.firewall != "" && slices.Contains(h.Steps, StepJoin) {
		notes = append(notes, "runs "+h.host.firewall+", which this command does not change. It must allow the ports "+agentPorts+".")
	}
	if h.host.isDpkgLocked && !h.host.isCurrent {
		notes = append(notes, "is running a package manager. The installation waits up to five minutes for it.")
	}
	if h.host.isCurrent && h.host.version != h.deb.Version {
		notes = append(notes, "keeps its newer version "+h.host.version+".")
	}
	if h.host.isMember() && h.host.settings.Mesh.Bind != h.Address.String() {
		notes = append(notes, "no longer uses "+h.host.settings.Mesh.Bind+" afterwards.")
	}
	return notes
}

var planColumns = display.Columns[HostPlan]{
	{Head: "HOST", Cell: func(h HostPlan) string { return h.Name }},
	{Head: "ADDRESS", Cell: func(h HostPlan) string { return h.Address.Addr().String() }},
	{Head: "CHANGES", Cell: func(h HostPlan) string { return joinSteps(h.Steps, h.describeStep) }},
}

func joinSteps(steps []Step, describe func(Step) string) string {
	var texts []string
	for _, step := range steps {
		texts = append(texts, describe(step))
	}

	return cmp.Or(strings.Join(texts, ", "), "none")
}
