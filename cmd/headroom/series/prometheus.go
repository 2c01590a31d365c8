package series

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"maps"
	"math"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"time"

	promapi "github.com/prometheus/client_golang/api"
	prom "github.com/prometheus/client_golang/api/prometheus/v1"
	"github.com/prometheus/common/model"

	"headroom/internal/fileio"
)

const (
	// queryWindow is the time of one query, and maxAnswer bounds its answer: 4,000 VMs take 80 MB.
	queryWindow  = 2 * 24 * time.Hour
	maxAnswer    = 256 << 20
	queryTimeout = 2 * time.Minute
	// restartSteps is how many steps the two series of a restarted or migrated VM may have in common.
	restartSteps = 3
)

// Prometheus says what to ask which server.
type Prometheus struct {
	URL       string // or only host and port
	Query     string // or the name of one: libvirt, cadvisor, incus or proxmox
	Label     string // that names the VM; "": one of the usual
	HostLabel string // that names its host; "": one of the usual
	TokenFile string // with a bearer token
	CAFile    string // with the certificates to trust; "": those of the system
	Unit      Unit
}

// Read asks for a value every Step in the time back from now, and calls use for each. It returns sentences
// that say how the answers were read, and the server's warnings.
func (p Prometheus) Read(ctx context.Context, now time.Time, back time.Duration, use func(Value) error) ([]string, error) {
	client, transport, err := p.connect()
	if err != nil {
		return nil, err
	}
	defer transport.CloseIdleConnections()

	preset, isPreset := presets[strings.ToLower(p.Query)]
	if isPreset {
		p.Query, p.Unit = preset.query, cmp.Or(p.Unit, OneCore)
	}

	var notes []string
	addNote := func(note string) {
		if len(notes) < 20 && !slices.Contains(notes, note) {
			notes = append(notes, note)
		}
	}
	end := now.Truncate(Step)
	for from := end.Add(-max(Step, back.Truncate(Step))); from.Before(end); from = from.Add(queryWindow) {
		// The value at a time is about the step before.
		window := prom.Range{Start: from.Add(Step), End: from.Add(min(queryWindow, end.Sub(from))), Step: Step}
		queryCtx, cancel := context.WithTimeout(ctx, queryTimeout)
		answer, warnings, err := queryRange(queryCtx, client, p.Query, window)
		cancel()
		if err != nil {
			return nil, fmt.Errorf("query Prometheus: %w%s", err, adviseOnError(err))
		}
		for _, w := range warnings {
			addNote(fmt.Sprintf("Warning: the response from Prometheus may be incomplete: %.300s", w))
		}
		if isPreset {
			answer = preset.mergeByName(answer, p, addNote)
		}
		if err := p.readMatrix(answer, addNote, use); err != nil {
			return nil, err
		}
	}
	return notes, nil
}

func queryRange(ctx context.Context, client prom.API, query string, window prom.Range) (model.Matrix, prom.Warnings, error) {
	answer, warnings, _, err := client.QueryRange(ctx, query, window)
	matrix, ok := answer.(model.Matrix)
	if err == nil && !ok {
		err = errors.New("the response is not a range vector")
	}
	return matrix, warnings, err
}

func adviseOnError(err error) string {
	var unknownCA x509.UnknownAuthorityError
	var refused *prom.Error
	switch {
	case errors.As(err, &unknownCA):
		return "; specify its CA with --prometheus-ca"
	case !errors.As(err, &refused):
	case strings.HasSuffix(refused.Msg, ": 401"), strings.HasSuffix(refused.Msg, ": 403"):
		return "; specify a token with --prometheus-token-file, or USER:PASSWORD@ in the URL"
	case strings.HasSuffix(refused.Msg, ": 404"), refused.Type == prom.ErrBadResponse:
		return "; use the base URL of Prometheus, without /graph or /api"
	}
	return ""
}

func (p Prometheus) connect() (prom.API, *http.Transport, error) {
	address := p.URL
	if !strings.Contains(address, "://") {
		address = "http://" + address
		if p.CAFile != "" {
			address = "https://" + p.URL
		}
	}
	u, err := url.Parse(address)
	if err != nil || u.Hostname() == "" || u.Scheme != "http" && u.Scheme != "https" { // it may have a password in it
		return nil, nil, errors.New("--prometheus must be a URL such as http://prometheus:9090")
	}
	base := &http.Transport{Proxy: http.ProxyFromEnvironment, TLSHandshakeTimeout: 10 * time.Second}
	t := &transport{next: base, origin: u.Scheme + "://" + u.Host}
	if p.CAFile != "" {
		pem, err := fileio.ReadAtMost(p.CAFile, fileio.MaxSecret)
		if err != nil {
			return nil, nil, fmt.Errorf("--prometheus-ca: %w", err)
		}
		base.TLSClientConfig = &tls.Config{RootCAs: x509.NewCertPool()}
		if !base.TLSClientConfig.RootCAs.AppendCertsFromPEM(pem) {
			return nil, nil, fmt.Errorf("--prometheus-ca: %s contains no PEM certificate", p.CAFile)
		}
	}
	if p.TokenFile != "" {
		text, err := fileio.ReadText(p.TokenFile, fileio.MaxSecret)
		if err != nil {
			return nil, nil, fmt.Errorf("--prometheus-token-file: %w", err)
		}
		t.token = strings.TrimPrefix(strings.TrimSpace(string(text)), "Bearer ")
		if t.token == "" || strings.ContainsFunc(t.token, func(r rune) bool { return r <= ' ' || r > '~' }) {
			return nil, nil, fmt.Errorf("--prometheus-token-file: %s must contain only the token", p.TokenFile)
		}
	}
	client, err := promapi.NewClient(promapi.Config{Address: u.String(), RoundTripper: t})
	if err != nil {
		return nil, nil, fmt.Errorf("--prometheus: %w", err)
	}
	return prom.NewAPI(client), base, nil
}

// transport sends the token, but not to where a redirect leads, and limits the answers.
type transport struct {
	next          http.RoundTripper
	origin, token string
}

func (t *transport) RoundTrip(req *http.Request) (*http.Response, error) {
	if t.token != "" && req.URL.Scheme+"://"+req.URL.Host == t.origin {
		req = req.Clone(req.Context())
		req.Header.Set("Authorization", "Bearer "+t.token)
	}
	resp, err := t.next.RoundTrip(req)
	if err == nil {
		resp.Body = struct {
			io.Reader
			io.Closer
		}{&limitedReader{resp.Body, maxAnswer, fmt.Errorf("the response has more than %d MiB: query fewer series", maxAnswer>>20)}, resp.Body}
	}
	return resp, err
}

// vmSeries is the sum of the series of one VM. There are several if it was restarted or migrated.
type vmSeries struct {
	values          map[model.Time]float64
	parts, overlaps int
	last            Value // has the name and the host
}

func (p Prometheus) readMatrix(matrix model.Matrix, addNote func(string), use func(Value) error) error {
	byName := map[string]*vmSeries{}
	for _, s := range matrix {
		labels := convertLabels(s.Metric)
		name, label, ok := nameOfLabels(labels, p.Label)
		if !ok {
			return fmt.Errorf("no label of %.200s is recognised as a VM name: choose one with --vm-column", s.Metric.String())
		}
		addNote(fmt.Sprintf("Read from Prometheus: VMs from label %q.", label))
		if p.HostLabel != "" && labels[p.HostLabel] == "" {
			return fmt.Errorf("--host-column %.60q: %.200s has no such label: keep it in the query", p.HostLabel, s.Metric.String())
		}
		if name == "" {
			continue
		}
		vm := byName[name]
		if vm == nil {
			vm = &vmSeries{values: map[model.Time]float64{}, last: Value{Name: name, Unit: p.Unit, Host: hostOfLabels(labels, label)}}
			if p.HostLabel != "" {
				vm.last.Host = withoutPort(labels[p.HostLabel])
			}
			vm.last.IsScope = name != labels[label] && strings.Contains(labels[label], "machine-qemu")
			byName[name] = vm
		}
		if vm.add(s.Values); vm.overlaps > restartSteps*(vm.parts-1) {
			return fmt.Errorf("the query returns several series for %s, such as %.200s: aggregate them with sum by (%[3]s), "+
				"or if it is scraped twice, use max by (%[3]s)", name, s.Metric.String(), label)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(byName)) {
		vm := byName[name]
		for _, at := range slices.Sorted(maps.Keys(vm.values)) {
			v := vm.last
			if v.At, v.Number = at.Time().Add(-Step).UTC(), vm.values[at]; v.At.Unix() < 0 {
				return fmt.Errorf("the response from Prometheus has the invalid timestamp %v", at)
			}
			if err := use(v); err != nil {
				return err
			}
		}
	}
	return nil
}

func (vm *vmSeries) add(values []model.SamplePair) {
	vm.parts++
	for _, v := range values {
		if math.IsNaN(float64(v.Value)) {
			continue
		}
		if _, ok := vm.values[v.Timestamp]; ok {
			vm.overlaps++
		}
		vm.values[v.Timestamp] += float64(v.Value)
	}
}

func convertLabels(metric model.Metric) map[string]string {
	labels := map[string]string{}
	for name, value := range metric {
		labels[string(name)] = string(value)
	}

	return labels
}

// vmLabels are the labels that exporters name VMs with. Earlier ones count first.
var vmLabels = []string{"domain", "domain_name", "vm", "vm_name", "vmname", "guest", "uuid", "name", "id"}

// scopePattern finds a VM's name in that of its cgroup, such as "/machine.slice/machine-qemu\x2d3\x2dweb1.scope".
var scopePattern = regexp.MustCompile(`machine-qemu-\d+-([^/]+)\.scope(/.*)?$`)

// nameOfLabels returns the VM that a series is about, and the label that names it. The name is "" for a
// cgroup below that of a VM, which counts the same CPU time again.
func nameOfLabels(labels map[string]string, given string) (name, label string, ok bool) {
	known := []string{given}
	if given == "" {
		known = slices.Clone(vmLabels)
		others := slices.DeleteFunc(slices.Collect(maps.Keys(labels)), func(l string) bool { return l == "__name__" || l == "job" || l == "instance" })
		if len(others) == 1 {
			known = append(known, others[0])
		} else if len(others) == 0 {
			known = append(known, "instance")
		}
	}
	i := slices.IndexFunc(known, func(l string) bool { return labels[l] != "" })
	if i < 0 {
		return "", "", false
	}
	label, name = known[i], labels[known[i]]
	m := scopePattern.FindStringSubmatch(strings.ReplaceAll(strings.ReplaceAll(name, `\\`, `\`), `\x2d`, "-"))
	switch {
	case m != nil && m[2] != "":
		name = ""
	case m != nil:
		name = m[1]
	case label == "instance":
		name = withoutPort(name)
	case label == "name" && labels["project"] != "" && labels["project"] != "default": // as Incus names its VMs
		name = labels["project"] + "_" + name
	}
	return name, label, true
}

// hostOfLabels returns the host of a VM that has the given label for its name, or "".
func hostOfLabels(labels map[string]string, vmLabel string) string {
	if vmLabel == "instance" {
		return labels["node"]
	}
	return cmp.Or(labels["node"], withoutPort(labels["instance"]))
}

var portPattern = regexp.MustCompile(`:\d+$`)

func withoutPort(address string) string { return portPattern.ReplaceAllString(address, "") }

var (
	notInScope = regexp.MustCompile(`[^A-Za-z0-9.-]`)
	punctRuns  = regexp.MustCompile(`([.-])[.-]+`)
)

// ScopeName returns what libvirt keeps of a VM's name in that of its systemd scope. It also cuts the whole
// to 64 characters.
func ScopeName(vm string) string {
	return strings.Trim(punctRuns.ReplaceAllString(notInScope.ReplaceAllString(vm, ""), "$1"), ".-")
}
