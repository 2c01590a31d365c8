package probe

import (
	"bytes"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"time"

	"headroom/agent/api"
	"headroom/cmd/headroom/ui"
	"headroom/tests/sites"
)

// The requests from which the benchmark's figures follow.
const (
	Plan     = "plan"
	Capacity = "capacity"
	Report   = "report"
	Explain  = "explain VM"
	VMPage   = "/vms/VM"
	// TabPrefix comes before the path of a page that stays open.
	TabPrefix = "tab "
)

const (
	longReport   = "report --since 90d"
	repeatedPlan = "plan, repeated"

	// repeatTime passes before repeatedPlan.
	repeatTime = 30 * time.Second
	// A tab is open for one step of the history. It is updated as by pages/live.js.
	tabTime, updateInterval = api.ImportStep, 5 * time.Second
)

// Commands are measured in this order, and then the pages. An agent's caches remain from one to the next.
var Commands = []string{
	"status", "health", "cluster", "members", "vms", "vms VM", "forecast VM", "slots", "offers", "rules", "power",
	"decisions", "migrations", "audit", "images", "orphans",
	Plan, Explain, Capacity, "place --vcpus 2 --memory 4GiB", "drain --dry-run",
	Report, longReport, "history", "history VM --since 90d", "history --incidents",
}

var (
	pages = []string{
		"/", "/problems", "/incidents", "/vms", VMPage, "/hosts/HOST", "/plan", "/rules", "/migrations",
		"/history", "/history/vms/VM", "/history/hosts/HOST", "/room", "/report", "/metrics",
	}
	// tabs are the dearest of them.
	tabs = []string{"/", "/plan", "/room", "/report"}
)

// askedHosts has the index of the host for some requests, so that none of them is answered from what another has left.
// The others go to the first host.
var askedHosts = map[string]int{Capacity: 1, Report: 2, longReport: 2, VMPage: 3, Explain: 4}

func (c *cluster) measureRequests(runCommand RunCommand) {
	isChosen := regexp.MustCompile(c.opts.Requests).MatchString

	if c.opts.HasTabs {
		for _, path := range tabs {
			if isChosen(path) {
				c.measureTab(path)
			}
		}

		return
	}

	for _, name := range slices.Concat(Commands, pages, []string{repeatedPlan}) {
		if isChosen(name) && (name != longReport || c.opts.Days > 30) {
			c.meter.takeTurn(name, func(cost *Cost) { c.measureRequest(cost, runCommand) })
		}
	}

	if isChosen(Report) && !c.opts.SkipsTraining {
		c.checkReport()
	}
}

func (c *cluster) measureRequest(cost *Cost, runCommand RunCommand) {
	h := c.Hosts[askedHosts[cost.Name]%len(c.Hosts)]
	vm := h.VMs[0].Name

	switch cost.Name {
	case repeatedPlan:
		time.Sleep(repeatTime)
	case Explain:
		vm = c.findVMWithoutStep(h)
	}

	send := c.prepareRequest(
		h,
		strings.NewReplacer("VM", vm, "HOST", h.Name, repeatedPlan, Plan).Replace(cost.Name),
		runCommand,
	)
	c.meter.collectGarbage()

	endProfile := c.meter.profiler.begin(cost.Name)
	c.addRequest(cost, h, send)
	endProfile()

	if cost.Name == Plan {
		cost.PlanSteps = len(c.askPlan().Steps)
	}
}

func (c *cluster) measureTab(path string) {
	c.meter.takeTurn(TabPrefix+path, func(cost *Cost) {
		load := c.prepareRequest(c.Hosts[0], path, nil)
		c.addRequest(&Cost{Name: cost.Name}, c.Hosts[0], load)

		defer c.meter.profiler.begin(cost.Name)()

		for range tabTime / updateInterval {
			time.Sleep(updateInterval)
			c.addRequest(cost, c.Hosts[0], load)
		}
	})
}

func (c *cluster) addRequest(cost *Cost, asked *sites.Host, send func(out io.Writer) error) {
	c.meter.askedHost.Store(&asked.Name)
	c.meter.addWork(cost, func() {
		var output bytes.Buffer
		if err := send(&output); err != nil {
			c.T.Errorf("%s: %v: %.500s", cost.Name, err, &output)
		}

		c.meter.outputBytes.Store(int64(output.Len()))
	})
}

// askPlan asks once. It fails if the plan was cheap because it has left something out.
func (c *cluster) askPlan() *api.ClusterPlan {
	if c.plan == nil {
		c.plan = new(c.Hosts[0].AskPlan())
	}

	if len(c.plan.Missing) > 0 {
		c.T.Errorf("the plan lacks %v", c.plan.Missing)
	}

	return c.plan
}

func (c *cluster) findVMWithoutStep(h *sites.Host) string {
	vms := slices.Clone(h.VMs)

	for _, step := range c.askPlan().Steps {
		for _, moved := range step.Move.VMs {
			vms = slices.DeleteFunc(vms, func(vm sites.VMSpec) bool { return vm.Name == moved.Name })
		}
	}

	return vms[0].Name
}

// prepareRequest gives each page a web UI that has cached nothing.
func (c *cluster) prepareRequest(h *sites.Host, request string, runCommand RunCommand) func(out io.Writer) error {
	client := h.NewOperatorClient()

	switch {
	case request == "/metrics":
		return c.readMetrics
	case !strings.HasPrefix(request, "/"):
		return func(out io.Writer) error { return runCommand(c.T.Context(), client, out, strings.Fields(request)) }
	}

	server, _, err := ui.New(ui.Options{Client: client, IsShared: true, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		c.T.Fatal(err)
	}

	return func(out io.Writer) error {
		page := httptest.NewRecorder()
		server.Handler().ServeHTTP(page, httptest.NewRequest(http.MethodGet, request, nil))

		_, err := page.Body.WriteTo(out)
		if page.Code != http.StatusOK {
			return fmt.Errorf("status %d", page.Code)
		}

		return err
	}
}

func (c *cluster) readMetrics(out io.Writer) error {
	answer, err := c.scraper.Get("http://headroom/metrics")
	if err != nil {
		return err
	}
	defer answer.Body.Close()

	if answer.StatusCode != http.StatusOK {
		return fmt.Errorf("status %d", answer.StatusCode)
	}

	_, err = io.Copy(out, answer.Body)

	return err
}

// checkReport fails if the report was cheap because it has left something out.
func (c *cluster) checkReport() {
	report := sites.Ask[api.ClusterReport](c.Hosts[0], "GET /cluster/report?back_s=604800", nil).Assessment
	if report.SizedVMs != c.opts.Hosts*c.opts.VMsPerHost || len(report.Missing) > 0 {
		c.T.Errorf("the report covers %d VMs, and lacks %v", report.SizedVMs, report.Missing)
	}
}
