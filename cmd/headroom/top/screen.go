package top

import (
	"cmp"
	"slices"
	"time"

	"headroom/agent/api"
	"headroom/cmd/headroom/display"
)

// list is one of the lists that a terminal can show.
type list int

const (
	hostList list = iota
	vmList
	migrationList
	decisionList
	listCount
)

var listNames = [listCount]string{"hosts", "VMs", "migrations", "decisions"}

// sorting is what hosts and VMs are sorted by. Migrations and decisions always begin with the latest.
type sorting int

const (
	sortNeed sorting = iota // those that need attention first
	sortName
	sortDemand
	sortCount
)

var sortNames = [sortCount]string{"need", "name", "demand"}

// screen is everything that a terminal shows. render draws it, and depends on nothing else.
type screen struct {
	width, height int
	readOnly      bool
	isRemote      bool // an operator's certificate reaches all hosts
	now           time.Time
	cluster       *api.Cluster // nil before the first answer
	problem       string       // why the agent does not answer now; empty: it does
	since         time.Time    // when it last answered
	list          list
	onlyHost      string            // whose VMs are listed; empty: those of all
	chosen        [listCount]string // keys of the chosen lines
	sortBy        sorting
	decisions     []api.Decision         // of the chosen host
	reboots       map[string]rebootCheck // by host ID
	question      *question
	notice        string
	// text covers the list if it is not nil.
	text   []string
	title  string
	scroll int
}

// line is one line of a list. key tells it apart while the order changes.
type line struct {
	key, host, vm, decision string
	cells                   []string
	bad                     bool
}

// setCluster takes an answer. If there is none, the last one stays and is shown as old.
func (s *screen) setCluster(m clusterMsg) {
	s.now = m.at
	if m.err != nil {
		s.problem = m.err.Error()
		return
	}
	if s.cluster == nil {
		s.chosen[hostList] = m.cluster.AskedBy // orders can be given to this one
	}
	s.cluster, s.problem, s.since = &m.cluster, "", m.at
}

// keepChoice chooses the first line if none is, so that the choice stays on a line when the
// order changes.
func (s *screen) keepChoice() {
	if l, ok := s.chosenLine(); ok {
		s.chosen[s.list] = l.key
	}
}

// lines returns the lines of the list that is shown.
func (s *screen) lines() []line {
	if s.cluster == nil {
		return nil
	}
	switch s.list {
	case hostList:
		return s.hostLines()
	case vmList:
		return s.vmLines()
	case migrationList:
		return s.migrationLines(200)
	}
	return s.decisionLines()
}

func (s *screen) hostLines() []line {
	hosts := display.DescribeHosts(s.cluster, s.now)
	slices.SortStableFunc(hosts, func(a, b display.Host) int {
		switch {
		case s.sortBy == sortName:
			return 0 // as the agent sorts them
		case s.sortBy == sortDemand && a.Overview != nil && b.Overview != nil:
			return cmp.Compare(b.Overview.DemandCores/b.Overview.UsableCores, a.Overview.DemandCores/a.Overview.UsableCores)
		}
		return cmp.Compare(b.Concern, a.Concern)
	})
	var out []line
	for _, h := range hosts {
		out = append(out, line{key: h.Name, host: h.Name, bad: h.Concern.IsAlarm(), cells: listCells(hostColumns, h)})
	}
	return out
}

func (s *screen) vmLines() []line {
	list := slices.DeleteFunc(display.ListVMs(s.cluster), func(vm display.PlacedVM) bool { return s.onlyHost != "" && s.onlyHost != vm.Host })
	orders := [sortCount]func(a, b display.PlacedVM) int{
		sortNeed:   display.CompareBusy,
		sortName:   display.VMNameColumn.Compare,
		sortDemand: display.VMDemandColumn.Compare,
	}
	slices.SortStableFunc(list, orders[s.sortBy])
	out := make([]line, len(list))
	for i, vm := range list {
		out[i] = line{key: vm.ID, host: vm.Host, vm: vm.Name, cells: listCells(vmColumns, vm)}
	}
	return out
}

func valueOf(v *float64) float64 {
	if v == nil {
		return 0
	}
	return *v
}

func (s *screen) migrationLines(most int) []line {
	var out []line
	columns := listMigrationColumns(s.now)
	for _, m := range display.ListMigrations(s.cluster, s.now, most) {
		l := line{key: m.VM + m.At.String(), host: m.From, vm: m.VM, bad: m.Effect.Kind == display.Bad,
			cells: listCells(columns, m)}
		if m.Migration != nil {
			l.decision = m.Migration.DecisionID
		}
		out = append(out, l)
	}
	return out
}

func (s *screen) decisionLines() []line {
	var out []line
	columns := listDecisionColumns(s.now)
	for i := range s.decisions {
		d := &s.decisions[i]
		out = append(out, line{key: d.ID, host: s.hostOfDecisions(), vm: d.VMName, decision: d.ID, bad: d.Action == "stuck",
			cells: listCells(columns, d)})
	}
	return out
}

// hostOfDecisions returns the host whose decisions are listed: the chosen one.
func (s *screen) hostOfDecisions() string {
	if s.cluster == nil {
		return ""
	}
	return cmp.Or(s.onlyHost, s.chosen[hostList], s.cluster.AskedBy)
}

// choose moves the choice by n lines.
func (s *screen) choose(n int) {
	if lines := s.lines(); len(lines) > 0 {
		i := min(len(lines)-1, max(0, s.chosenIndex(lines)+n))
		s.chosen[s.list] = lines[i].key
	}
}

// chosenIndex returns the place of the chosen line. If it is gone, that is the first one.
func (s *screen) chosenIndex(lines []line) int {
	return max(0, slices.IndexFunc(lines, func(l line) bool { return l.key == s.chosen[s.list] }))
}

func (s *screen) chosenLine() (line, bool) {
	lines := s.lines()
	if len(lines) == 0 {
		return line{}, false
	}
	return lines[s.chosenIndex(lines)], true
}

// describeVMState adds why the peak exceeds the vCPUs, if it does.
func describeVMState(vm *api.OverviewVM) string {
	if !vm.IsContainer && display.ExceedsVCPUs(vm.PeakP90Cores, vm.VCPUs) {
		return vm.State + "; peak includes QEMU's threads"
	}
	return vm.State
}
