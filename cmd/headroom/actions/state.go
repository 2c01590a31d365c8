package actions

import (
	"cmp"
	"slices"
	"strings"

	"headroom/agent/api"
	"headroom/cmd/headroom/display"
	"headroom/internal/names"
)

// DescribeState returns a sentence on the state that an action would change, or "" if there is nothing to say.
// A question shows it, and a confirmation only counts while it stays the same.
func DescribeState(name display.ActionName, c *api.Cluster, a Arguments) string {
	switch name {
	case display.ActionPause, display.ActionResume:
		return cmp.Or(display.DescribePause(c.Pause, c.At), "Migrations are allowed.")
	case display.ActionDrain, display.ActionUndrain, display.ActionReturn, display.ActionCordon, display.ActionUncordon:
		return describeAdmission(c, a.Host)
	case display.ActionCancelMigration:
		return describeRunningMigration(c, a)
	case display.ActionMigrate:
		return cmp.Or(describeRunningMigration(c, a), describePauseOverride(c))
	}

	return ""
}

func describePauseOverride(c *api.Cluster) string {
	if !c.Pause.Paused {
		return ""
	}

	return display.DescribePause(c.Pause, c.At) + " This migration runs anyway."
}

// WhyMigrationIsStale says why a question before a manual migration has lost its subject, or returns "".
func WhyMigrationIsStale(c *api.Cluster, a Arguments) string {
	source := findHost(c, a.Host)
	if source == nil || source.Overview == nil {
		return ""
	}

	if describeRunningMigration(c, a) != "" {
		return a.What + " is migrating already"
	}

	elsewhere := ""
	for _, vm := range display.ListVMs(c) {
		switch {
		case vm.Name != a.What && vm.ID != a.What:
		case vm.Host == source.Name:
			return ""
		default:
			elsewhere = vm.Host
		}
	}

	if elsewhere == "" || slices.Contains(source.Overview.OfflineGuests, a.What) {
		return ""
	}

	return a.What + " runs on " + elsewhere + " now"
}

// NameSubject returns the name of the VM that the subject of a problem stands for, or else the subject.
func NameSubject(c *api.Cluster, subject string) string {
	for _, vm := range display.ListVMs(c) {
		if vm.ID == subject {
			return vm.Name
		}
	}

	return subject
}

// ListDrainedVMs returns the names of the VMs that have recently left a host in a drain, and are not back.
func ListDrainedVMs(c *api.Cluster, host string) (away []string) {
	h := findHost(c, host)
	if h == nil || h.Overview == nil {
		return nil
	}

	for _, m := range h.Overview.Migrations {
		isBack := slices.ContainsFunc(h.Overview.ListGuests(), func(vm api.OverviewVM) bool { return vm.ID == m.VM })
		if m.Purpose == "drain" && !isBack && !slices.Contains(away, m.VMName) {
			away = append(away, m.VMName)
		}
	}

	slices.SortFunc(away, names.Compare)

	return away
}

func findHost(c *api.Cluster, host string) *api.ClusterHost {
	i := slices.IndexFunc(c.Hosts, func(h api.ClusterHost) bool { return h.Name == host || h.ID == host })
	if i < 0 {
		return nil
	}

	return &c.Hosts[i]
}

func describeAdmission(c *api.Cluster, host string) string {
	h := findHost(c, host)
	if h == nil || h.State.TakesVMs() {
		return ""
	}

	return h.Name + " is " + display.DescribeState(h.State).String() + "."
}

func describeRunningMigration(c *api.Cluster, a Arguments) string {
	h := findHost(c, a.Host)
	if h == nil || h.Overview == nil {
		return ""
	}

	for _, m := range h.Overview.Migrations {
		if m.Ended == nil && (m.VMName == a.What || m.VM == a.What) {
			return m.VMName + " is migrating to " + m.To + "."
		}
	}

	return ""
}

// Target is a host to which an operator can send a VM.
type Target struct {
	Name string
	// Label also says if it is cordoned.
	Label string
}

// ListTargets returns the choices for Arguments.To, for a VM of the host from. The cordoned hosts come last.
func ListTargets(c *api.Cluster, from string) []Target {
	var open, cordoned []Target

	for _, h := range c.Hosts {
		switch {
		case h.Name == from, h.ID == from:
		case h.State.TakesVMs():
			open = append(open, Target{h.Name, h.Name})
		case h.State.CanAnswer() && h.State.Admission == api.AdmissionCordoned:
			cordoned = append(cordoned, Target{h.Name, h.Name + ", " + display.DescribeState(h.State).String()})
		}
	}

	byName := func(a, b Target) int { return names.Compare(a.Name, b.Name) }
	slices.SortFunc(open, byName)
	slices.SortFunc(cordoned, byName)

	return append(open, cordoned...)
}

// DescribeError returns the text of an error without the names of the API's classes, such as "invalid request".
// Those only choose a status or an exit code.
func DescribeError(err error) string { return OmitErrorClasses(err.Error()) }

// OmitErrorClasses is DescribeError for a text.
func OmitErrorClasses(text string) string {
	const separator = ": "
	classes := []string{api.ErrInvalid.Error(), api.ErrConflict.Error(), api.ErrNotFound.Error()}
	parts := strings.Split(text, separator)
	last := len(parts) - 1

	causes := slices.DeleteFunc(parts[:last:last], func(part string) bool { return slices.Contains(classes, part) })

	return strings.Join(append(causes, parts[last]), separator)
}
