package main

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
)

// password is planted in the VMs' definitions and in the agents' settings. VNC allows 8 characters.
const password = "q7/Zk2+x"

// vouchedDir is on the machine's own disk, so all hosts have it, and libvirt takes it for local.
func (b *bench) vouchedDir() string {
	return filepath.Join(filepath.Dir(b.lab.Host(0).Dir()), "vouched")
}

// labDirs have the kernel and the console of every guest.
const labDirs = `"/var/cache/headroom-lab", "/var/log/libvirt/console"`

// withoutVouched takes vouchedDir out of the agents' settings.
var withoutVouched = map[string]string{"libvirt.shared_paths": "[" + labDirs + "]"}

// siteSettings are those of a site with a folder that it knows to be shared, and with an InfluxDB
// that is down: nothing listens on that port of a lab's host.
func (b *bench) siteSettings() map[string]string {
	return map[string]string{
		"libvirt.shared_paths": fmt.Sprintf(`[%s, "/run/vouched", %q]`, labDirs, b.vouchedDir()),
		"history.influxdb_url": `"http://127.0.0.1:8086/write?db=headroom&u=headroom&p=` + password + `"`,
	}
}

// countSecrets searches the agents' logs, and what they tell every user, for the password.
func (b *bench) countSecrets(ctx context.Context) error {
	var found counts
	for _, n := range b.cluster.Nodes {
		log, err := os.ReadFile(n.Log())
		if err != nil {
			return err
		}
		shown := map[string]string{"the log": string(log)}
		for _, command := range []string{"status", "vms", "migrations", "decisions", "offers", "cluster", "audit"} {
			if shown[command], err = n.Headroom(ctx, command, "--json"); shown[command] == "" {
				return fmt.Errorf("search the output for secrets: %w", err)
			}
		}
		if shown["metrics"], err = readMetrics(ctx, n.Socket()); err != nil {
			return err
		}
		for where, text := range shown {
			if strings.Contains(text, "Zk2") { // however the rest is escaped
				fmt.Fprintf(os.Stderr, "%s of %s has a password\n", where, n.Host.Name())
				found.SecretsShown++
			}
		}
	}
	name := fmt.Sprint("secrets ", len(b.results.ByName())) // each search counts
	return b.results.Add(name, result{Counts: found})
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
