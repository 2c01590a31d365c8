// Package report writes the pages of results, such as those in tests/bench/results. A benchmark makes a
// [Page], adds a section for each table, and writes the file. The page begins
// with what a reader needs to judge the figures: date, version, commit, command, machine
// and kernel. Nothing in such a page is written by hand.
//
// The package is for the commands below tests/bench. It must not import any other
// package of headroom.
package report

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// Page is one generated page.
type Page struct {
	title, summary, command string
	started                 time.Time
	commits                 []string // the last one is that of this run
	isInParts               bool
	sections                strings.Builder
}

// NewPage starts a page. The summary says in one or two sentences what is measured,
// and command is what a reader types to measure it again. Call NewPage before
// measuring: the page tells how long the benchmark took.
func NewPage(title, summary, command string) *Page {
	return &Page{title: title, summary: summary, command: command, started: time.Now(), commits: []string{currentCommit()}}
}

// AddEarlierRuns counts the time of earlier runs, whose results the page has too.
func (p *Page) AddEarlierRuns(took time.Duration) {
	p.started, p.isInParts = p.started.Add(-took), took > 0
}

// Commit returns the commit at which this run began.
func (p *Page) Commit() string { return p.commits[len(p.commits)-1] }

// AddEarlierCommit names the commit of an earlier run, whose results the page has too.
func (p *Page) AddEarlierCommit(commit string) {
	if !slices.Contains(p.commits, commit) {
		p.commits = slices.Insert(p.commits, len(p.commits)-1, commit)
	}
}

// AddSection adds a heading, one plain sentence that says how to read the table,
// and the table in Markdown.
func (p *Page) AddSection(title, howToRead, table string) {
	fmt.Fprintf(&p.sections, "\n## %s\n\n%s\n\n%s\n", title, howToRead, strings.TrimSpace(table))
}

// ShowSection prints a section, too, for who runs the benchmark.
func (p *Page) ShowSection(title, howToRead, table string) {
	fmt.Printf("%s: %s\n\n%s\n", title, howToRead, table)
	p.AddSection(title, howToRead, table)
}

// WriteFile writes the page, and creates its directory if there is none.
func (p *Page) WriteFile(file string) error {
	err := os.MkdirAll(filepath.Dir(file), 0o755)
	if err == nil {
		err = os.WriteFile(file, []byte(p.text(time.Now())), 0o644)
	}
	if err != nil {
		return fmt.Errorf("write the benchmark's page: %w", err)
	}
	return nil
}

func (p *Page) text(now time.Time) string {
	var b strings.Builder
	fmt.Fprintf(&b, "<!-- Written by `%s`. Do not edit. -->\n\n# %s\n\n%s\n\n", p.command, p.title, p.summary)
	fmt.Fprintf(&b, "| | |\n| --- | --- |\n| Date | %s |\n| Version | %s |\n| Commit | %s |\n| Command | `%s` |\n",
		now.UTC().Format(time.DateOnly), describeVersions(p.commits), strings.Join(p.commits, "; "), p.command)
	if took := now.Sub(p.started).Round(time.Second); took > 0 { // else the results are from earlier runs
		duration := took.String()
		if p.isInParts {
			duration += ", in parts"
		}
		fmt.Fprintf(&b, "| Duration | %s |\n", duration)
	}
	fmt.Fprintf(&b, "| Machine | %s |\n| Kernel | %s |\n| Go | %s |\n", describeMachine(), kernelRelease(), runtime.Version())
	return b.String() + p.sections.String()
}

// currentCommit is the commit of the working directory.
func currentCommit() string {
	commit, err := exec.Command("git", "rev-parse", "--short", "HEAD").Output()
	if err != nil {
		return "unknown"
	}
	text := strings.TrimSpace(string(commit))
	if changes, err := exec.Command("git", "status", "--porcelain", "--", "*.go", "*.c", "*.h", "go.mod").Output(); err != nil || len(changes) > 0 {
		text += ", with changes that are not committed"
	}
	return text
}

// describeVersions names each version of the commits once.
func describeVersions(commits []string) string {
	var versions []string
	for _, commit := range commits {
		version := readVersion(commit)
		if !slices.Contains(versions, version) {
			versions = append(versions, version)
		}
	}
	return strings.Join(versions, "; ")
}

// readVersion takes a result of currentCommit.
func readVersion(commit string) string {
	hash, _, _ := strings.Cut(commit, ",")
	version, err := exec.Command("git", "show", "--end-of-options", hash+":cmd/headroom/VERSION").Output()
	if err != nil {
		return "unknown"
	}
	return strings.TrimSpace(string(version))
}

func describeMachine() string {
	cpuinfo, _ := os.ReadFile("/proc/cpuinfo") // without it the model is unknown
	text := fmt.Sprintf("%s, %d CPUs", cpuModel(string(cpuinfo)), runtime.NumCPU())
	var info unix.Sysinfo_t
	if unix.Sysinfo(&info) == nil {
		text += fmt.Sprintf(", %.0f GiB of memory", float64(info.Totalram)*float64(info.Unit)/(1<<30))
	}
	if strings.Contains(string(cpuinfo), " hypervisor") {
		text += ", itself a virtual machine"
	}
	return text
}

func cpuModel(cpuinfo string) string {
	for line := range strings.Lines(cpuinfo) {
		if name, value, found := strings.Cut(line, ":"); found && strings.TrimSpace(name) == "model name" {
			return strings.TrimSpace(value)
		}
	}
	return "unknown " + runtime.GOARCH + " processor"
}

func kernelRelease() string {
	var name unix.Utsname
	if unix.Uname(&name) != nil {
		return "unknown"
	}
	return "Linux " + unix.ByteSliceToString(name.Release[:])
}
