package proxmox

import (
	"bytes"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"headroom/agent/api"
	"headroom/tests/proxmox/judge"
)

// editReplies passes the body of each reply through edit, for the agents that start from now on.
func (s *simulation) editReplies(edit func(path string, body []byte) []byte) {
	s.wrapAPI = func(_ string, direct http.RoundTripper) http.RoundTripper {
		return transportFunc(func(r *http.Request) (*http.Response, error) {
			reply, err := direct.RoundTrip(r)
			if err != nil {
				return nil, err
			}

			body, err := io.ReadAll(reply.Body)
			reply.Body = io.NopCloser(bytes.NewReader(edit(r.URL.Path, body)))
			reply.ContentLength = -1

			return reply, err
		})
	}
}

// Version 9.3 writes an identity into each container that is created or changed.
func TestContainerWithAnIdentityDrainsAndRestarts(t *testing.T) {
	addIdentity := func(s *simulation) {
		s.containers[103].config["meta"] = "ctime=1799458380,rtime=1799458380783,uid=d22c6ndv5woev4fsbp42"
	}

	playSmallSite(t, judge.Ceph, addIdentity, func(s *simulation) {
		plan := must(s.clientOf("h0").PreviewDrain(s.ctx, api.DrainRequest{RestartContainers: true}))
		if !slices.ContainsFunc(plan.Moves, func(m api.DrainMove) bool { return m.Name == "dns" && m.To != "" }) {
			t.Errorf("the drain leaves dns: %+v", plan.Moves)
		}

		s.cutPower("h0")
		time.Sleep(3 * time.Minute)

		restarts := s.statePoweredOff(api.PowerOffStatement{})
		if !strings.Contains(strings.Join(restarts.Commands, "\n"), "restart_guest lxc 103") {
			t.Errorf("dns gets no command: %+v", restarts.Failure.Guests)
		}
	})
}

func TestFullStorageForVMDisksOnlyIsReported(t *testing.T) {
	simulate(t, equalNodes, func(s *simulation) {
		s.editReplies(func(_ string, body []byte) []byte {
			return bytes.ReplaceAll(body, []byte(`"iso,images"`), []byte(`"iso,vm-vol"`))
		})
		s.change(func() { s.freeSpace = storageSize / 100 })
		s.startVMsWith(object{"scsi0": "nas:100/vm-100-disk-0.qcow2,size=1G"})
		time.Sleep(20 * time.Minute)

		s.expectProblem("shared_storage_space_low", true)
	})
}

// After five minutes, the API no longer says that a guest of an offline node is a template.
func TestTemplateOfAFailedNodeIsNotDown(t *testing.T) {
	makeTemplate := func(s *simulation) { s.guests[104].config["template"] = 1 }

	playSmallSite(t, judge.Ceph, makeTemplate, func(s *simulation) {
		s.cutPower("h0")
		time.Sleep(8 * time.Minute)

		for _, g := range must(s.clientOf("h1").Health(s.ctx)).Failures[0].Guests {
			if g.Reference == "104" {
				t.Errorf("the template is listed as %s", g.State)
			}
		}
	})
}

// After `pvecm expected`, pvedaemon keeps "quorate": 0 in the cluster's status.
func TestRestartCommandsFollowTheReturnOfTheQuorum(t *testing.T) {
	playEqualNodes(t, 3, []*judge.Guest{newSizedGuest(100, "web", "h0", 2)}, nil, func(s *simulation) {
		s.cutPower("h0")
		s.cutPower("h1")
		time.Sleep(4 * time.Minute)
		s.change(func() { s.expectedVotes = 1 })

		plan, err := s.clientOf("h2").StatePoweredOff(s.ctx, api.PowerOffStatement{Host: "h0"})
		if err != nil || len(plan.Commands) == 0 {
			t.Errorf("the cluster has its quorum, but: %+v, %v", plan, err)
		}
	})
}

// The others have not heard of the only guest of h0.
func TestLostQuorumIsExplainedWithoutAKnownGuest(t *testing.T) {
	playEqualNodes(t, 3, nil, nil, func(s *simulation) {
		s.failOn(s.addGuest(100, "web", nil))
		s.cutPower("h0")
		s.cutPower("h1")
		time.Sleep(4 * time.Minute)

		plan, err := s.clientOf("h2").StatePoweredOff(s.ctx, api.PowerOffStatement{Host: "h0"})
		if err != nil || !strings.Contains(strings.Join(plan.Notes, " "), "pvecm expected") {
			t.Errorf("the notes are %q, %v", plan.Notes, err)
		}
	})
}

// h0 is updated, and the others are not. They would drop a VM's identity, so Proxmox VE forbids the migration.
func TestGuestsOfTheFirstUpdatedNodeCanRestartElsewhere(t *testing.T) {
	const reason = `{"guest-identity-unsupported":{"required-version":"9.2.33","version":"9.2.11"}}`

	refuseOlderNodes := strings.NewReplacer(
		`"h1":{}`, `"h1":`+reason,
		`"h2":{}`, `"h2":`+reason,
		`"allowed_nodes":["h1","h2"]`, `"allowed_nodes":[]`,
	)

	updateFirstNode := func(s *simulation) {
		s.editReplies(func(path string, body []byte) []byte {
			if strings.Contains(path, "/nodes/h0/qemu/") && strings.HasSuffix(path, "/migrate") {
				return []byte(refuseOlderNodes.Replace(string(body)))
			}

			return body
		})
	}

	playSmallSite(t, judge.Ceph, updateFirstNode, func(s *simulation) {
		time.Sleep(20 * time.Minute)

		expectAnswer(s.clientOf("h0").Migrate(s.ctx, "files", api.MigrateRequest{To: "h1"}))(t, "update h1")

		if capacity := s.checkCapacity(); !capacity.Verdict.IsOK() {
			t.Error(capacity.Summary())
		}

		s.cutPower("h0")
		time.Sleep(4 * time.Minute)

		restarts := s.statePoweredOff(api.PowerOffStatement{})
		if !strings.Contains(strings.Join(restarts.Commands, "\n"), "restart_guest qemu 101") {
			t.Errorf("files gets no command: %+v", restarts.Failure.Guests)
		}
	})
}

// HA turns the rule into a preference for the other nodes. Without failback and strictness, that allows any node.
func TestNegativeNodeAffinityIsOnlyAPreference(t *testing.T) {
	simulate(t, equalNodes, func(s *simulation) {
		mail := newHAGuest(100, "mail", "h0")
		mail.HA.HasFailback = false
		s.buildCephSite(mail)

		s.change(func() {
			s.rules = []object{
				{"rule": "r", "type": "node-affinity", "resources": "vm:100", "affinity": "negative", "nodes": "h1,h2"},
			}
		})
		s.startAgents()

		if plan := s.previewFirstNode(); !plan.Fits {
			t.Errorf("the drain does not fit: %+v", plan.Moves)
		}

		if capacity := s.checkCapacity(); !capacity.Verdict.IsOK() {
			t.Error(capacity.Summary())
		}
	})
}

func TestTokenIsAnnouncedTwoWeeksBeforeItExpires(t *testing.T) {
	const day = 24 * time.Hour

	simulate(t, equalNodes[:2], func(s *simulation) {
		s.startAgents()

		for _, lifetime := range []time.Duration{15 * day, 13 * day, 90 * day} {
			s.change(func() { s.tokenExpiresAt = time.Now().Add(lifetime) })
			time.Sleep(15 * time.Minute)

			s.expectProblem("token_expiring", lifetime < 14*day)
		}
	})
}
