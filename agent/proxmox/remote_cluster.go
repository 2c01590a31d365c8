package proxmox

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"headroom/agent/api"
	"headroom/agent/recording"
	"headroom/agent/safety"
	"headroom/agent/trend"
	"headroom/internal/names"
	"headroom/internal/units"
)

// These bound the memory of an assessment.
const (
	maxRemoteNodes  = 128
	maxRemoteGuests = 10_000
	// maxRemoteResources bounds the list of all guests, of which each node keeps a copy.
	maxRemoteResources = 2 * maxRemoteGuests
)

var errOffline = errors.New("it is offline; see `pvecm status`")

// clusterReader reads a whole cluster through the node that the user has named. Only the statistics of guests may come
// from other nodes.
type clusterReader struct {
	*session
	request    api.AssessRequest
	began      time.Time
	privileges privileges
	cluster    cluster
	cache      rowCache
	// named asks only the named node, and namedMonth has that node's own statistics.
	named      *Manager
	namedMonth []row
	// nodes are those that have not failed so far.
	nodes         []*remoteNode
	guests        int
	hiddenBridges []string
	readGuests    atomic.Int64

	// isVersion8 is about the node that answers.
	isVersion8 bool
}

// ReadRemote reads a cluster for an assessment. It returns a manager for each node that has answered, by its name.
func ReadRemote(ctx context.Context, request api.AssessRequest) (*recording.Cluster, map[string]*Manager, error) {
	s, err := newSession(request.AssessAccess)
	if err != nil {
		return nil, nil, err
	}
	r := &clusterReader{session: s, request: request, began: time.Now()}
	r.named = r.newNode("").manager
	request.NoteProgress("Reading the configuration from " + s.server)
	out, err := r.readOverview(ctx)
	if err != nil {
		return nil, nil, err
	}
	r.visitNodes(ctx, (*remoteNode).readLists) // of all nodes first, so that few guests migrate in between
	for _, n := range r.nodes {
		r.guests += len(n.listed)
	}
	if r.guests > maxRemoteGuests {
		return nil, nil, fmt.Errorf("%d guests run, and an assessment reads at most %d: install agents", r.guests, maxRemoteGuests)
	}
	r.allowStatistics(r.guests, len(r.nodes))
	r.visitGuests(ctx, func(n *remoteNode) []guest { return n.listed }, (*remoteNode).readGuestConfig)
	r.visitNodes(ctx, (*remoteNode).readConfiguration)
	r.nameProcessors()
	r.assumeHiddenBridges()
	r.readStatistics(ctx)
	if r.isOverBudget() {
		return nil, nil, errOverBudget
	}
	if len(r.nodes) == 0 || ctx.Err() != nil {
		return nil, nil, cmp.Or(ctx.Err(), fmt.Errorf("no node could be read; %s: %w", out.Hosts[0].Name, out.Hosts[0].Failure))
	}
	managers := map[string]*Manager{}
	for _, n := range r.nodes {
		managers[n.Name] = n.manager
	}
	out.DetailedSince, out.Unknowns = r.findDetailedSince(), r.listUnknowns(ctx)
	out.FullStorages = r.listFullStorages(ctx)
	if request.Place == nil { // only N+1 and the runway need these
		r.addYear(ctx, out)
		out.Year.OnRemovedHosts = out.FindRemovedLoad(r.began)
		out.BusiestCores = r.findBusiestCores(ctx)
	}
	if request.ReportPeriod > 0 { // last, because checkGrowth can use rough figures
		out.Unknowns = append(out.Unknowns, r.discardRoughMemory(ctx)...)
		r.describePressure(out)
	}
	out.Disconnect = s.disconnect
	return out, managers, nil
}

// readStatistics does at once what Manager.Run does in the background, and fills the recording.
func (r *clusterReader) readStatistics(ctx context.Context) {
	r.cache = openRowCache(r.request.CacheDir, r.server, r.cluster.name, r.cluster.node, r.token)
	r.namedMonth, _ = r.named.fetchStatistics(ctx, formatNodePath(r.cluster.node), monthOfMeans) // readDetails has the error

	r.visitNodes(ctx, (*remoteNode).readDetails)
	r.visitGuests(ctx, (*remoteNode).listActive, (*remoteNode).recordGuest)
	r.visitNodes(ctx, (*remoteNode).recordHost)
}

// addYear asks for no more if the statistics do not even fill their month.
func (r *clusterReader) addYear(ctx context.Context, out *recording.Cluster) {
	var err error
	if r.findHistoryLength() > 29*units.Day {
		r.request.NoteProgress("Reading the statistics of the last year")
		out.Year, err = r.named.fetchYear(ctx, r.began)
	}
	if err != nil {
		out.Unknowns = append(out.Unknowns, api.AssessUnknown{Subject: api.SubjectHistory, Text: fmt.Sprintf("The runway has only a month: %v.", err)})
	}
	if len(out.Year.Cores) < trend.LongDays {
		out.Unknowns = append(out.Unknowns, r.checkGrowth()...)
	} else if len(r.checkGrowth()) > 0 {
		for _, n := range r.nodes {
			n.HoldAllocation(r.began)
		}
	}
}

// findBusiestCores returns recording.Cluster.BusiestCores. Version 8 has means of three hours, and their highest minutes.
func (r *clusterReader) findBusiestCores(ctx context.Context) (busiest recording.Cores) {
	if r.findMonthStep() < longestRow {
		return 0
	}

	sums := map[number]recording.Cores{} // by the end of a row
	for _, n := range r.nodes {
		rows, err := r.named.fetchStatistics(ctx, n.formatAPIPath(), weekOfPeaks)
		rows = slices.DeleteFunc(rows, func(r row) bool { return r.CPU == nil || r.CPUs == nil })
		if err != nil || len(rows) == 0 {
			return recording.Cores(math.Inf(1))
		}

		for _, peak := range rows {
			sums[peak.Time] += n.past.cpu.ToCores(peak.findBusy(), peak.findBusy())
			busiest = max(busiest, sums[peak.Time])
		}
	}
	return busiest
}

// listFullStorages returns those without disks of guests, such as for backups. The others are pools.
func (r *clusterReader) listFullStorages(ctx context.Context) (full []api.FullStorage) {
	const nearlyFull = 0.9
	all, _ := getFromAPI[[]storageResource](ctx, r.nodes[0].manager, "/cluster/resources?type=storage") // the pools were read from it
	for _, s := range all {
		found := api.FullStorage{Name: string(s.Name), UsedShare: float64(s.Used / max(1, s.Total))}
		if s.IsShared == 0 {
			found.Host = string(s.Node)
		}
		isListed := slices.ContainsFunc(full, func(f api.FullStorage) bool { return f.Name == found.Name && f.Host == found.Host })
		if !s.holdsGuests() && found.UsedShare >= nearlyFull && !isListed {
			full = append(full, found)
		}
	}
	return full
}

// readOverview checks the token, and finds the nodes.
func (r *clusterReader) readOverview(ctx context.Context) (*recording.Cluster, error) {
	m := r.named
	version, err := getFromAPI[struct{ Version word }](ctx, m, "/version")
	if err != nil {
		return nil, err
	}
	if r.privileges, err = getFromAPI[privileges](ctx, m, "/access/permissions"); err != nil {
		return nil, err
	}
	if missing := r.privileges.listMissing(); len(missing) > 0 {
		return nil, fmt.Errorf("the token %s lacks %s, so Proxmox VE hides nodes or guests from it; %s",
			r.tokenID(), strings.Join(missing, " and "), r.adviseGrant())
	}
	switch r.cluster, err = m.readCluster(ctx); {
	case !r.cluster.hasQuorum:
		return nil, fmt.Errorf("%s has no quorum, so its view of the cluster may be outdated: name another node, or see `pvecm status`", r.server)
	case err != nil:
		return nil, err
	case len(r.cluster.resources) > maxRemoteResources:
		return nil, fmt.Errorf("an assessment reads at most %d guests, including those that are shut off: install agents", maxRemoteResources)
	case len(r.cluster.online) > maxRemoteNodes:
		return nil, fmt.Errorf("an assessment reads at most %d nodes: install agents", maxRemoteNodes)
	}
	r.isVersion8 = strings.HasPrefix(string(version.Version), "8.")
	out := &recording.Cluster{Name: cmp.Or(r.cluster.name, r.cluster.node), Platform: fmt.Sprintf("Proxmox VE %.40s", version.Version)}
	for _, name := range slices.SortedFunc(maps.Keys(r.cluster.online), names.Compare) {
		n := r.newNode(name)
		out.Hosts = append(out.Hosts, n.Host)
		if r.cluster.online[name] {
			r.nodes = append(r.nodes, n)
		} else {
			n.Failure = errOffline
		}
	}
	return out, nil
}

// visitNodes drops each node for which read fails.
func (r *clusterReader) visitNodes(ctx context.Context, read func(*remoteNode, context.Context) error) {
	var readers errgroup.Group
	readers.SetLimit(maxRemoteCalls)
	for _, n := range r.nodes {
		readers.Go(func() error {
			n.Failure = read(n, ctx)
			return nil
		})
	}
	_ = readers.Wait() // the nodes have the errors
	r.dropFailedNodes()
}

// visitGuests drops each node for one of whose guests read fails. All nodes take part at once, so a node with many
// guests leaves no worker idle.
func (r *clusterReader) visitGuests(
	ctx context.Context,
	list func(*remoteNode) []guest,
	read func(*remoteNode, context.Context, *guest) error,
) {
	var nodes sync.WaitGroup
	for _, n := range r.nodes {
		nodes.Go(func() {
			readers, ctx := errgroup.WithContext(ctx)
			readers.SetLimit(maxRemoteCalls)
			for _, g := range list(n) {
				readers.Go(func() error { return read(n, ctx, &g) })
			}
			n.Failure = readers.Wait()
		})
	}

	nodes.Wait()
	r.dropFailedNodes()
}

func (r *clusterReader) dropFailedNodes() {
	r.nodes = slices.DeleteFunc(r.nodes, func(n *remoteNode) bool { return n.Failure != nil })
}

// nameProcessors gives CPUs with the same features the same model. The API has only their trade names, which also
// differ by clock rate.
func (r *clusterReader) nameProcessors() {
	models := map[string]string{}
	for _, n := range r.nodes {
		info := n.status.CPU
		cpu := safety.ParseProcessor("flags: " + info.Flags)
		kind := fmt.Sprint(info.findVendor(), slices.Sorted(slices.Values(cpu.Flags)))
		models[kind] = cmp.Or(models[kind], info.findVendor()+"-"+info.Model)
		cpu.Model = models[kind]
		n.manager.host.CPU = cpu
	}
}

// assumeHiddenBridges gives every node the bridges that are in use, but not listed. The API omits all without SDN.Audit,
// and otherwise those that are not configured in /etc/network/interfaces or by SDN.
func (r *clusterReader) assumeHiddenBridges() {
	for _, n := range r.nodes {
		for _, config := range n.configs {
			for _, name := range (details{config: config}).listBridges() {
				if _, isListed := n.bridges[name]; !isListed && !slices.Contains(r.hiddenBridges, name) {
					r.hiddenBridges = append(r.hiddenBridges, name)
				}
			}
		}
	}
	for _, n := range r.nodes {
		for _, name := range r.hiddenBridges {
			if _, isListed := n.bridges[name]; !isListed {
				n.bridges[name] = safety.Reach{}
			}
		}
	}
}

func (r *clusterReader) findMonthStep() (longest time.Duration) {
	for _, n := range r.nodes {
		longest = max(longest, n.monthStep)
	}
	return longest
}

// findHistoryLength returns how far back the statistics of the node that answers reach.
func (r *clusterReader) findHistoryLength() (longest time.Duration) {
	for _, n := range r.nodes {
		longest = max(longest, n.historyLength, n.past.cpu.Busy.Month.FindAge(r.began))
	}
	return longest
}

func (r *clusterReader) findDetailedSince() time.Time {
	longest := r.findHistoryLength()
	if r.findMonthStep() > maxRowStep {
		longest = min(longest, 7*units.Day)
	}
	return r.began.Add(-min(longest, recording.Length))
}

// privileges says for each path and privilege of the token whether it also holds below that path. They have to be
// checked, because the API refuses no list: it leaves out what the token may not see.
type privileges map[string]map[string]number

func (p privileges) listMissing() (missing []string) {
	if _, isGiven := p["/"]["Sys.Audit"]; !isGiven {
		missing = append(missing, "Sys.Audit on /")
	}
	if p["/vms"]["VM.Audit"] == 0 {
		missing = append(missing, "VM.Audit on /vms")
	}
	return missing
}

func (p privileges) showsBridges() bool { return p["/sdn"]["SDN.Audit"]+p["/sdn"]["SDN.Use"] > 0 }

func (p privileges) showsStorages() bool { return p["/storage"]["Datastore.Audit"] > 0 }
