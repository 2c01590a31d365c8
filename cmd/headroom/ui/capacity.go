package ui

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"headroom/agent/api"
	"headroom/cmd/headroom/actions"
	"headroom/cmd/headroom/display"
	"headroom/internal/shell"
	"headroom/internal/verdict"
)

// With more hosts than fewHosts, the search for spare ones can take seconds.
const fewHosts = 12

// chooseSpareHosts lets the first view of a large cluster leave them to its first update.
func (s *Server) chooseSpareHosts(r *http.Request, c *api.Cluster) (api.SpareHostScope, gap) {
	if isFirstView(r) && len(c.Hosts) > fewHosts && s.assessment == nil {
		return api.SpareHostsNever, newGap("The search for spare hosts", errPending)
	}
	return api.SpareHostsAlways, gap{}
}

// capacitySnapshot is the cluster at one moment, as it is or after the change of a what-if.
type capacitySnapshot struct {
	Capacity     api.Capacity
	SpareHosts   gap
	Reservations []api.Reservation
	// ScenarioProblem says why the what-if has no answer.
	ScenarioProblem string
}

// capacityBody is the page about capacity: one snapshot, and the answers to its forms.
type capacityBody struct {
	capacitySnapshot
	Overview display.Overview
	Runway   runwayView
	Failures []failureLine
	Storage  []verdict.PoolRow
	Record   display.Table
	// Command prints the same what-if.
	Command string

	Host      string   // whose maintenance is shown; empty: none is chosen
	Hosts     []string // to choose from; empty: there is no choice
	Members   []api.ClusterHost
	IdleWatts float64
	Held      []reservationLine
	MayChange bool

	Form       url.Values
	Placements *api.Placements
	Reserve    []action // for the best of the Placements
	Drain      api.Drain
	Plan       *api.DrainPlan
	// These say why a question has no answer.
	PlaceProblem, PlanProblem string
}

// ListHACommands returns the commands to which a step refers.
func (b capacityBody) ListHACommands() []string { return display.ListUnquotedCommands(&b.Capacity) }

// failureLine is the failure of a host or a zone.
type failureLine struct {
	api.Loss
	Failure display.Failure
	IsZone  bool
}

func listFailureLines(c *api.Capacity) (lines []failureLine) {
	for i, l := range slices.Concat(c.Hosts, c.Zones) {
		lines = append(lines, failureLine{Loss: l, Failure: display.JudgeFailure(c, &l), IsZone: i >= len(c.Hosts)})
	}
	return lines
}

// reservationLine is a reservation with its buttons.
type reservationLine struct {
	api.Reservation
	Actions []action
}

func (s *Server) loadCapacity(r *http.Request, c *api.Cluster) (snapshot capacitySnapshot, err error) {
	var query api.CapacityQuery
	query.SpareHosts, snapshot.SpareHosts = s.chooseSpareHosts(r, c)

	if err := snapshot.askCapacity(r, s.opts.Client, query); err != nil {
		return snapshot, err
	}
	verdict.CompleteCapacity(&snapshot.Capacity)

	if s.assessment != nil {
		return snapshot, nil
	}

	reservations, err := s.opts.Client.Reservations(r.Context())
	snapshot.Reservations = reservations.Items
	return snapshot, err
}

// askCapacity answers the what-if form. If that is empty or fails, it asks about the cluster as it is.
func (v *capacitySnapshot) askCapacity(r *http.Request, client *api.Client, query api.CapacityQuery) error {
	scenario, err := readScenario(r.URL.Query())
	if err == nil && !scenario.IsZero() {
		whatIf := api.CapacityQuery{Scenario: scenario, SpareHosts: query.SpareHosts}
		if v.Capacity, err = client.Capacity(r.Context(), whatIf); err == nil {
			return nil
		}
	}
	if err != nil {
		v.ScenarioProblem = actions.DescribeError(err)
	}
	v.Capacity, err = client.Capacity(r.Context(), query)
	return err
}

func (s *Server) showCapacity(r *http.Request) (page, error) {
	c, err := s.loadCluster(r.Context())
	if err != nil {
		return page{}, err
	}
	snapshot, err := s.loadCapacity(r, c)
	if err != nil {
		return page{}, err
	}

	body := s.newCapacityBody(snapshot, c, r.URL.Query())
	if s.assessment == nil && snapshot.Capacity.Scenario == nil {
		body.askPlace(r.Context(), s.opts.Client, s.newReach(c))
		body.askDrain(r.Context(), s.opts.Client)
	}
	return page{name: "capacity", Title: "Capacity", Frame: s.newFrame(c, "capacity"), Body: body}, nil
}

func (s *Server) newCapacityBody(snapshot capacitySnapshot, c *api.Cluster, form url.Values) capacityBody {
	capacity := &snapshot.Capacity
	body := capacityBody{
		capacitySnapshot: snapshot,
		Overview:         display.NewOverview(capacity),
		Runway:           newRunwayView(capacity),
		Failures:         listFailureLines(capacity),
		Storage:          verdict.ListPoolRows(capacity.Storage),
		Record:           display.TabulateRecord(capacity.PastWeeks),
		Command:          formatWhatIf(form, s.opts.SourceFlags),
		Host:             c.AskedBy,
		Members:          c.Hosts,
		IdleWatts:        s.opts.IdleWatts,
		MayChange:        !s.opts.ReadOnly,
		Form:             form,
	}

	if s.assessment != nil {
		body.Overview = display.NewAgentlessOverview(&api.AssessResult{Capacity: *capacity, Findings: s.assessment.Findings})
		body.Storage = verdict.ListStorageRows(capacity.Storage, s.assessment.Findings.FullStorages)
	}
	if s.opts.Client.IsRemote() {
		body.Host, body.Hosts = form.Get("host"), actions.ListDestinations(c, "")
	}

	for _, r := range snapshot.Reservations {
		release := offerAction(s.newReach(c), "Release…", display.ActionRelease, actions.Arguments{Host: r.Host, What: r.Name})
		body.Held = append(body.Held, reservationLine{r, release})
	}
	return body
}

// askPlace answers the form for a new VM, if it was sent.
func (b *capacityBody) askPlace(ctx context.Context, client *api.Client, reach actions.Reach) {
	if !b.Form.Has("vcpus") {
		return
	}

	var err error
	if b.Placements, err = askPlace(ctx, client, b.Form); err != nil {
		b.PlaceProblem = actions.DescribeError(err)
		return
	}
	b.Reserve = offerReservation(reach, b.Placements, b.Reservations)
}

// offerReservation leads to the question before a reservation on the best host. Its name replaces no other one.
func offerReservation(reach actions.Reach, p *api.Placements, held []api.Reservation) []action {
	name := "new-vm"
	for i := 2; slices.ContainsFunc(held, func(r api.Reservation) bool { return strings.EqualFold(r.Name, name) }); i++ {
		name = fmt.Sprint("new-vm-", i)
	}

	host, vcpus := p.VMs[0].Best.Host, strconv.Itoa(p.VCPUs)
	if !reach.Has(host) {
		command := shell.Join("headroom", "place", "NAME", "--vcpus", vcpus, "--memory", fmt.Sprintf("%.0fM", p.MemoryMiB), "--reserve")
		return []action{{Text: "Reserve it", Command: command}}
	}

	fields := url.Values{"on": {host}, "name": {name}, "cores": {vcpus}, "gib": {fmt.Sprint(p.MemoryMiB / 1024)}, "hours": {"1"}}
	return []action{{Text: "Reserve on " + host + "…", To: actionLink(display.ActionReserve, actions.Arguments{}) + "?" + fields.Encode()}}
}

// askDrain answers the form for a maintenance. The answer has the verdict before a reboot, so it is never kept.
func (b *capacityBody) askDrain(ctx context.Context, client *api.Client) {
	if b.Host == "" {
		return
	}
	if direct, ok := client.At(b.Host); ok {
		client = direct
	}

	var err error
	if b.Drain, err = client.Drain(ctx); err == nil && b.Form.Has("hours") {
		b.Plan, err = askDrainPlan(ctx, client, b.Form.Get("hours"))
	}
	if err != nil {
		b.PlanProblem = actions.DescribeError(err)
	}
}

func askPlace(ctx context.Context, client *api.Client, form url.Values) (*api.Placements, error) {
	vcpus, errCPUs := strconv.Atoi(form.Get("vcpus"))
	gib, errMemory := strconv.ParseFloat(form.Get("gib"), 64)
	if errCPUs != nil || errMemory != nil {
		return nil, errors.New("give the virtual CPUs and the memory as numbers")
	}
	p, err := client.Place(ctx, api.PlaceRequest{VCPUs: vcpus, MemoryMiB: 1024 * gib})
	if err != nil {
		return nil, err
	}
	return &p, nil
}

func askDrainPlan(ctx context.Context, client *api.Client, text string) (*api.DrainPlan, error) {
	hours, err := strconv.ParseFloat(text, 64)
	if err != nil || !(hours > 0 && hours <= 7*24) {
		return nil, errors.New("give the hours as a number, a week at most")
	}
	p, err := client.PreviewDrain(ctx, api.DrainRequest{ForS: hours * time.Hour.Seconds()})
	if err != nil {
		return nil, err
	}
	return &p, nil
}

func (s *Server) routeCapacity(pages router) {
	shared := s.sharePage(s.showCapacity)
	pages.showFresh("/room", s.showSoon(func(r *http.Request) (page, error) {
		if r.URL.Query().Has("hours") { // see askDrain
			return s.showCapacity(r)
		}
		return shared(r)
	}))

	pages.showLive("/report", s.showReport)
	pages.HandleFunc("GET /report/download", s.downloadReport)
}
