package install

import (
	"fmt"
	"io"
	"net/netip"
	"strings"
	"testing"

	"headroom/mesh/authority"
)

func TestOnlyANewClusterWithoutProxmoxNeedsTheStatement(t *testing.T) {
	listHost := func(n int) func(*Host, *Cluster) {
		return func(_ *Host, c *Cluster) { c.hosts = []authority.HostRecord{{ID: newHost(t, n).id}} }
	}
	makeMember := func(h *Host, c *Cluster) {
		h.version, h.isCurrent, h.isGossiping, h.ca = "2-1", true, true, c.ca
		h.settings.Mesh.Cluster, h.settings.Mesh.Bind = c.Name, "10.0.0.1:7946"
	}

	for name, c := range map[string]struct {
		change   func(*Host, *Cluster)
		isNeeded bool
		// steps are those with the statement.
		steps string
	}{
		"new cluster":      {func(*Host, *Cluster) {}, true, "[install join unmarked]"},
		"failed first run": {listHost(1), true, "[install join unmarked]"},
		"further host":     {listHost(2), false, "[install join unmarked]"},
		"member":           {makeMember, false, "[unmarked]"},
		"Proxmox VE":       {func(h *Host, _ *Cluster) { h.usesTokens = true }, false, "[install join]"},
	} {
		h, cluster := newHost(t, 1), Cluster{Name: "prod", ca: []byte("ca")}
		c.change(&h, &cluster)
		plan, err := MakePlan(cluster, []Host{h}, testPackages, netip.Prefix{})
		if err != nil {
			t.Fatal(name, err)
		}

		if plan.NeedsStatement() != c.isNeeded {
			t.Errorf("%s: want the question: %v", name, c.isNeeded)
		}

		plan.AddStatement()
		if steps := fmt.Sprint(plan.Hosts[0].Steps); steps != c.steps || plan.NeedsStatement() {
			t.Errorf("%s: with the statement, the steps are %s, want %s and no question", name, steps, c.steps)
		}
	}
}

func TestConfirmationIsNoStatement(t *testing.T) {
	for input, want := range map[string]bool{"y\n": false, "y\n\n": false, "y\nn\n": false, "y\ny\n": true, "yes\nYes": true} {
		prompt := Prompt{In: strings.NewReader(input), Out: io.Discard}
		if err := prompt.Confirm(t.Context()); err != nil {
			t.Fatal(err)
		}

		if isGiven, err := prompt.AskForStatement(t.Context()); err != nil || isGiven != want {
			t.Errorf("%q: got %v, %v", input, isGiven, err)
		}
	}
}
