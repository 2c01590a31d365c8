package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"headroom/agent/api"
	"headroom/agent/config"
	"headroom/agent/simulated"
	"headroom/cmd/headroom/cli"
	"headroom/cmd/headroom/clitest"
	"headroom/cmd/headroom/demo"
	"headroom/mesh"
)

// capacityCluster is hv1 with the VM web1, and hv2 with db1. Each has 8 cores, and memory for 8 such VMs.
type capacityCluster struct {
	*demo.Cluster
	t *testing.T
}

func startCapacityCluster(t *testing.T, mode string) capacityCluster {
	t.Helper()
	c := capacityCluster{demo.NewForTest(t, "hv1", "hv2"), t}
	settings := config.Default()
	settings.Forecast.Step, settings.Forecast.Warmup, settings.Forecast.BootTime = config.DurationOf(time.Second), 3, config.DurationOf(0)
	settings.Sampling.Interval, settings.Planner.Round = config.DurationOf(250*time.Millisecond), config.DurationOf(time.Second)
	settings.Mesh.StableAfter, settings.Agent.Mode = config.DurationOf(0), mode
	if err := c.Start(t.Context(), settings, 8, 512+float64(settings.Planner.ReserveMemoryMiB)); err != nil {
		t.Fatal(err)
	}
	c.addVM(0, 0, "web1")
	c.addVM(1, 1, "db1")
	for i := range c.Hosts {
		clitest.WaitFor(t, "each host sees both VMs", func() bool {
			all, err := c.Hosts[i].Client.Capacity(t.Context(), api.CapacityQuery{})
			vms, _ := c.Hosts[i].Client.VMs(t.Context())
			return err == nil && all.Fits && len(all.Hosts) == 2 && all.YoungVMs == 2 && len(vms) == 1 && vms[0].PeakP90Cores != nil
		})
	}
	return c
}

func (c capacityCluster) addVM(host, id int, name string) {
	domain, _ := simulated.ExampleVM(1, id)
	domain.Name, domain.MemoryMiB, domain.MaxMemoryMiB = name, 64, 64
	if err := c.AddVM(c.Hosts[host], domain, func(time.Duration) float64 { return 0.1 }); err != nil {
		c.t.Fatal(err)
	}
}

// isLate says whether an answer comes from a machine that is too busy for its agents.
func isLate(answer string) bool {
	return strings.Contains(answer, "too slowly") || strings.Contains(answer, "does not answer") ||
		strings.Contains(answer, "did not answer in time") || strings.Contains(answer, "gossip says")
}

// on returns a function that runs a command on a host.
func (c capacityCluster) on(host int) func(command string) (string, int) {
	return func(command string) (out string, code int) {
		clitest.WaitFor(c.t, "the agents have time for "+command, func() bool {
			var err error
			if out, code, err = runHeadroom(c.t, append([]string{"--socket", c.Hosts[host].Socket}, strings.Fields(command)...)...); err != nil {
				out += err.Error()
			}
			return !isLate(out)
		})
		return strings.Join(strings.Fields(out), " "), code
	}
}

func (c capacityCluster) awaitOutput(host int, command, says string) {
	c.t.Helper()
	clitest.WaitFor(c.t, command+" says "+says, func() bool {
		out, _ := c.on(host)(command)
		return strings.Contains(out, says)
	})
}

func TestPlaceAndReserve(t *testing.T) {
	t.Parallel()
	c := startCapacityCluster(t, "advise")
	xml := clitest.WriteInput(t, `<domain><name>new</name><memory unit="MiB">64</memory><metadata><vm xmlns="urn:headroom:1"><policy>`+
		`<host rule="must-not">hv1</host></policy></vm></metadata><devices><graphics type="vnc" passwd="secret"/></devices></domain>`)
	clitest.CheckCommands(t, c.on(0), []clitest.CommandCase{
		{Command: "place --like DB1 --anti-affinity db1", Code: cli.ExitOK, Says: "not hv2: must not share a host with db1"},
		{Command: "place --like bd1", Code: cli.ExitNotFound, Says: "did you mean db1?"},
		{Command: "place --size small", Code: cli.ExitConflict, Says: "hv1: needs 1 GiB of memory, 448 MiB are free"},
		{Command: "place --vcpus 1", Code: cli.ExitUsage, Says: "virtual CPUs and memory"},
		{Command: "place --like db1 --reserve", Code: cli.ExitUsage, Says: "give the VM's name"},
		{Command: "place many --vcpus 1 --memory 300M --count 3 --reserve", Code: cli.ExitConflict, Says: "only 2 of the 3 VMs can be placed"},
		{Command: "reserve", Code: cli.ExitOK, Says: "Nothing is reserved"},
		{Command: "place --reserve --xml " + xml, Code: cli.ExitOK, Says: "Start new on hv2"},
		{Command: "place --reserve --xml " + xml, Code: cli.ExitOK, Says: "its slot is held there already"},
		{Command: "reserve launch --cores 2", Code: cli.ExitUsage, Says: "needs an end"},
		{Command: "reserve launch --memory 1G --for 1h", Code: cli.ExitConflict, Says: "448 MiB are free"},
		{Command: "reserve closing --vm web1 --cores 3 --for 1h", Code: cli.ExitConflict, Says: "than it has virtual CPUs"},
		{Command: "reserve closing --vm db1 --cores 1 --for 1h", Code: cli.ExitNotFound, Says: "it runs on hv2"},
		{Command: "reserve launch --memory 448M --from +1d --for 1h", Code: cli.ExitOK, Says: "launch hv1 the host 0.00 448"},
		{Command: "reserve launch --release", Code: cli.ExitOK, Says: "launch on hv1 is released"},
		{Command: "reserve lunch --memory 400M --for 1h", Code: cli.ExitOK, Says: "lunch"},
		{Command: "capacity --host-memory 512 GB", Code: cli.ExitOK, Says: "and 512 GiB"},
		{Command: "capacity --check --without=", Code: cli.ExitUsage, Says: "--without is empty"},
		{Command: "capacity --add-vms 0 --vm-like db1", Code: cli.ExitUsage, Says: "--add-vms is empty or 0"},
		{Command: "capacity --add-vms 3", Code: cli.ExitUsage, Says: "needs --vm-like"},
	})
	c.awaitOutput(1, "capacity", "Without hv2, db1 fits on no host: hv1: needs")
	c.awaitOutput(1, "report --idle-watts 100", "No host could be powered off: N+1 requires at least two hosts")
	c.awaitOutput(1, "report --html", "No host could be powered off")
	c.awaitOutput(1, "report --json", `"limit": "hosts"`)
	clitest.CheckCommands(t, c.on(1), []clitest.CommandCase{
		{Command: "capacity --check", Code: cli.ExitFailed, Says: "N+1 not met: the cluster cannot tolerate the failure of hv2"},
		{Command: "reserve lunch --release", Code: cli.ExitConflict, Says: "only that host's operators"},
		{Command: "reserve", Code: cli.ExitOK, Says: "new hv2 a new VM"},
		{Command: "audit", Code: cli.ExitOK, Says: "host hv1"},
	})
	if out, _ := c.on(0)("audit --json"); strings.Contains(out, "secret") || !strings.Contains(out, `"place"`) {
		t.Errorf("the audit log: %s", out)
	}
	c.addVM(1, 2, "new")
	c.awaitOutput(0, "place --xml "+xml, "it runs there already")
	if out, _ := c.on(0)("reserve"); strings.Contains(out, "a new VM") {
		t.Errorf("the slot is still held: %s", out)
	}
}

func TestManyCallersOverbookNoHost(t *testing.T) {
	t.Parallel()
	c := startCapacityCluster(t, "advise")
	var wg sync.WaitGroup
	var hosts [24]string
	for i := range hosts {
		wg.Go(func() {
			for range 600 {
				p, err := c.Hosts[i%2].Client.Place(t.Context(), api.PlaceRequest{Name: fmt.Sprint("vm", i), VCPUs: 1, MemoryMiB: 64, ReserveS: 3600})
				if err == nil {
					hosts[i] = p.VMs[0].Best.Host
				}
				if !isLate(fmt.Sprint(err)) {
					return
				}
				time.Sleep(100 * time.Millisecond)
			}
		})
	}
	wg.Wait()
	for _, name := range []string{"hv1", "hv2"} {
		if n := strings.Count(strings.Join(hosts[:], " "), name); n > 7 {
			t.Errorf("%s has promised %d of its 7 slots", name, n)
		}
	}
	clitest.CheckCommands(t, c.on(0), []clitest.CommandCase{{Command: "place --vcpus 1 --memory 64", Code: cli.ExitConflict, Says: "0 MiB are free"}})
}

func TestDrainAndReturn(t *testing.T) {
	t.Parallel()
	for mode, bringBack := range map[string]clitest.CommandCase{
		"auto":   {Command: "undrain --return", Code: cli.ExitOK, Says: "web1 hv2 returned"},
		"advise": {Command: "undrain --return", Code: cli.ExitConflict, Says: "not all VMs have returned (web1)"},
	} {
		t.Run(mode, func(t *testing.T) {
			t.Parallel()
			c := startCapacityCluster(t, mode)
			c.awaitOutput(0, "drain --dry-run --for 2h", "web1 hv2")
			clitest.CheckCommands(t, c.on(0), []clitest.CommandCase{
				{Command: "reserve closing --vm web1 --cores 1 --for 1h", Code: cli.ExitOK, Says: "closing hv1 VM web1"},
				{Command: "drain --for 8d", Code: cli.ExitUsage, Says: "at most a week"},
				{Command: "drain --at 2001-01-01", Code: cli.ExitUsage, Says: "within the next year"},
				{Command: "drain --at +1d", Code: cli.ExitOK, Says: "is scheduled to be empty by"},
				{Command: "status", Code: cli.ExitOK, Says: "Planned drain:"},
				{Command: "cluster", Code: cli.ExitOK, Says: "drain planned (to be empty by"},
				{Command: "undrain --return", Code: cli.ExitOK, Says: "no VMs are waiting to return from a drain"},
				{Command: "drain --at +2m --wait", Code: cli.ExitOK, Says: "drained and empty"},
			})
			c.awaitOutput(1, "reserve", "NOTE closing hv2 VM web1")
			clitest.CheckCommands(t, c.on(1), []clitest.CommandCase{{Command: "drain --dry-run", Code: cli.ExitConflict,
				Says: "hv1: the host is being drained"}})
			clitest.CheckCommands(t, c.on(0), []clitest.CommandCase{bringBack})
		})
	}
}

// TestOtherHostsGetOnlySlots: a member without an agent answers no call, like an older one, and asks
// for what no agent would.
func TestOtherHostsGetOnlySlots(t *testing.T) {
	t.Parallel()
	c := startCapacityCluster(t, "auto")
	other, err := c.StartMember(t.Context(), "hv3")
	if err != nil {
		t.Fatal(err)
	}
	defer other.Close()
	c.awaitOutput(0, "capacity", "No data from hv3: its agent is too old")
	clitest.CheckCommands(t, c.on(0), []clitest.CommandCase{
		{Command: "capacity --check", Code: cli.ExitFailed, Says: "N+1 unknown"},
		{Command: "reserve mine --cores 1 --for 1h", Code: cli.ExitOK, Says: "mine"},
	})
	web1, _ := simulated.ExampleVM(1, 0)
	hold := func(name, kind string, cores float64, lasts time.Duration) string {
		return fmt.Sprintf(`{"hold":{"name":%q,"kind":%q,"cores":%g,"need":{"vm":%q}},"ends_in_ns":%d}`, name, kind, cores, web1.ID, lasts)
	}
	cases := [][3]string{
		{"hold", hold("x", "host", 1, time.Minute), "only reserve a slot"}, {"hold", hold("x", "vm", 1, time.Minute), "only reserve a slot"},
		{"hold", hold("x", "slot", 1, 2*time.Hour), "only reserve a slot"}, {"hold", hold("x", "slot", -1, time.Minute), "negative"},
		{"hold", hold("x", "slot", 8, time.Minute), "are left"}, {"hold", hold("a/b", "slot", 1, time.Minute), "slash"},
		{"hold", hold("MINE", "slot", 1, time.Minute), "another reservation"}, {"release", `"mine"`, "only that host's operators"},
		{"return", fmt.Sprintf("%q", web1.ID), "it has not left that host in a drain"}, {"sheet", "[", "decode"},
	}
	for i := range 64 {
		cases = append(cases, [3]string{"hold", hold(fmt.Sprint("x", i), "slot", 0.001, time.Hour), `"kind":"slot"`})
	}
	for _, call := range append(cases, [3]string{"hold", hold("y", "slot", 0.001, time.Hour), "too many"}) {
		var answer json.RawMessage
		clitest.WaitFor(t, "hv1 answers", func() bool {
			answer, err = other.Call(t.Context(), mesh.HostID(fmt.Sprintf("%032d", 1)), call[0], []byte(call[1]))
			return !errors.Is(err, mesh.ErrNotMember) && !errors.Is(err, mesh.ErrUnreachable) && !isLate(fmt.Sprint(err))
		})
		if got := fmt.Sprint(string(answer), err); !strings.Contains(got, call[2]) {
			t.Errorf("%s %s: got %s, want %q", call[0], call[1], got, call[2])
		}
	}
}

func TestParseMoment(t *testing.T) {
	now := time.Date(2027, 1, 5, 12, 0, 0, 0, time.FixedZone("", 3600)) // a Tuesday
	for text, want := range map[string]string{
		"22:00": "01-05 21:00", "9:30": "01-06 08:30", "tue 12:00": "01-12 11:00", "Saturday 02:00": "01-09 01:00", "+2h": "01-05 13:00", "1d": "01-06 11:00",
		"2027-01-31": "01-30 23:00", "2027-01-31 22:00": "01-31 21:00", "2027-01-31T22:00:00Z": "01-31 22:00", "2027-01-31t22:00+02:00": "01-31 20:00",
		"tomorrow 02:00": "01-06 01:00", "Tomorrow at 2am": "01-06 01:00", "today 10:30 PM": "01-05 21:30", "10pm": "01-05 21:00", "12am": "01-05 23:00",
		"now": "01-05 11:00", "in 2h": "01-05 13:00", "31.12.2027 22:00": "12-31 21:00", "noon": "01-06 11:00", "Sat, 02:00": "01-09 01:00",
		"tomorrow": "", "13pm": "", "Sat": "", "yesterday 02:00": "", "31.12. 22:00": "", "2027-01-31 22": "", "22:60": "",
		"": "", "22": "", "25:00": "", "s 02:00": "", "-2h": "", "01/02/2027": "", "2027-02-30": "",
	} {
		got, err := parseMoment(text, now)
		if (err != nil) != (want == "") || err == nil && got.UTC().Format("01-02 15:04") != want {
			t.Errorf("%q: got %v, %v, want %q", text, got, err, want)
		}
	}
}

func TestEndCountsFromTheBeginning(t *testing.T) {
	now := time.Date(2027, 1, 9, 12, 0, 0, 0, time.UTC) // a Saturday
	friday := time.Date(2027, 1, 15, 22, 0, 0, 0, time.UTC)
	for text, want := range map[string]string{
		"06:00": "01-16 06:00", "Mon 06:00": "01-18 06:00", "+2h": "01-16 00:00", "2027-01-20": "01-20 00:00", "tomorrow 06:00": "01-10 06:00",
	} {
		if got, err := parseMomentAfter(text, now, friday); err != nil || got.Format("01-02 15:04") != want {
			t.Errorf("%q: got %v, %v, want %s", text, got, err, want)
		}
	}
}

func TestCapacityCommandsReadWhatPeopleType(t *testing.T) {
	t.Parallel()
	c := startCapacityCluster(t, "advise")
	clitest.CheckCommands(t, c.on(0), []clitest.CommandCase{
		{Command: "place --vcpus 1 --memory 0.25 GB", Code: cli.ExitOK, Says: "1 vCPU and 256 MiB"},
		{Command: "place G --cpus 1 --memory 256", Code: cli.ExitOK, Says: "Start G on"},
		{Command: "place --memory 256MB new --cores 1", Code: cli.ExitOK, Says: "1 vCPU and 256 MiB"},
		{Command: "place --vcpus 1 --memory 8", Code: cli.ExitUsage, Says: "such as 8G"},
		{Command: "place --vcpus 1 --memory 1G --anti-affinity wbe1", Code: cli.ExitUsage, Says: "did you mean web1?"},
		{Command: "place --vcpus 1 --memory 64M --anti-affinity web9", Code: cli.ExitOK, Says: `there is no VM "web9"`},
		{Command: "place --vcpus 1 --memory 1G --not-host nowhere", Code: cli.ExitUsage, Says: "there is no host or zone"},
		{Command: "place --vcpus 1 --memory 1G --affinity web1 --anti-affinity web1", Code: cli.ExitUsage, Says: "remove that first"},
		{Command: "place --vcpus 1 --memory 1G --anti-affinity zone:a", Code: cli.ExitUsage, Says: "zones:LABEL"},
		{Command: "reserve night --cores 1 --from +3d --until 06:00", Code: cli.ExitOK, Says: "06:00"},
		{Command: "reserve list", Code: cli.ExitOK, Says: "night"},
		{Command: "drain hv2", Code: cli.ExitUsage, Says: "takes no name"},
		{Command: "rules add web1 pin here", Code: cli.ExitOK, Says: "pin here"},
	})
	c.awaitOutput(0, "drain --dry-run --at +2h", "pinned")
	clitest.CheckCommands(t, c.on(0), []clitest.CommandCase{{Command: "drain --at +2h --json", Code: cli.ExitOK, Says: "it would keep web1 (is pinned"}})
	for range 2 {
		if out, _ := c.on(0)("drain --wait --timeout 1s"); strings.Contains(out, "not known yet") {
			t.Fatal(out)
		}
	}
}

func TestSpareHostIsNotPromisedBeyondTheRunway(t *testing.T) {
	for _, state := range []api.RunwayState{api.RunwayEnds, api.RunwayBeyondYear} {
		runway := api.Runway{State: state, Trends: []api.RunwayTrend{{Resource: api.ResourceCPU, State: state, PerDay: 1}}}
		var out strings.Builder
		writeCapacity(&out, &api.Capacity{Runway: &runway, Surplus: &api.Surplus{Always: []string{"hv1"}, HostHours: 168}}, 0, true)
		if strings.Contains(out.String(), "only for now") != (state == api.RunwayEnds) || !strings.Contains(out.String(), "all week, but") {
			t.Error(out.String())
		}
	}
}

func TestCapacityShortensLongListsOfVMs(t *testing.T) {
	capacity := api.Capacity{Hosts: []api.Loss{{Name: "hv1", Homeless: make([]api.HomelessVM, 17)}}}
	for verbose, want := range map[bool]int{false: shownReasons, true: 17} {
		var out strings.Builder
		writeCapacity(&out, &capacity, 0, verbose)
		if text := out.String(); strings.Count(text, "fits on no host") != want || strings.Contains(text, "15 more") == verbose {
			t.Errorf("verbose %v:\n%s", verbose, text)
		}
	}
}

func TestTimeLimitsAreShownAsUnknown(t *testing.T) {
	var out strings.Builder
	writeCapacity(&out, &api.Capacity{Hosts: []api.Loss{{Name: "hv1", VMs: 7, HasTimedOut: true}}, Surplus: &api.Surplus{HasTimedOut: true}}, 0, false)
	for _, want := range []string{"N+1 unknown", "hv1\t7\tunknown", "Spare hosts unknown"} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("%q is missing in:\n%s", want, &out)
		}
	}
}
