// Package lifecycle runs the real program on machines that are namespaces, with simulated hypervisors and a
// mock of systemctl. The hosts join by `headroom invite`, and are then renamed, renumbered, reinstalled or cloned.
// A site's network has no route out. It needs root. Begin at NewSite.
package lifecycle

import (
	"context"
	_ "embed"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"testing"
	"time"

	"headroom/agent/api"
	"headroom/tests/testutil"
)

//go:embed systemctl.sh
var mockSystemctl []byte

const (
	// These ranges are reserved for documentation.
	firstSubnet     = "192.0.2."
	secondSubnet    = "203.0.113."
	migrationSubnet = "198.51.100."

	adminNumber = 254
	patience    = 3 * time.Minute
)

// Site is a cluster and the machine with its CA. One goroutine uses it.
type Site struct {
	// Admin has the CA and the network's bridge.
	Admin *Machine
	// Hosts have joined, and are not scrapped.
	Hosts []*Machine

	t           *testing.T
	dir, binDir string
	subnet      string
	machines    []*Machine
}

// BuildPrograms writes headroom and the mock of systemctl to a directory.
func BuildPrograms(ctx context.Context, binDir string) error {
	if _, err := testutil.BuildHeadroom(ctx, binDir); err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(binDir, "systemctl"), mockSystemctl, 0o755)
}

// NewSite returns an empty site that runs the programs in binDir. Call FormCluster, and then Close.
func NewSite(t *testing.T, binDir string) *Site {
	return &Site{t: t, binDir: binDir, subnet: firstSubnet}
}

// FormCluster boots the machine with the CA, and lets the hosts hv1, hv2 and so on join.
func (s *Site) FormCluster(hosts int) {
	var err error
	s.dir, err = os.MkdirTemp("", "headroom-site-")
	s.must(err)
	s.Admin = s.bootMachine("admin")
	s.Admin.Run("ip link add eth0 type bridge; ip link set eth0 address 02:00:00:00:00:fe up")
	s.Admin.Renumber(adminNumber)
	for number := 1; number <= hosts; number++ {
		s.Join(s.Install(fmt.Sprint("hv", number), number), "")
	}
	s.AwaitWhole()
}

// Close ends all processes, deletes all files, and returns the logs of the agents.
func (s *Site) Close() (logs string) {
	for _, m := range s.machines {
		m.powerOff()
		logs += "--- " + m.Name + "\n" + m.ReadLog()
	}
	s.must(os.RemoveAll(s.dir))
	return logs
}

func (s *Site) must(err error) {
	if err != nil {
		s.t.Fatalf("%v", err)
	}
}

// Install boots a machine with a new machine ID and the package's files. Its agent does not run.
func (s *Site) Install(name string, number int) *Machine {
	m := s.bootMachine(name)
	s.must(os.WriteFile(filepath.Join(m.dir, "etc/headroom/headroom.toml"), []byte(hostSettings), 0o644))
	port := "port" + filepath.Base(m.dir)
	plug := exec.Command("nsenter", "--target", strconv.Itoa(s.Admin.init.Process.Pid), "--net",
		"ip", "link", "add", port, "up", "master", "eth0", "type", "veth", "peer", "name", "eth0", "netns", strconv.Itoa(m.init.Process.Pid))
	s.must(plug.Run())
	m.Renumber(number)
	m.Run("echo 1 >/proc/sys/net/ipv4/conf/eth0/arp_notify; ip addr add " + m.findMigrationAddress() + "/24 dev eth0 label eth0:m; ip link set eth0 up")
	return m
}

// TryJoin runs `headroom invite` on the machine with the CA, and `headroom join` with the flags on m.
func (s *Site) TryJoin(m *Machine, flags string) (string, error) {
	invite := s.Admin.newCommand("headroom invite --json --cluster test.simulated & exec >&-; read || kill $!; wait")
	stdin, errIn := invite.StdinPipe()
	stdout, errOut := invite.StdoutPipe()
	s.must(errors.Join(errIn, errOut, invite.Start()))
	defer invite.Wait()
	defer stdin.Close()
	var invitation struct{ Token string }
	s.must(json.NewDecoder(stdout).Decode(&invitation))
	out, err := m.Try("headroom join " + invitation.Token + " " + flags)
	if err != nil {
		return out, err
	}
	status, err := m.Client.Status(s.t.Context())
	m.ID = status.HostID
	if !slices.Contains(s.Hosts, m) {
		s.Hosts = append(s.Hosts, m)
	}
	return out, err
}

// Join is a TryJoin that must succeed.
func (s *Site) Join(m *Machine, flags string) string {
	out, err := s.TryJoin(m, flags)
	s.must(err)
	return out
}

// MoveToOtherSubnet stops all agents, changes all addresses in the network and in the configurations, and starts the agents.
func (s *Site) MoveToOtherSubnet() {
	former := s.subnet
	s.subnet = map[string]string{firstSubnet: secondSubnet, secondSubnet: firstSubnet}[former]
	s.Admin.Renumber(adminNumber)
	for _, m := range s.Hosts {
		m.Run("systemctl stop headroom")
	}
	for _, m := range s.Hosts {
		m.Renumber(m.Number)
		m.Run(fmt.Sprintf("sed -i s/%s/%s/g /etc/headroom/headroom.toml; systemctl start headroom", former, s.subnet))
	}
}

// CheckWhole fails unless each host gets capacity reports from exactly the site's hosts.
func (s *Site) CheckWhole() error {
	for _, m := range s.Hosts {
		capacity, err := m.Client.Capacity(s.t.Context(), api.CapacityQuery{})
		if err != nil {
			return fmt.Errorf("%s: %w", m.Name, err)
		}
		if len(capacity.Hosts) != len(s.Hosts) || len(capacity.Silent) > 0 {
			return fmt.Errorf("%s reaches %d of %d hosts; unreachable: %v", m.Name, len(capacity.Hosts), len(s.Hosts), capacity.Silent)
		}
	}
	return nil
}

// AwaitWhole waits until CheckWhole passes.
func (s *Site) AwaitWhole() { s.Await(s.CheckWhole) }

// Await waits until a check passes.
func (s *Site) Await(check func() error) { s.must(s.Poll(patience, check)) }

// Poll repeats a check until it passes or the time is over, and returns its last result.
func (s *Site) Poll(limit time.Duration, check func() error) error {
	for deadline := time.Now().Add(limit); ; time.Sleep(time.Second) {
		if err := check(); err == nil || time.Now().After(deadline) || s.t.Context().Err() != nil {
			return err
		}
	}
}

// AwaitDown waits until no other host regards m as alive, which is so long before a real machine has rebooted.
func (s *Site) AwaitDown(m *Machine) {
	s.Await(func() error {
		for _, witness := range s.Hosts {
			members, _ := witness.Client.Members(s.t.Context()) // an agent that is down has no opinion
			for _, member := range members {
				if member.ID == m.ID && member.Status == "alive" && !member.Self {
					return fmt.Errorf("%s regards %s as alive", witness.Name, m.Name)
				}
			}
		}
		return nil
	})
}

// ListProblems returns what the hosts whose agents run have in their lists, with duplicates.
func (s *Site) ListProblems() (all []api.HealthProblem) {
	for _, m := range s.Hosts {
		health, _ := m.Client.Health(s.t.Context()) // CheckWhole notices an agent that is down
		all = append(all, health.Problems...)
	}
	return all
}

// CheckHealthy fails unless the cluster is whole, and all hosts have checked it without finding a problem.
func (s *Site) CheckHealthy() error {
	for _, m := range s.Hosts {
		health, err := m.Client.Health(s.t.Context())
		if err != nil || health.CheckedAt.IsZero() || len(health.Problems)+len(health.Unchecked) > 0 {
			return errors.Join(fmt.Errorf("the health according to %s is %+v", m.Name, health), err)
		}
	}
	return s.CheckWhole()
}
