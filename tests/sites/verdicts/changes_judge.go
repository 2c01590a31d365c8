package verdicts

import (
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"headroom/cmd/headroom/ui"
	"headroom/tests/sites"
)

// claim is a phrase that states a fact. Its group is the subject, unless the fact has one.
type claim struct {
	phrase *regexp.Regexp
	fact   fact
}

func newClaim(phrase string, f fact) claim { return claim{regexp.MustCompile(phrase), f} }

var claims = []claim{
	newClaim(`(vm\d+) is migrating`, fact{predicate: migrating}),
	newClaim(`(?:sends|receives) (vm\d+) now`, fact{predicate: migrating}),
	newClaim(`moving ?: `, copyingFact),
	newClaim(`The plan (?:is being applied|stops after)|steps?; \d+ started`, copyingFact),
	newClaim(`(vm\d+ on hv\d+) has recently lost`, fact{predicate: placed}),

	newClaim(`Should (vm\d+) move to \w+\?`, fact{predicate: proposed}),
	newClaim(`waits for approval \(to move (vm\d+)`, fact{predicate: proposed}),
	newClaim(`the migration of (vm\d+) waits for approval`, fact{predicate: proposed}),
	newClaim(`it advises migrating (vm\d+)`, fact{predicate: proposed}),
	newClaim(`Move (vm\d+)…`, fact{predicate: proposed}),

	newClaim(`VM (vm\d+): [^.(]* runs on \w+ too`, fact{predicate: breached}),
	newClaim(`(vm\d+) on hv\d+ must [a-z ]+ vm\d+ broken`, fact{predicate: breached}),

	newClaim(`Migrations are paused`, pausedFact),
	newClaim(`\(silenced until`, silencedFact),
	newClaim(`(hv\d+) (?:is )?cordoned`, fact{predicate: cordoned}),
	newClaim(`(hv\d+) (?:is )?(?:draining|drained)`, fact{predicate: drained}),
	newClaim(`(rollout)`, fact{predicate: reserved}),
}

var (
	ruleRow      = regexp.MustCompile(`(vm\d+) on hv\d+ must [a-z ]+ vm\d+ (holds|broken)`)
	returnedRow  = regexp.MustCompile(`(vm\d+) hv\d+ returned`)
	countedVMs   = regexp.MustCompile(`hosts, (\d+) VMs?`)
	questionedVM = regexp.MustCompile(`<p><b>(vm\d+)</b> from `)
)

func (m markup) readMain() markup { return m.cut(`<main id="main">`, "</main>") }

// listClaims returns the phrase of each fact that some words state. A problem that is marked as ended states none.
func listClaims(words string) map[fact]string {
	stated := map[fact]string{}

	for _, c := range claims {
		for _, at := range c.phrase.FindAllStringSubmatchIndex(words, -1) {
			if strings.HasPrefix(strings.TrimLeft(words[at[1]:], ") "), "(ended at") {
				continue
			}

			f := c.fact
			if f.subject == "" {
				f.subject = words[at[2]:at[3]]
			}

			stated[f] = words[at[0]:at[1]]
		}
	}

	return stated
}

// readPages judges each page by itself, and those of one moment against each other.
func (p *changePlayer) readPages(paths ...string) {
	p.observeFacts()
	words := map[string]string{}

	for _, path := range paths {
		page := p.tab.open(path)
		words[path] = page.readMain().readWords()

		p.result.Pages++
		if p.truth.isCurrent(copyingFact) {
			p.result.PagesInCopies++
		}

		p.checkClaims(path, words[path])
		p.checkLists(path, page, words[path])

		if path == "/" {
			front := readFrontPage(page)
			p.checkFrontPage(&front)
			p.checkHeadlineOfCopy(&front)
			p.noteQuestion(page)
		}
	}

	p.compareRulePages(words)
}

func (p *changePlayer) checkClaims(path, words string) {
	stated := listClaims(words)

	if host, isOfHost := strings.CutPrefix(path, "/hosts/"); isOfHost {
		for _, row := range returnedRow.FindAllStringSubmatch(words, -1) {
			stated[fact{placed, row[1] + " on " + host}] = row[0]
		}
	}

	for f, phrase := range stated {
		// A migration is announced some moments before the simulator begins its copy.
		isImminent := f.predicate == migrating && p.isAnyLeaving()

		if !p.truth.heldWithin(f, staleTime) && !isImminent {
			addFault(&p.result.StaleClaims, time.Now(), fmt.Sprintf("%s says %q", path, phrase), shortenText(words))
		}
	}
}

// isAnyLeaving reports whether the sources know of a migration that has just begun.
func (p *changePlayer) isAnyLeaving() bool {
	for _, m := range p.site.ListMigrations() {
		if m.Ended == nil && time.Since(m.Started) < staleTime {
			return true
		}
	}

	return false
}

// expectClaim is for the effect of an action: the pages that are about it must state it at once.
func (p *changePlayer) expectClaim(f fact) {
	paths := map[predicate][]string{
		paused:   {"/"},
		silenced: {"/problems"},
		reserved: {"/room"},
		cordoned: {"/", "/hosts/" + f.subject},
		drained:  {"/", "/hosts/" + f.subject},
	}

	for _, path := range paths[f.predicate] {
		words := p.tab.open(path).readMain().readWords()
		isUnderWay := f.predicate == drained && strings.Contains(words, f.subject+" sends ")

		if listClaims(words)[f] == "" && !isUnderWay {
			fault := fmt.Sprintf("%s does not say that %s %s", path, f.subject, f.predicate)
			addFault(&p.result.StaleClaims, time.Now(), fault, shortenText(words))
		}
	}
}

// checkLists finds a VM or a rule that a page has twice or not at all, as it easily does during a migration.
func (p *changePlayer) checkLists(path string, page markup, words string) {
	fail := func(faults *[]string, fault string) { addFault(faults, time.Now(), path+" "+fault, shortenText(words)) }

	counted := countedVMs.FindStringSubmatch(page.cut("<header>", "</header>").readWords())
	if counted == nil || counted[1] != strconv.Itoa(len(p.vms)) {
		fail(&p.result.WrongFigures, fmt.Sprintf("counts %q of %d VMs", counted, len(p.vms)))
	}

	if len(ruleRow.FindAllString(words, -1)) > 1 {
		fail(&p.result.Contradictions, "lists a rule twice")
	}

	if strings.Contains(words, "Health unknown") {
		fail(&p.result.Contradictions, "calls the health unknown, although all hosts answer")
	}

	if strings.Contains(words, "the next -") {
		fail(&p.result.WrongFigures, "has a forecast of the past")
	}

	for _, vm := range p.vms {
		if path == "/vms" && strings.Count(string(page), ">"+vm.Name+"</a>") != 1 {
			fail(&p.result.WrongFigures, "does not list "+vm.Name+" once")
		}
	}
}

// compareRulePages refutes a problem about a rule that holds on the page of the rules.
func (p *changePlayer) compareRulePages(words map[string]string) {
	row := ruleRow.FindStringSubmatch(words["/rules"])
	if row == nil || row[2] != "holds" {
		return
	}

	// Pages of one moment can be that much apart.
	breach := fact{breached, row[1]}
	if p.truth.heldWithin(breach, pageAge) {
		return
	}

	for path, text := range words {
		if listClaims(text)[breach] != "" {
			addFault(&p.result.Contradictions, time.Now(), path+" calls a rule broken that holds", shortenText(text))
		}
	}
}

// checkHeadlineOfCopy refutes a headline that names no resource above a chart whose forecast exceeds the limit.
func (p *changePlayer) checkHeadlineOfCopy(front *frontPage) {
	headline := front.verdict + " " + front.evidence

	for _, chart := range front.charts {
		isTold := strings.Contains(headline, resourceWords[front.charted]) || strings.Contains(headline, "overloaded")
		if chart.findPeak() > 1 && !isTold {
			addFault(&p.result.Contradictions, time.Now(), "the chart of "+chart.name+" exceeds its limit", headline)
		}
	}

	if strings.Contains(headline, "to relieve") && !slices.ContainsFunc(resourceWords[:], func(word string) bool {
		return strings.Contains(headline, word)
	}) {
		addFault(&p.result.Contradictions, time.Now(), "a relief has no resource", headline)
	}
}

// noteQuestion remembers the question behind a button, as a second tab of the browser would.
func (p *changePlayer) noteQuestion(front markup) {
	address := markup(buttonPattern.FindString(string(front))).readWords()
	if address != "" {
		p.questions[p.readQuestion(address)] = address
	}
}

// readQuestion returns the VM that a question is about.
func (p *changePlayer) readQuestion(address string) string {
	match := questionedVM.FindStringSubmatch(string(p.tab.open(address)))
	if match == nil {
		p.site.T.Fatalf("%s names no VM: %s", address, p.tab.open(address).readMain().readWords())
	}

	return match[1]
}

// reopenQuestions loads the earlier questions again. One whose subject has ended must not offer its button.
func (p *changePlayer) reopenQuestions() {
	for vm, address := range p.questions {
		page := p.tab.open(address)
		isOffered := strings.Contains(string(page), ">Approve</button>")

		if isOffered && !p.truth.heldWithin(fact{proposed, vm}, staleTime) {
			addFault(
				&p.result.StaleClaims,
				time.Now(),
				"the question about "+vm+" is open",
				page.readMain().readWords(),
			)
		}
	}
}

// allClears are verdicts that only hold for a whole answer.
var allClears = regexp.MustCompile(
	`^(All hosts have|No (problems|guest|incident|required)|N\+1 OK|There are no|The cluster.s plan has no)`,
)

const partialPagesPerSite = 4

// dropRequests opens some pages while one host fails each kind of request that the page needs, one kind at a time.
func (p *changePlayer) dropRequests() {
	host := p.site.Hosts[1+p.random.IntN(len(p.site.Hosts)-1)] // the pages come from the first one
	vm := p.site.Hosts[0].VMs[0].Name
	paths := []string{
		"/", "/problems", "/incidents", "/vms", "/plan", "/rules", "/history", "/migrations", "/room", "/report",
		"/hosts/hv1", "/hosts/" + host.Name, "/vms/" + vm, "/history/vms/" + vm, "/history/vms/" + vm + "/why?last=15m",
	}

	for _, i := range p.random.Perm(len(paths))[:partialPagesPerSite] {
		path := paths[i]
		whole, kinds := p.openWithout(host, "", path)

		for _, kind := range kinds {
			partial, sent := p.openWithout(host, kind, path)
			if slices.Contains(sent, kind) { // or else an agent has kept the answer
				p.checkPartialPage(path+" without "+string(kind), host, whole, partial)
			}
		}
	}
}

// openWithout uses a new server, which has kept no answer.
func (p *changePlayer) openWithout(
	host *sites.Host,
	kind sites.RequestKind,
	path string,
) (markup, []sites.RequestKind) {
	var page markup

	server, _, err := ui.New(
		ui.Options{Client: p.site.Hosts[0].NewOperatorClient(), Logger: slog.Default(), IsShared: true},
	)
	if err != nil {
		p.site.T.Fatal(err)
	}

	sent := host.DropRequests(kind, func() {
		reply := httptest.NewRecorder()
		server.Handler().ServeHTTP(reply, httptest.NewRequest(http.MethodGet, path, nil))
		page = markup(reply.Body.String())
	})

	return page.readMain(), sent
}

func (p *changePlayer) checkPartialPage(name string, host *sites.Host, whole, partial markup) {
	p.result.PartialPages++

	words, verdict := partial.readWords(), partial.readElement("<h1", "</h1>")
	gapPhrase := regexp.MustCompile(`(?i)` + sites.ErrDropped.Error() + `|lacks the history of 1 host|` +
		host.Name + ` (?:is unreachable|are not listed|did not answer)`)

	// Only the frame and the forms of these pages need the overview.
	path, kind, _ := strings.Cut(name, " without ")
	if kind == "read /overview" && slices.Contains([]string{"/problems", "/rules", "/room", "/incidents"}, path) {
		return
	}

	if !gapPhrase.MatchString(words) && words != whole.readWords() {
		addFault(&p.result.HiddenGaps, time.Now(), name+" names no gap", findDifference(whole.readWords(), words))
	}

	isQualified := strings.Contains(verdict, "answer") || strings.Contains(verdict, "known")
	if allClears.MatchString(verdict) && !isQualified && dependsOn(path, kind) {
		addFault(&p.result.HiddenGaps, time.Now(), name+" gives an all-clear", verdict)
	}
}

// dependsOn reports whether the verdict of a page rests on a kind of request.
func dependsOn(path, kind string) bool {
	if path == "/" {
		return kind == "read /overview"
	}

	return kind != "storage" && kind != "failure-incidents" // other hosts keep the failures too
}

// findDifference returns both texts from shortly before they differ.
func findDifference(whole, partial string) string {
	const context = 60

	same := 0
	for same < min(len(whole), len(partial)) && whole[same] == partial[same] {
		same++
	}

	same = max(0, same-context)

	return fmt.Sprintf("%.200q instead of %.200q", partial[same:], whole[same:])
}

func shortenText(words string) string {
	const longest = 600

	return words[:min(len(words), longest)]
}
