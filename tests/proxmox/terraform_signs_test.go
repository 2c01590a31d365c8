package proxmox

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"headroom/agent/api"
)

const (
	person       = "ann@pve"
	templateVMID = 9000
)

// containerDefaults is what bpg/proxmox writes for any container.
var containerDefaults = object{"cmode": "tty", "console": 1, "cpulimit": "0", "protection": 0, "template": 0, "tty": 2}

// logTask adds a finished task. The caller has locked the cluster.
func (s *simulation) logTask(node, kind, user string, vmid int, lines ...string) {
	done := s.addTask(node, kind, user, vmid)
	done.status, done.ended, done.log = "OK", time.Now(), lines
}

func (s *simulation) forgetTasksOf(user string) {
	s.change(func() { s.tasks = slices.DeleteFunc(s.tasks, func(t *task) bool { return t.user == user }) })
}

func (s *simulation) restartAgent(node string) {
	s.hosts[node].stopAgent()
	s.startAgent(node)
	time.Sleep(3 * time.Minute)
}

// isHeld reports whether a node holds a guest for Terraform.
func (s *simulation) isHeld(node, guest string) bool {
	all, err := s.clientOf(node).Findings(s.ctx)
	s.failOn(err)

	return slices.ContainsFunc(all.Findings, func(f api.GuestFinding) bool {
		isOpen := func(h api.HostFinding) bool { return h.Host == node && h.State == api.FindingOpen }
		return f.Guest == guest && strings.HasPrefix(f.Finding, "terraform:") && slices.ContainsFunc(f.Hosts, isOpen)
	})
}

func TestContainerOfTheProviderStaysInADrain(t *testing.T) {
	simulate(t, equalNodes[:2], func(s *simulation) {
		s.failOn(s.addContainer(dns, func(g *guest) { maps.Copy(g.config, containerDefaults) }))
		s.failOn(s.addContainer(dns+1, func(g *guest) { g.config["hostname"] = "by-hand" }))
		s.startVMsWith()
		time.Sleep(3 * time.Minute)

		plan, err := s.clientOf("h0").PreviewDrain(s.ctx, api.DrainRequest{RestartContainers: true})
		s.failOn(err)
		if len(plan.Moves) != 2 {
			t.Fatalf("%+v", plan.Moves)
		}

		for _, m := range plan.Moves {
			if stays := m.To == "" && strings.Contains(m.Reason, "Terraform"); stays != (m.Name == "dns") {
				t.Errorf("%+v", m)
			}
		}
	})
}

// The records stand for runners that the same token has started and deleted since vm100 and vm101 were created.
func TestHoldOutlastsChurn(t *testing.T) {
	const runners = 4200

	simulate(t, equalNodes[:2], func(s *simulation) {
		s.startCreatedVMs(2, nil, terraformUser)
		s.expectHold("h0", "h1")
		s.change(func() { s.guests[101].stop() })
		time.Sleep(time.Minute)

		s.hosts["h0"].stopAgent()
		s.forgetTasksOf(terraformUser)
		journal := &s.hosts["h0"].journal
		for i := range runners {
			record := fmt.Appendf(
				nil,
				`{"version":1,"changed":%q,"terraform_user":true}`,
				time.Now().Format(time.RFC3339),
			)
			s.failOn(journal.Put(fmt.Sprintf("managed/00000000-0000-4000-8000-%012d", i), record))
		}

		s.startAgent("h0")

		s.failOn(s.addGuest(900, "runner", nil))
		s.change(func() { s.logTask("h0", "qmstart", terraformUser, 900) })
		time.Sleep(5 * time.Minute)
		s.restartAgent("h0")

		s.expectHold("h0", "h1")
		if !s.isHeld("h0", "vm101") {
			t.Error("the shut-off VM is no longer held")
		}

		records := 0
		s.failOn(journal.Each(func(key string, _ []byte) error {
			if strings.HasPrefix(key, "managed/") {
				records++
			}

			return nil
		}))
		if records >= runners {
			t.Errorf("the journal still has %d records", records)
		}
	})
}

// startClone puts a template with a tag and notes on h1, and lets each user clone it to vm100 on h0, one after the other.
func (s *simulation) startClone(own object, users ...string) {
	inherited := object{"tags": "terraform", "description": "Built with OpenTofu"}

	s.failOn(s.addGuest(templateVMID, "template", func(g *guest) {
		g.node = "h1"
		maps.Copy(g.config, inherited)
	}))
	s.change(func() { s.guests[templateVMID].stop() })

	for _, user := range users {
		time.Sleep(time.Minute)
		s.change(func() { s.logTask("h1", "qmclone", user, templateVMID, "creating a clone of VM 9000 with ID 100") })
	}

	maps.Copy(inherited, own)
	s.startVMsWith(inherited)
	time.Sleep(3 * time.Minute)
}

func TestCloneIsReleasedOnlyIfAPersonHasMadeItWithoutOwnSigns(t *testing.T) {
	for name, c := range map[string]struct {
		users  []string
		own    object
		isHeld bool
	}{
		"person":                  {users: []string{person}},
		"person, with other tags": {users: []string{person}, own: object{"tags": "prod;terraform"}},
		"person, after a token":   {users: []string{person + "!ci", person}},
		"token":                   {users: []string{person + "!ci"}, isHeld: true},
		"root":                    {users: []string{"root@pam"}, isHeld: true},
		"Terraform's login":       {users: []string{"terraform@pve"}, isHeld: true},
		"root, after a person":    {users: []string{person, "root@pam"}, isHeld: true},
		"no task":                 {isHeld: true},
		"own tag":                 {users: []string{person}, own: object{"tags": "terraform;tofu"}, isHeld: true},
		"own notes":               {users: []string{person}, own: object{"description": "Managed by Terraform"}, isHeld: true},
		"own defaults":            {users: []string{person}, own: providerDefaults, isHeld: true},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, equalNodes[:2], func(s *simulation) {
				s.startClone(c.own, c.users...)

				if s.isHeld("h0", "vm100") != c.isHeld {
					t.Errorf("want the clone held: %v", c.isHeld)
				}
			})
		})
	}
}

func TestCloneStaysReleasedUntilItGetsASignOfItsOwn(t *testing.T) {
	simulate(t, equalNodes[:2], func(s *simulation) {
		s.startClone(nil, person)
		s.forgetTasksOf(person)
		s.restartAgent("h0")

		_, err := s.clientOf("h0").Migrate(s.ctx, "vm100", api.MigrateRequest{To: "h1"})
		s.failOn(err)
		time.Sleep(3 * time.Minute)
		if s.guests[100].node != "h1" || s.isHeld("h1", "vm100") {
			t.Fatal("the clone has not migrated, or is held on its new node")
		}

		s.change(func() { s.guests[100].config["tags"] = "opentofu;terraform" })
		time.Sleep(time.Minute)
		s.expectHold("h1", "h0")
	})
}

func TestUpgradeReleasesNoClone(t *testing.T) {
	simulate(t, equalNodes[:2], func(s *simulation) {
		s.startClone(nil, person)

		// The last release has written neither of these entries.
		s.hosts["h0"].stopAgent()
		journal := &s.hosts["h0"].journal
		keys := []string{"statement/unmarked"}
		s.failOn(journal.Each(func(key string, _ []byte) error {
			if strings.HasPrefix(key, "managed/") {
				keys = append(keys, key)
			}

			return nil
		}))
		for _, key := range keys {
			s.failOn(journal.Delete(key))
		}

		s.startAgent("h0")
		time.Sleep(3 * time.Minute)
		s.expectHold("h0", "h1")
	})
}

func TestOperatorStatesThatAGuestIsNotTerraforms(t *testing.T) {
	simulate(t, equalNodes[:2], func(s *simulation) {
		s.startCreatedVMs(2, object{"description": "NOT managed by Terraform"}, "root@pam")
		if refusal := s.expectHold("h0", "h1"); !strings.Contains(refusal, "`headroom accept vm100 --not-terraform`") {
			t.Fatal(refusal)
		}

		client, denial := s.clientOf("h0"), api.AcceptRequest{Guest: "vm100", NotTerraform: true}
		_, err := client.AcceptFinding(s.ctx, denial)
		s.failOn(err)
		_, err = client.AcceptTerraform(s.ctx, api.TerraformAcceptRequest{Remove: true})
		s.failOn(err)
		if s.isHeld("h0", "vm100") || !s.isHeld("h0", "vm101") {
			t.Fatal("the statement does not release exactly its guest")
		}

		advice, err := client.FindRuleCommand(s.ctx, "vm100", []api.Rule{{Kind: "mode", Value: "advise"}}, false)
		if err != nil || !strings.HasPrefix(advice.Command, "qm set") {
			t.Errorf("a rule is to be set with %+v, %v", advice, err)
		}

		_, err = client.RemoveAcceptance(s.ctx, denial)
		s.failOn(err)
		s.expectHold("h0", "h1")
	})
}

func TestHoldOutlastsAFailover(t *testing.T) {
	simulate(t, equalNodes, func(s *simulation) {
		s.startCreatedVMs(1, nil, terraformUser)
		time.Sleep(2 * time.Minute)

		s.cutPower("h0")
		time.Sleep(3 * time.Minute)
		plan := s.statePoweredOff(api.PowerOffStatement{AcceptsTerraform: true})
		s.expectStarts("vm100", plan.Commands)
		time.Sleep(time.Minute)

		node := s.guests[100].node
		s.restartAgent(node)
		if node == "h0" || !s.isHeld(node, "vm100") {
			t.Errorf("vm100 is not held on %s", node)
		}
	})
}

func TestHoldFollowsAGuestThatIsMigratedWhileItsAgentIsStopped(t *testing.T) {
	simulate(t, equalNodes[:2], func(s *simulation) {
		s.startCreatedVMs(1, nil, terraformUser)
		s.failOn(s.addGuest(101, "by-hand", nil))
		time.Sleep(2 * time.Minute)

		s.hosts["h0"].stopAgent()
		s.change(func() {
			s.startMigration(s.guests[100], "h1", "root@pam", false)
			s.startMigration(s.guests[101], "h1", "root@pam", false)
		})
		s.expectNodes(3*time.Minute, "h1", "h1")

		if !s.isHeld("h1", "vm100") || s.isHeld("h1", "by-hand") {
			t.Error("h1 does not hold exactly the guest of Terraform")
		}
	})
}
