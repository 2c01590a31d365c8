package ui

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"headroom/agent/api"
	"headroom/cmd/headroom/display"
	"headroom/internal/verdict"
)

// vmLine is a VM in a list.
type vmLine struct {
	display.PlacedVM
	Link  string
	Share float64 // of its virtual CPUs that it needs, in percent
	// Slowed is what it has lost in recent incidents.
	Slowed api.SlowedGuest
	// LacksIncidents is true if there may be more than Slowed has.
	LacksIncidents bool
	Labels         []display.SizeFinding
}

// SlowTime is for how long it was slowed.
func (l vmLine) SlowTime() string { return verdict.DescribeIncidentTime(l.Slowed.SlowS) }

// vmTable is a list of VMs with what their history shows.
type vmTable struct {
	Lines     []vmLine
	Period    string
	ShowsHost bool
	Gaps      []gap
	incidents []api.ClusterIncident
}

func (s *Server) newVMTable(ctx context.Context, guests []display.PlacedVM) vmTable {
	ids := make([]string, len(guests))
	for i := range guests {
		ids[i] = guests[i].ID
	}

	period := s.chooseIncidentPeriod()
	incidents, sizes := s.askIncidents("", period.back), s.askSizes(ids)
	list, errIncidents := incidents.await(ctx)
	labels, withoutSizes := awaitSizes(ctx, sizes)
	t := vmTable{Period: period.Text, incidents: list.Incidents, Gaps: []gap{newGap("The list of incidents", errIncidents), withoutSizes}}
	for _, sentence := range display.DescribeMissing(list.Missing) {
		t.Gaps = append(t.Gaps, gap{Text: sentence})
	}

	// A host also has the incidents of the VMs that have left it, so a missing one concerns all.
	lacksIncidents := errIncidents != nil || len(list.Missing) > 0 || s.assessment != nil && !s.assessment.Findings.HasPressure()

	slowed := map[string]api.SlowedGuest{}
	for _, guest := range list.Guests {
		slowed[guest.VM] = guest
	}
	caused := countCaused(list.Incidents)

	for _, vm := range guests {
		line := newVMLine(vm.Host, vm.OverviewVM)
		line.Slowed, line.LacksIncidents, line.Labels = slowed[vm.ID], lacksIncidents, labels[vm.ID]
		if caused[vm.ID] > 0 {
			text := "It caused " + display.Count(caused[vm.ID], "incident") + "."
			line.Labels = append(line.Labels, display.SizeFinding{Label: "slowed others", Text: text})
		}
		t.Lines = append(t.Lines, line)
	}
	return t
}

// compareWorst puts first the VMs that are slowed now, then those that lost most in incidents, and then those with findings.
func compareWorst(a, b vmLine) int {
	findPresentLoss := func(l vmLine) float64 {
		if display.IsSlowed(l.Loss) {
			return l.Loss.Total
		}
		return 0
	}
	return cmp.Or(cmp.Compare(findPresentLoss(b), findPresentLoss(a)), cmp.Compare(b.Slowed.LostS, a.Slowed.LostS),
		cmp.Compare(len(b.Labels), len(a.Labels)), cmp.Compare(b.Share, a.Share))
}

func newVMLine(host string, vm api.OverviewVM) vmLine {
	return vmLine{OverviewVM: vm, Host: host, Link: "/vms/" + url.PathEscape(vm.ID), Share: tenth(display.BusyPercent(&vm))}
}

// vmsBody is the page of all VMs.
type vmsBody struct {
	Search        string
	VMs           vmTable
	Found         int
	HasContainers bool
	Sorts         []tab
	Pager         pager
	Missing       []string
}

// vmOrders compare two VMs for each of vmSortKeys.
var (
	vmSortKeys = []string{"worst", "busy", "lost", "cpu", "wait", "memory", "name"}
	vmOrders   = map[string]func(a, b vmLine) int{
		"worst":  compareWorst,
		"busy":   orderLines(display.CompareBusy),
		"lost":   display.LargestFirst(func(l vmLine) *float64 { return display.FindTotalLoss(l.Loss) }),
		"cpu":    orderLines(display.VMDemandColumn.Compare),
		"wait":   display.LargestFirst(func(l vmLine) *float64 { return l.WaitCores }),
		"memory": orderLines(display.VMMemoryColumn.Compare),
		"name":   orderLines(display.VMNameColumn.Compare),
	}
)

func orderLines(compare func(a, b display.PlacedVM) int) func(a, b vmLine) int {
	return func(a, b vmLine) int { return compare(a.PlacedVM, b.PlacedVM) }
}

// describeUnlisted names the hosts whose VMs are not all in their overview.
func describeUnlisted(c *api.Cluster) []string {
	var missing []api.SilentHost
	for _, h := range c.Hosts {
		if v := h.Overview; v != nil && v.CountGuests() > len(v.ListGuests()) {
			h.Problem = fmt.Sprintf("only the busiest %d of its %s are listed here", len(v.ListGuests()), display.Guests(v.VMCount, v.ContainerCount))
		}
		if h.Problem != "" && !h.IsAsleep() {
			missing = append(missing, api.SilentHost{Host: h.Name, Problem: h.Problem})
		}
	}
	return display.DescribeMissing(missing)
}

func (s *Server) showVMs(r *http.Request) (page, error) {
	c, err := s.loadCluster(r.Context())
	if err != nil {
		return page{}, err
	}
	query := r.URL.Query()
	key := query.Get("sort")
	if vmOrders[key] == nil {
		key = vmSortKeys[0]
	}
	body := vmsBody{Search: strings.TrimSpace(query.Get("search")), Sorts: listSortTabs(query, vmSortKeys, key), Missing: describeUnlisted(c)}
	guests := slices.DeleteFunc(display.ListVMs(c), func(vm display.PlacedVM) bool { return !matchesSearch(&vm, body.Search) })

	ctx, cancel := limitPatience(r)
	defer cancel()
	body.VMs = s.newVMTable(ctx, guests)
	body.VMs.ShowsHost = true
	slices.SortStableFunc(body.VMs.Lines, vmOrders[key])

	body.HasContainers = display.CountContainers(c) > 0
	body.Found = len(guests)
	body.VMs.Lines, body.Pager = cutPage(body.VMs.Lines, query)
	return page{name: "vms", Title: "VMs", Frame: s.newFrame(c, "vms"), Body: body}, nil
}

func matchesSearch(vm *display.PlacedVM, search string) bool {
	search = strings.ToLower(search)
	return strings.Contains(strings.ToLower(vm.Name), search) || strings.Contains(strings.ToLower(vm.Host), search) ||
		vm.ID == search || hasReference(&vm.OverviewVM, search)
}
