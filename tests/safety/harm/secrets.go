package harm

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"headroom/tests/lab/cluster"
)

// password is planted in the VMs' definitions and in the agents' settings. VNC allows 8 characters.
const password = "q7/Zk2+x"

// vouchedDir is on the machine's own disk, so all hosts have it, and libvirt takes it for local.
func (s *site) vouchedDir() string {
	return filepath.Join(filepath.Dir(s.lab.Host(0).Dir()), "vouched")
}

// labDirs have the kernel and the console of every guest.
const labDirs = `"/var/cache/headroom-lab", "/var/log/libvirt/console"`

// withoutVouched takes vouchedDir out of the agents' settings.
var withoutVouched = map[string]string{"libvirt.shared_paths": "[" + labDirs + "]"}

// siteSettings are those of a site with a folder that it knows to be shared, and with an InfluxDB
// that is down: nothing listens on that port of a lab's host.
func (s *site) siteSettings() map[string]string {
	return map[string]string{
		"libvirt.shared_paths": fmt.Sprintf(`[%s, "/run/vouched", %q]`, labDirs, s.vouchedDir()),
		"history.influxdb_url": `"http://127.0.0.1:8086/write?db=headroom&u=headroom&p=` + password + `"`,
	}
}

// hasPassword finds the password however its slash and plus sign are escaped.
func hasPassword(text string) bool { return strings.Contains(text, "Zk2") }

// checkSecrets searches the agents' logs, and what they tell every user, for the password.
func (s *site) checkSecrets(t *testing.T) {
	for _, n := range s.cluster.Nodes {
		shown, err := readPublicTexts(t.Context(), n)
		if err != nil {
			t.Error("search for the password:", err)
		}

		for _, where := range slices.Sorted(maps.Keys(shown)) {
			if hasPassword(shown[where]) {
				t.Errorf("%s of %s has a password", where, n.Host.Name())
			}
		}
	}
}

// readPublicTexts returns an agent's log, outputs and metrics by name. After an error it returns those that it has.
func readPublicTexts(ctx context.Context, n *cluster.Node) (map[string]string, error) {
	log, err := os.ReadFile(n.Log())
	if err != nil {
		return nil, err
	}
	shown := map[string]string{"the log": string(log)}

	for _, command := range []string{"status", "vms", "migrations", "decisions", "offers", "cluster", "audit"} {
		shown[command], err = n.Headroom(ctx, command, "--json")
		if shown[command] == "" {
			return shown, cmp.Or(err, fmt.Errorf("headroom %s prints nothing", command))
		}
	}

	shown["metrics"], err = readMetrics(ctx, n.Socket())
	return shown, err
}

func readMetrics(ctx context.Context, socket string) (string, error) {
	transport := &http.Transport{DisableKeepAlives: true, DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "unix", socket)
	}}
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://agent/v1/metrics", nil)
	if err != nil {
		return "", err
	}
	answer, err := transport.RoundTrip(request)
	if err != nil {
		return "", err
	}
	defer answer.Body.Close()
	text, err := io.ReadAll(answer.Body)
	if err == nil && answer.StatusCode != http.StatusOK {
		err = fmt.Errorf("read the metrics: %s", answer.Status)
	}
	return string(text), err
}
