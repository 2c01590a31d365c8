package room

import "headroom/planner"

// Whether a host has the processor and the disks of a VM, only that host can say. So a packing first takes
// each host to have them, and then asks those that it has chosen.

// Question asks a host whether it could run a VM, whatever room it has.
type Question struct {
	VM   *VM
	Host planner.HostID
	// MayShare says that the VM's anti-affinity is suspended.
	MayShare bool
}

// Comparer asks the hosts. For each question it returns why the host could not; empty: it could.
type Comparer func([]Question) []string

// WithComparer returns the cluster with a way to ask the hosts. Without one each host is taken to have the
// processor and the disks of each VM.
func (c *Cluster) WithComparer(compare Comparer) *Cluster {
	out := *c
	out.compare = compare
	return &out
}

type pair struct {
	vm       planner.VMID // empty for a new one
	host     planner.HostID
	mayShare bool
}

func (q Question) key() pair { return pair{q.VM.Need.VM, q.Host, q.MayShare} }

// answers is what the hosts have said so far, for one question to the cluster.
type answers struct {
	compare Comparer
	known   map[pair]string
	// isFinal says that no more is asked. A host then takes only the VMs that it has said yes to.
	isFinal bool
}

func (c *Cluster) newAnswers() *answers {
	return &answers{compare: c.compare, known: map[pair]string{}}
}

// whyRefused says why a host cannot run a VM, as far as that is known.
func (a *answers) whyRefused(q Question) string {
	why, isKnown := a.known[q.key()]
	if !isKnown && a.isFinal {
		return "was not asked, as too many hosts have refused"
	}
	return why
}

// askUnanswered puts those of some questions that have no answer yet.
func (a *answers) askUnanswered(questions []Question) {
	var open []Question
	for _, q := range questions {
		if _, isKnown := a.known[q.key()]; !isKnown {
			open, a.known[q.key()] = append(open, q), ""
		}
	}
	if len(open) == 0 {
		return
	}
	for i, why := range a.compare(open) {
		a.known[open[i].key()] = why
	}
}

// maxAskRounds is how often the hosts are asked for one question to the cluster.
const maxAskRounds = 8

// settlePackings returns n packings, to each move of which its destination has agreed. It calls pack again
// for one that a host has refused. The questions of all go out together.
func (a *answers) settlePackings(n int, pack func(i int) *packing) []*packing {
	out := make([]*packing, n)
	for round := 0; ; round++ {
		a.isFinal = round == maxAskRounds
		var questions []Question
		isSettled := true
		for i, p := range out {
			if p != nil && !a.refusesAny(p) {
				continue
			}
			out[i], isSettled = pack(i), false
			if a.compare != nil {
				questions = append(questions, out[i].listQuestions(round > 0)...)
			}
		}
		if isSettled || a.isFinal {
			return out
		}
		a.askUnanswered(questions)
	}
}

func (a *answers) refusesAny(p *packing) bool {
	for _, h := range p.changed {
		if p.whyNoSpace(h) != "" {
			return true
		}
	}
	for u, to := range p.to {
		for _, vm := range u.vms {
			if a.whyRefused(Question{vm, to.ID, u.mayShare}) != "" {
				return true
			}
		}
	}
	return false
}

// listQuestions returns those about the moves of a packing. Where a host has refused one before, others may as
// well: with isWide it asks more hosts about each VM, so that the next try is the last.
func (p *packing) listQuestions(isWide bool) (out []Question) {
	const wideHosts = 16
	for _, u := range p.units {
		for _, vm := range u.vms {
			if to := p.to[u]; to != nil {
				out = append(out, Question{vm, to.ID, u.mayShare})
			}
			for i := 0; isWide && u.stays == "" && i < min(len(p.hosts), wideHosts); i++ {
				out = append(out, Question{vm, p.hosts[i].ID, u.mayShare})
			}
		}
	}
	return out
}
