package planner

import (
	"bufio"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
)

var update = flag.Bool("update", false, "rewrite the expected output of testdata/*.txt")

// TestScripts runs the golden scripts, which show the behaviour of the planner. After a
// change, run it with -update and read the diff.
func TestScripts(t *testing.T) {
	files, err := filepath.Glob("testdata/*.txt")
	if err != nil || len(files) == 0 {
		t.Fatalf("no scripts in testdata: %v", err)
	}
	for _, file := range files {
		t.Run(strings.TrimSuffix(filepath.Base(file), ".txt"), func(t *testing.T) { runScript(t, file) })
	}
}

func runScript(t *testing.T, file string) {
	raw, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	w := newWorld()
	var out strings.Builder
	sc := bufio.NewScanner(strings.NewReader(string(raw)))
	skipping := false
	for sc.Scan() {
		line := sc.Text()
		if skipping {
			if line != "" {
				continue
			}
			skipping = false
			continue
		}
		out.WriteString(line + "\n")
		switch {
		case line == "----":
			out.WriteString(w.flush())
			out.WriteString("\n")
			skipping = true
		case line != "" && !strings.HasPrefix(line, "#"):
			if err := w.run(strings.Fields(line)); err != nil {
				t.Fatalf("%s: %q: %v", file, line, err)
			}
		}
	}
	if *update {
		if err := os.WriteFile(file, []byte(out.String()), 0o644); err != nil {
			t.Fatal(err)
		}
		return
	}
	if diff := cmp.Diff(string(raw), out.String()); diff != "" {
		t.Errorf("%s differs (-file +now); run with -update and read the diff:\n%s", file, diff)
	}
}

// world is a small cluster for scripts, property tests and the closed loop.
type world struct {
	now    time.Time
	policy Policy
	hosts  map[HostID]*Host
	states map[HostID]State
	rng    *rand.Rand
	out    strings.Builder
	last   Decision
	probed []VMID
}

func newWorld() *world {
	return &world{
		now: epoch, policy: labPolicy(), hosts: map[HostID]*Host{}, states: map[HostID]State{},
		rng: rand.New(rand.NewPCG(1, 2)),
	}
}

func (w *world) flush() string {
	s := w.out.String()
	w.out.Reset()
	return s
}

func (w *world) ids() []HostID {
	var ids []HostID
	for id := range w.hosts {
		ids = append(ids, id)
	}
	slices.Sort(ids)
	return ids
}

// peers returns what host id knows of the others, with digests of no age.
func (w *world) peers(id HostID) []Peer {
	var out []Peer
	for _, other := range w.ids() {
		if other == id {
			continue
		}
		out = append(out, HostDigest(*w.hosts[other], w.policy, w.now))
	}
	return out
}

// round decides at one host, probes the candidates and concludes.
func (w *world) round(id HostID) Decision {
	r := BeginRound(w.now, *w.hosts[id], w.peers(id), w.states[id], w.policy, w.rng)
	c := r.Finish(w.probe)
	d, st := c.Decision, r.State.NoteConclusion(w.now, c, w.policy)
	w.states[id], w.last = st, d
	return d
}

// probe asks hosts about a VM.
func (w *world) probe(need Need, hosts []HostID) (offers []Offer) {
	w.probed = append(w.probed, need.VM)
	for _, id := range hosts {
		h := w.hosts[id]
		o := MakeOffer(w.now, w.states[id].WithSwap(*h), need, w.policy)
		offers, h.UnmetNeeds = append(offers, o), NoteUnmetNeed(h.UnmetNeeds, w.now, need, o, w.policy)
	}
	return offers
}

// apply moves the VM of a decision at once.
func (w *world) apply(d Decision) {
	if d.Action != ActionMove || d.To == "" {
		return
	}
	src, dst := w.hosts[d.Host], w.hosts[d.To]
	w.states[src.ID] = w.states[src.ID].NoteStarted()
	i := slices.IndexFunc(src.VMs, func(vm VM) bool { return vm.ID == d.VM })
	vm := src.VMs[i]
	vm.History.LastMoved, vm.History.LastFrom = w.now, src.ID
	vm.History.Migrations = append(slices.Clone(vm.History.Migrations), w.now)
	vm.History.Attempt++
	src.VMs = slices.Delete(src.VMs, i, i+1)
	dst.VMs = append(dst.VMs, vm)
}

func (h *Host) findVM(id VMID) *VM {
	for i := range h.VMs {
		if h.VMs[i].ID == id {
			return &h.VMs[i]
		}
	}
	return nil
}

func (w *world) findVM(id VMID) *VM {
	for _, h := range w.hosts {
		if vm := h.findVM(id); vm != nil {
			return vm
		}
	}
	return nil
}

// run executes one script command.
func (w *world) run(f []string) error {
	verb, args := f[0], f[1:]
	var rest []string
	if len(args) > 0 {
		rest = args[1:]
	}
	switch verb {
	case "policy":
		return w.setPolicy(args)
	case "host":
		h := w.hosts[HostID(args[0])]
		if h == nil {
			h = testHost(HostID(args[0]), 0.5, 2048)
			w.hosts[h.ID] = h
		}
		return each(rest, func(k, v string) error { return setHost(h, k, v) })
	case "vm":
		return w.setVM(HostID(args[0]), VMID(rest[0]), rest[1:])
	case "set":
		return w.setVM("", VMID(args[0]), rest)
	case "advance":
		d, err := time.ParseDuration(args[0])
		w.now = w.now.Add(d)
		return err
	case "round":
		return w.rounds(HostID(args[0]), rest)
	case "slots":
		for _, s := range Slots(*w.hosts[HostID(args[0])], w.policy.SlotClasses, w.policy.SlotProbability, w.now) {
			fmt.Fprintf(&w.out, "%s: %d free for %s, p %.3f, limited by %s\n", s.Class, s.Free, s.Horizon, s.Probability, s.Why)
		}
	case "offer":
		w.offer(HostID(args[0]), VMID(rest[0]))
	case "evaluate":
		w.evaluate(HostID(args[0]), VMID(rest[0]))
	case "answer":
		st := w.states[HostID(args[0])]
		st.Answers = []Answer{{VM: VMID(rest[0]), Approve: rest[1] == "approve", Until: w.now.Add(5 * time.Minute)}}
		w.states[HostID(args[0])] = st
	case "lease":
		h := w.hosts[HostID(args[0])]
		need := NeedOf(*w.findVM(VMID(rest[0])), *w.hostOf(VMID(rest[0])))
		need.From = "elsewhere" // a probe ignores leases of its own source
		h.Leases = append(h.Leases, Lease{ID: "l1", Attempt: 1, Need: need})
	case "measure":
		return w.measure(args)
	default:
		return fmt.Errorf("unknown command %q", verb)
	}
	return nil
}

func (w *world) rounds(id HostID, opts []string) error {
	n, apply, lastOnly := 1, false, false
	err := each(opts, func(k, v string) (err error) {
		switch k {
		case "n":
			n, err = strconv.Atoi(v)
		case "apply":
			apply = true
		case "last": // print the last round alone
			lastOnly = true
		}
		return err
	})
	for i := range n {
		d := w.round(id)
		if i < n-1 && lastOnly && !(apply && d.To != "") {
			w.now = w.now.Add(2 * time.Second)
			continue
		}
		fmt.Fprintln(&w.out, strings.Join(d.Explain(nil), "\n  "))
		if apply {
			w.apply(d)
		}
		w.now = w.now.Add(2 * time.Second)
	}
	return err
}

func (w *world) offer(id HostID, vmID VMID) {
	src, vm := w.hostOf(vmID), w.findVM(vmID)
	o := MakeOffer(w.now, *w.hosts[id], NeedOf(*vm, *src), w.policy)
	fmt.Fprintf(&w.out, "p90 after %.0f %%, %.0f MiB free, %d leases, %d incoming\n", 100*o.P90After, o.MemoryFree, o.Leases, o.Incoming)
	for _, r := range o.Refusals {
		fmt.Fprintf(&w.out, "  [%s] %s\n", r.Kind, r.Text)
	}
}

func (w *world) evaluate(id HostID, vmID VMID) {
	src, vm := w.hostOf(vmID), w.findVM(vmID)
	e := EvaluateMigration(*vm, *src, MakeOffer(w.now, *w.hosts[id], probeFor(vm.ID, src, w.policy), w.policy), w.policy)
	at := "none expected"
	if e.ContentionAt >= 0 {
		at = "expected at +" + e.ContentionAt.String()
	}
	fmt.Fprintf(&w.out, "gain %.2f = %.2f - %.2f, cost %.2f, net %.2f, contention %s, residual %.2f\n",
		e.Gain, e.Source.Without, e.Source.With, e.Cost.Total, e.Net, at, e.Residual)
	for _, t := range e.Cost.Terms {
		fmt.Fprintf(&w.out, "  %-8s %-12s %6.3f  %s\n", t.Group, t.Name, t.Value, t.Text)
	}
	for _, r := range e.Refusals {
		fmt.Fprintf(&w.out, "  [%s] %s\n", r.Kind, r.Text)
	}
}

func (w *world) hostOf(id VMID) *Host {
	for _, h := range w.hosts {
		if h.findVM(id) != nil {
			return h
		}
	}
	return nil
}

func (w *world) measure(args []string) error {
	o := Measurement{Measured: true}
	err := each(args, func(k, v string) error {
		x, err := strconv.ParseFloat(v, 64)
		switch k {
		case "unserved":
			o.Unserved = CoreSeconds(x)
		case "without":
			o.WithoutMove = CoreSeconds(x)
		case "unmeasured":
			o.Measured, o.Why = false, "samples are missing"
		default:
			return fmt.Errorf("unknown key %q", k)
		}
		return err
	})
	fmt.Fprintln(&w.out, EvaluateOutcome(w.last, o).Text)
	return err
}
