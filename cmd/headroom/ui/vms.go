package ui

import (
	"cmp"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"headroom/agent/api"
	"headroom/cmd/headroom/internal/text/clustertext"
	"headroom/cmd/headroom/internal/text/display"
	"headroom/cmd/headroom/internal/text/historytext"
	"headroom/internal/natural"
)

// vmLine is a VM in a list.
type vmLine struct {
	api.OverviewVM
	Host, Link string
	Share      float64 // of its virtual CPUs that it needs, in percent
}

func newVMLine(host string, vm api.OverviewVM) vmLine {
	return vmLine{OverviewVM: vm, Host: host, Link: "/vms/" + url.PathEscape(vm.ID), Share: tenth(clustertext.BusyPercent(&vm))}
}

// vmsBody is the page of all VMs.
type vmsBody struct {
	Search        string
	VMs           []vmLine
	Found         int
	HasContainers bool
	Sorts         []tab
	Pager         pager
	Missing       []string
}

// vmOrders compare two VMs for each of vmSortKeys.
var (
	vmSortKeys = []string{"busy", "lost", "cpu", "wait", "memory", "name"}
	vmOrders   = map[string]func(a, b vmLine) int{
		"busy":   func(a, b vmLine) int { return cmp.Compare(b.Share, a.Share) },
		"lost":   func(a, b vmLine) int { return compareKnown(findTotalLoss(b.Loss), findTotalLoss(a.Loss)) },
		"cpu":    func(a, b vmLine) int { return compareKnown(b.DemandCores, a.DemandCores) },
		"wait":   func(a, b vmLine) int { return compareKnown(b.WaitCores, a.WaitCores) },
		"memory": func(a, b vmLine) int { return cmp.Compare(b.MemoryMiB, a.MemoryMiB) },
		"name":   func(a, b vmLine) int { return natural.Compare(a.Name, b.Name) },
	}
)

func findTotalLoss(loss *api.LostTime) *float64 {
	if loss == nil {
		return nil
	}
	return &loss.Total
}

// compareKnown treats an unknown value as the smallest.
func compareKnown(a, b *float64) int {
	unknown := -1.0
	return cmp.Compare(*cmp.Or(a, &unknown), *cmp.Or(b, &unknown))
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
	return historytext.DescribeMissing(missing)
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
	body := vmsBody{Search: query.Get("search"), Sorts: listSortTabs(query, vmSortKeys, key), Missing: describeUnlisted(c)}
	for _, vm := range clustertext.ListVMs(c) {
		if strings.Contains(vm.Name, body.Search) || strings.Contains(vm.Host, body.Search) || vm.ID == body.Search {
			body.VMs = append(body.VMs, newVMLine(vm.Host, vm.OverviewVM))
		}
	}
	slices.SortStableFunc(body.VMs, vmOrders[key])
	body.HasContainers = clustertext.CountContainers(c) > 0
	body.Found = len(body.VMs)
	body.VMs, body.Pager = cutPage(body.VMs, query)
	return page{name: "vms", Title: "VMs", Frame: s.newFrame(c, "vms"), Body: body}, nil
}
