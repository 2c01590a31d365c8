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
	"headroom/agent/hypervisor/simulated"
	"headroom/cmd/headroom/internal/cli"
	"headroom/cmd/headroom/internal/clitest"
	"headroom/mesh"
	"headroom/tests/simcluster"
)

// capacityCluster is hv1 with the VM web1, and hv2 with db1. Each has 8 cores, and memory for 8 such VMs.
type capacityCluster struct {
	*simcluster.Cluster
	t *testing.T
}

func startCapacityCluster(t *testing.T, mode string) capacityCluster {
	t.Helper()
	c := capacityCluster{simcluster.NewForTest(t, "hv1", "hv2"), t}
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
			all, err := c.Hosts[i].Client.Capacity(t.Context())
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
	checkCommands(t, c.on(0), []commandCase{
		{"place --like DB1 --anti-affinity db1", cli.ExitOK, "not hv2: must not share a host with db1"},
		{"place --like bd1", cli.ExitNotFound, "did you mean db1?"},
		{"place --size small", cli.ExitConflict, "hv1: needs 1024 MiB of memory, 448 MiB are free"},
		{"place --vcpus 1", cli.ExitUsage, "virtual CPUs and memory"},
		{"place --like db1 --reserve", cli.ExitUsage, "give the VM's name"},
		{"place many --vcpus 1 --memory 300M --count 3 --reserve", cli.ExitConflict, "only 2 of the 3 VMs can be placed"},
		{"reserve", cli.ExitOK, "Nothing is reserved"},
		{"place --reserve --xml " + xml, cli.ExitOK, "Start new on hv2"},
		{"place --reserve --xml " + xml, cli.ExitOK, "its slot is held there already"},
		{"reserve launch --cores 2", cli.ExitUsage, "needs an end"},
		{"reserve launch --memory 1G --for 1h", cli.ExitConflict, "448 MiB are free"},
		{"reserve closing --vm web1 --cores 3 --for 1h", cli.ExitConflict, "than it has virtual CPUs"},
		{"reserve closing --vm db1 --cores 1 --for 1h", cli.ExitNotFound, "it runs on hv2"},
		{"reserve launch --memory 448M --from +1d --for 1h", cli.ExitOK, "launch hv1 the host 0.00 448"},
		{"reserve launch --release", cli.ExitOK, "launch on hv1 is released"},
		{"reserve lunch --memory 400M --for 1h", cli.ExitOK, "lunch"},
	})
	c.awaitOutput(1, "capacity", "Without hv2, db1 fits on no host: hv1: needs")
	c.awaitOutput(1, "report --idle-watts 100", "No host could be powered off: N+1 requires at least two hosts")
	c.awaitOutput(1, "report --html", "No host could be powered off")
	c.awaitOutput(1, "report --json", `"limit": "hosts"`)
	checkCommands(t, c.on(1), []commandCase{
		{"capacity --check", cli.ExitFailed, "N+1 not met: the cluster cannot tolerate the failure of hv2"},
		{"reserve lunch --release", cli.ExitConflict, "only that host's operators"},
		{"reserve", cli.ExitOK, "new hv2 a new VM"},
		{"audit", cli.ExitOK, "host hv1"},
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
	checkCommands(t, c.on(0), []commandCase{{"place --vcpus 1 --memory 64", cli.ExitConflict, "0 MiB are free"}})
}

func TestDrainAndReturn(t *testing.T) {
	t.Parallel()
	for mode, says := range map[string]string{"auto": "web1 hv2 returned", "advise": "web1 hv2 advised"} {
		t.Run(mode, func(t *testing.T) {
			t.Parallel()
			c := startCapacityCluster(t, mode)
			c.awaitOutput(0, "drain --dry-run --for 2h", "web1 hv2")
			checkCommands(t, c.on(0), []commandCase{
				{"reserve closing --vm web1 --cores 1 --for 1h", cli.ExitOK, "closing hv1 VM web1"},
				{"drain --for 8d", cli.ExitUsage, "at most a week"},
				{"drain --at 2001-01-01", cli.ExitUsage, "within the next year"},
				{"drain --at +1d", cli.ExitOK, "is scheduled to be empty by"},
				{"status", cli.ExitOK, "Planned drain:"},
				{"cluster", cli.ExitOK, "drain planned (to be empty by"},
				{"undrain --return", cli.ExitOK, "no VMs are waiting to return from a drain"},
				{"drain --at +2m --wait", cli.ExitOK, "drained and empty"},
			})
			c.awaitOutput(1, "reserve", "NOTE closing hv2 VM web1")
			checkCommands(t, c.on(1), []commandCase{{"drain --dry-run", cli.ExitConflict, "hv1: the host is being drained"}})
			checkCommands(t, c.on(0), []commandCase{{"undrain --return", cli.ExitOK, says}})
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
	checkCommands(t, c.on(0), []commandCase{{"capacity --check", cli.ExitFailed, "N+1 unknown"}, {"reserve mine --cores 1 --for 1h", cli.ExitOK, "mine"}})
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
	checkCommands(t, c.on(0), []commandCase{
		{"place --vcpus 1 --memory 0.25 GB", cli.ExitOK, "1 vCPU and 256 MiB"},
		{"place G --cpus 1 --memory 256", cli.ExitOK, "Start G on"},
		{"place --memory 256MB new --cores 1", cli.ExitOK, "1 vCPU and 256 MiB"},
		{"place --vcpus 1 --memory 8", cli.ExitUsage, "such as 8G"},
		{"place --vcpus 1 --memory 1G --anti-affinity wbe1", cli.ExitUsage, "did you mean web1?"},
		{"place --vcpus 1 --memory 64M --anti-affinity web9", cli.ExitOK, `there is no VM "web9"`},
		{"place --vcpus 1 --memory 1G --not-host nowhere", cli.ExitUsage, "there is no host or zone"},
		{"place --vcpus 1 --memory 1G --affinity web1 --anti-affinity web1", cli.ExitUsage, "remove that first"},
		{"place --vcpus 1 --memory 1G --anti-affinity zone:a", cli.ExitUsage, "zones:LABEL"},
		{"reserve night --cores 1 --from +3d --until 06:00", cli.ExitOK, "06:00"},
		{"reserve list", cli.ExitOK, "night"},
		{"drain hv2", cli.ExitUsage, "takes no name"},
		{"rules add web1 pin here", cli.ExitOK, "pin here"},
	})
	c.awaitOutput(0, "drain --dry-run --at +2h", "pinned")
	checkCommands(t, c.on(0), []commandCase{{"drain --at +2h --json", cli.ExitOK, "it would keep web1 (is pinned"}})
	for range 2 {
		if out, _ := c.on(0)("drain --wait --timeout 1s"); strings.Contains(out, "not known yet") {
			t.Fatal(out)
		}
	}
}
