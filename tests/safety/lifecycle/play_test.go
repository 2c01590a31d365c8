package lifecycle

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"headroom/agent/api"
	"headroom/tests/integration/lifecycle"
)

const (
	mishapsPerSequence = 3
	reportLimit        = 2 * time.Minute
)

type machine = lifecycle.Machine

// player plays one sequence, as its administrator and as its judge.
type player struct {
	*lifecycle.Site
	t          *testing.T
	lastNumber int
	discarded  []*machine
	judgedLog  map[*machine]int // bytes
	// truths are the problems that the present mishap really causes.
	truths map[problem]bool
}

// playSequence stops at the first mishap that goes wrong.
func playSequence(t *testing.T, binDir string, seed uint64) {
	random := rand.New(rand.NewPCG(seed, 1))
	p := &player{Site: lifecycle.NewSite(t, binDir), t: t, lastNumber: 10, judgedLog: map[*machine]int{}}

	defer func() {
		logs := p.Close()
		if t.Failed() {
			t.Logf("%s\nRepeat this with -first %d -sequences 1.", logs, seed)
		}
	}()

	p.FormCluster(3)

	for i := 0; i < mishapsPerSequence && !t.Failed(); i++ {
		m := mishaps[random.IntN(len(mishaps))]
		p.playMishap(m, p.Hosts[random.IntN(len(p.Hosts))])
	}
}

func (p *player) playMishap(m mishap, victim *machine) {
	p.t.Logf("=== %s: %s", victim.Name, m.name)
	p.truths = map[problem]bool{}

	defer p.judgeLogs()

	m.play(p, victim)
	p.Await(p.CheckHealthy)
	p.Admin.Run("headroom renew") // the daily timer
	p.judgeTrust()
}

func (p *player) judgeTrust() {
	for _, discarded := range p.discarded {
		for _, h := range p.Hosts {
			if h.Accepts(discarded) {
				p.t.Errorf("%s accepts the discarded %s", h.Name, discarded.Name)
			}
		}
	}
}

// readNewLogs returns the part of each agent's log that is not judged yet.
func (p *player) readNewLogs() map[*machine]string {
	logs := map[*machine]string{}
	for _, h := range slices.Concat(p.Hosts, p.discarded) {
		logs[h] = h.ReadLog()[p.judgedLog[h]:]
	}

	return logs
}

func (p *player) judgeLogs() {
	for h, log := range p.readNewLogs() {
		p.judgedLog[h] += len(log)

		for _, line := range findFaults(log, p.truths) {
			p.t.Errorf("a panic or a false alarm of %s: %s", h.Name, line)
		}
	}
}

// noteOutage says that these hosts are really unreachable for a while.
func (p *player) noteOutage(hosts ...*machine) {
	for _, h := range hosts {
		p.truths[problem{"host_unreachable", h.Name}] = true
		p.truths[problem{"connection_failed", h.Name}] = true
	}
}

// awaitProblem waits until a host lists the problem and a host logs it, and returns its remedy.
func (p *player) awaitProblem(code, host string) advice {
	awaited := problem{code, host}
	p.truths[awaited] = true

	var remedy string

	err := p.Poll(reportLimit, func() error {
		list := p.ListProblems()

		i := slices.IndexFunc(list, func(x api.HealthProblem) bool { return awaited == problem{x.Code, x.Host} })
		if i < 0 {
			return fmt.Errorf("it is not among %+v", list)
		}

		remedy = list[i].Remedy

		for _, log := range p.readNewLogs() {
			if isLogged(log, awaited) {
				return nil
			}
		}

		return fmt.Errorf("it is listed, but no log has a line about it that matches %s", problemLine)
	})
	if err != nil {
		p.t.Fatalf("%v is not reported: %v", awaited, err)
	}

	return advice{p, remedy}
}

// expectFailure runs a command that must fail, and returns what it prints.
func (p *player) expectFailure(m *machine, command string) advice {
	out, err := m.Try(command)
	if err == nil {
		p.t.Fatalf("%s has not failed on %s", command, m.Name)
	}

	return advice{p, out}
}

// advice is a printed remedy.
type advice struct {
	p    *player
	text string
}

// requireText ends the test unless the advice has the words that justify the administrator's next step.
func (a advice) requireText(words string) {
	if !strings.Contains(a.text, words) {
		a.p.t.Fatalf("%q is not advised by: %s", words, a.text)
	}
}

// runOn runs the advised command that begins with a prefix, exactly as it is printed.
func (a advice) runOn(m *machine, prefix string) {
	a.requireText("`" + prefix)
	_, rest, _ := strings.Cut(a.text, "`"+prefix)
	arguments, _, _ := strings.Cut(rest, "`")
	m.Run(prefix + arguments)
}

func (a advice) joinAgain(m *machine) {
	a.requireText("`headroom join`")
	a.p.Join(m, "")
}
