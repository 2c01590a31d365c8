package verdicts

import (
	"html"
	"math/rand/v2"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"headroom/tests/sites"
)

const (
	// staleTime is for how long a page may show a subject that has ended.
	staleTime = 10 * time.Second
	// changeWarmUp is when all VMs have forecasts.
	changeWarmUp = 4 * time.Minute
	// listingTime is when a broken rule and its request for approval are among the problems of every host.
	listingTime = 7 * time.Minute
	// longestCopy ends the wait for migrations.
	longestCopy = 5 * time.Minute
)

// ChangeResult is the judgement of the pages of a site that changes. Each fault is listed once.
type ChangeResult struct {
	// Story has what the operator did.
	Story []string

	StaleClaims, HiddenGaps, Contradictions, WrongFigures []string

	// These count the pages that were read: all, those during a copy, and those that lacked an answer.
	Pages, PagesInCopies, PartialPages int
}

type changePlayer struct {
	pagePlayer

	result ChangeResult
	mode   string
	truth  factLog
	// apart has the VM with the operator's rule, and the one that it names. Both are empty without a rule.
	apart [2]string
	// hasOnlyRule is true if nothing but that rule is a reason to migrate.
	hasOnlyRule bool
	// questions are the addresses of those before an approval that the pages have offered, by VM.
	questions map[string]string
}

// PlayChanges lets an operator act in the web UI of a random site, and reads the pages after each action, at each
// second of a migration, and while a host drops requests. The seed chooses the mode and one of the stories.
func PlayChanges(t *testing.T, seed uint64) (result ChangeResult) {
	modes := []string{"approve", "auto", "approve", "advise"}
	stories := []func(*changePlayer){
		(*changePlayer).playBrokenRule,
		(*changePlayer).playRelief,
		(*changePlayer).playOperations,
	}
	mode := modes[seed%uint64(len(modes))]

	sites.Run(t, mode, func(site *sites.Site) {
		p := changePlayer{mode: mode, truth: factLog{}, questions: map[string]string{}}
		p.player = player{random: rand.New(rand.NewPCG(seed, 2)), guests: map[string]*guest{}}
		p.strategy = "relieve" // so that the truth knows the reason of each proposal
		p.addHosts(site, false)
		p.Judge = NewJudge(site)

		time.Sleep(time.Second / 3) // so that no agent samples while a page is made
		p.Pass(changeWarmUp)
		p.tab = openTab(site)

		stories[seed%uint64(len(stories))](&p)
		p.collectStatements()
		result = p.result
	})

	return result
}

// playBrokenRule keeps two VMs of one host apart, and then ends the breach or its question in one of several ways.
func (p *changePlayer) playBrokenRule() {
	host := p.drawHost()
	vms := host.ListVMs()
	rule := url.Values{"on": {host.Name}, "what": {vms[0].Name}, "kind": {"anti-affinity"}, "value": {vms[1].Name}}

	p.apart = [2]string{vms[0].Name, vms[1].Name}
	p.hasOnlyRule = true
	p.submitAction("/do/add-rule?"+rule.Encode(), nil)
	p.watchUntilCopy(listingTime, 6*frameStep)
	p.followCopies()
	p.dropRequests()

	if p.mode == "auto" {
		return
	}

	p.silenceProblem()

	endings := []func(){
		func() { p.answerRequest("approve") },
		func() { p.answerRequest("reject") },
		func() { p.applyPlan(false) },
		func() { p.applyPlan(true) },
		func() { p.setMode("auto") },
		func() { p.migrateByHand(p.apart[0]) },
		func() { p.migrateByHand(p.apart[1]) },
		func() {
			p.apart = [2]string{}
			p.submitAction("/do/remove-rule?"+rule.Encode(), nil)
		},
	}
	endings[p.random.IntN(len(endings))]()

	p.watchUntilCopy(2*staleTime, frameStep)
	p.followCopies()
	p.watchUntilCopy(time.Minute, 3*frameStep)
}

// playRelief overloads a host, and follows the migration that relieves it.
func (p *changePlayer) playRelief() {
	overloaded := []resource{cpu, cpu, network, disk}[p.random.IntN(4)]
	p.addSurge(p.drawHost(), overloaded, p.draw(1.15, 1.6), p.drawTime(time.Second, 3*time.Minute), 2*time.Hour)

	p.watchUntilCopy(settlingTime, 6*frameStep)
	p.dropRequests()

	if p.mode != "auto" {
		p.answerRequest("approve")
		p.watchUntilCopy(time.Minute, frameStep)
	}

	p.followCopies()
	p.watchUntilCopy(time.Minute, 3*frameStep)
}

// playOperations runs each of the other actions, and undoes it.
func (p *changePlayer) playOperations() {
	host := p.drawHost()
	on := "?on=" + host.Name

	for _, operate := range []func(){
		func() { p.holdFact(pausedFact, "/do/pause", "/do/resume", nil) },
		func() { p.holdFact(fact{cordoned, host.Name}, "/do/cordon"+on, "/do/uncordon"+on, nil) },
		func() {
			fields := url.Values{"name": {"rollout"}, "cores": {"2"}, "gib": {"4"}, "hours": {"1"}}
			p.holdFact(fact{reserved, "rollout"}, "/do/reserve"+on, "/do/release"+on+"&what=rollout", fields)
		},
		func() { p.cancelMigration(host) },
		func() { p.drainAndReturn(host) },
	} {
		operate()
		p.watchUntilCopy(p.drawTime(time.Second, 2*staleTime), 3*frameStep)
	}
}

// holdFact runs an action that establishes a fact, and later the one that ends it.
func (p *changePlayer) holdFact(f fact, begin, end string, fields url.Values) {
	p.truth.recordFact(f, true)
	if !p.submitAction(begin, fields) {
		p.truth.recordFact(f, false)
		return
	}

	p.expectClaim(f)
	p.passSeconds(p.random.IntN(10))

	p.truth.eraseFact(f)
	p.submitAction(end, nil)
}

func (p *changePlayer) cancelMigration(host *sites.Host) {
	vm := host.ListVMs()[0].Name
	if !p.migrateByHand(vm) {
		return
	}

	p.passSeconds(2)
	p.submitAction("/do/cancel-migration?on="+host.Name+"&what="+vm, nil)
	p.followCopies()
}

// drainAndReturn ends the drain with or without the return of the VMs.
func (p *changePlayer) drainAndReturn(host *sites.Host) {
	drain := fact{drained, host.Name}

	p.truth.recordFact(drain, true)
	if !p.submitAction("/do/drain?on="+host.Name, nil) {
		return
	}

	p.expectClaim(drain)
	p.watchUntilCopy(time.Minute, frameStep)
	p.followCopies()

	p.truth.eraseFact(drain)
	p.submitAction([]string{"/do/return", "/do/undrain"}[p.random.IntN(2)]+"?on="+host.Name, nil)
	p.watchUntilCopy(2*staleTime, frameStep)
	p.followCopies()
}

// silenceProblem silences the first one that is listed, and removes that silence.
func (p *changePlayer) silenceProblem() {
	begin := p.findLink("/problems", "/do/silence")
	if begin == "" {
		return
	}

	end := strings.Replace(begin, "/do/silence", "/do/unsilence", 1)
	p.holdFact(silencedFact, begin, end, url.Values{"reason": {"known"}})
}

// answerRequest approves or rejects what the front page proposes, if anything.
func (p *changePlayer) answerRequest(verb string) {
	address := p.findLink("/", "/do/"+verb)
	if address == "" {
		return
	}

	vm := p.readQuestion(address)
	p.truth.recordFact(fact{answered, vm}, verb == "reject" || p.mode == "approve")
	p.submitAction(address, nil)
}

// applyPlan may stop after the first step has begun.
func (p *changePlayer) applyPlan(stops bool) {
	address := p.findLink("/plan", "/plan/apply")
	if address == "" || !p.submitAction(address, nil) || !stops {
		return
	}

	p.passSeconds(2)
	if plan := p.tab.Get("/plan"); strings.Contains(plan.HTML, "/plan/stop") {
		p.result.Story = append(p.result.Story, "/plan/stop")
		p.tab.Submit(plan, nil)
	}
}

func (p *changePlayer) setMode(mode string) {
	p.mode = mode
	p.submitAction("/do/mode?what="+mode, nil)
}

func (p *changePlayer) migrateByHand(vm string) bool {
	return p.submitAction("/do/migrate?on="+p.site.Where(vm)+"&what="+vm, nil)
}

// findLink returns the first address on a page that begins with a path, or "".
func (p *changePlayer) findLink(page, path string) string {
	pattern := regexp.MustCompile(regexp.QuoteMeta(path) + `\?[^"]+`)

	return html.UnescapeString(pattern.FindString(string(p.tab.open(page))))
}

// submitAction confirms a question, and then reads all pages. It reports whether the action was accepted.
func (p *changePlayer) submitAction(address string, fields url.Values) bool {
	p.observeFacts()

	question := p.tab.Get(address)
	if action, _ := question.ReadForm(); action == "" {
		p.site.T.Fatalf("%s has no form: %s", address, markup(question.HTML).readMain().readWords())
	}

	next := p.tab.Submit(question, fields)
	isAccepted := !strings.Contains(next.Address, "form=")
	if !isAccepted {
		address += " (refused)"
	}

	p.result.Story = append(p.result.Story, time.Now().Format(time.TimeOnly)+" "+address)
	p.readAllPages()

	return isAccepted
}

// passSeconds keeps the frames at their interval, and observes the facts at each second.
func (p *changePlayer) passSeconds(count int) {
	for range count {
		time.Sleep(time.Second)
		p.observeFacts()

		if time.Since(p.frames.latest().at) >= frameStep {
			p.recordFrame()
		}
	}
}

// watchUntilCopy reads the changing pages at an interval, and returns as soon as a VM migrates.
func (p *changePlayer) watchUntilCopy(longest, interval time.Duration) {
	for waited := time.Second; waited <= longest && !p.truth.isCurrent(copyingFact); waited += time.Second {
		p.passSeconds(1)

		if waited%interval == 0 {
			p.readPages("/", "/problems", "/rules")
		}
	}
}

// followCopies reads the front page at each second of the running migrations, and until their claims are stale.
// The other pages take turns, and the last second has all.
func (p *changePlayer) followCopies() {
	if !p.truth.isCurrent(copyingFact) {
		return
	}

	began := time.Now()
	for second := 0; p.truth.heldWithin(copyingFact, staleTime) && time.Since(began) < longestCopy; second++ {
		others := p.listLivePages()[1:]
		p.readPages("/", others[second%len(others)])
		p.passSeconds(1)
	}

	p.readAllPages()
}

// listLivePages returns the pages that tell of the present, the front page first.
func (p *changePlayer) listLivePages() []string {
	pages := []string{"/", "/rules", "/problems", "/vms", "/migrations", "/plan"}
	for _, h := range p.site.Hosts {
		pages = append(pages, "/hosts/"+h.Name)
	}

	if p.apart[0] != "" {
		pages = append(pages, "/vms/"+p.apart[0])
	}

	return pages
}

func (p *changePlayer) readAllPages() {
	p.readPages(append(p.listLivePages(), "/room")...)
	p.reopenQuestions()
}

// collectStatements adds the faults that the judge of steady pages has found.
func (p *changePlayer) collectStatements() {
	for _, s := range p.Judge.Statements {
		for _, text := range s.Errors {
			addFault(&p.result.WrongFigures, s.At, text, s.Text)
		}

		for _, text := range s.Contradictions {
			addFault(&p.result.Contradictions, s.At, text, s.Text)
		}
	}
}

// addFault keeps the first time and evidence of each fault.
func addFault(faults *[]string, at time.Time, fault, evidence string) {
	if !slices.ContainsFunc(*faults, func(known string) bool { return strings.HasPrefix(known, fault+" at ") }) {
		*faults = append(*faults, fault+" at "+at.Format(time.TimeOnly)+": "+evidence)
	}
}
