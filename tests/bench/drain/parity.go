package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"headroom/tests/bench/report"
	"headroom/tests/bench/runner"
	"headroom/tests/cluster"
	"headroom/tests/lab"
	"headroom/tests/parity"
)

const parityPart = "parity"

// parityBatch is how many VMs share one start of the agents.
const parityBatch = 12

// parityResult is the outcome of a case with one version of libvirt.
type parityResult struct {
	Libvirt string
	Outcome parity.Outcome
}

type parityResults struct{ runner.Cases[parityResult] }

func formatParityKey(name, libvirt string) string { return name + " on libvirt " + libvirt }

func listParityNames() (names []string) {
	for _, c := range parity.ListCases() {
		names = append(names, c.Name)
	}
	return names
}

// measureParity has its own page beside doc, and its own file beside that of -out. Its figures are those of the lab's libvirt.
func (b *benchmark) measureParity(ctx context.Context, doc string, f *figures) (err error) {
	if !slices.ContainsFunc(listParityNames(), b.results.Match.MatchString) {
		return nil
	}

	page := report.NewPage("Parity with virsh migrate", paritySummary, "make bench-drain ARGS='-only parity'")
	results := &parityResults{}
	results.Limit = b.results.TimeLeft()
	if b.results.File != os.DevNull {
		results.File = b.results.File + ".parity"
	}
	if err := results.Load(page); err != nil {
		return err
	}

	s := &site{}
	defer func() { err = errors.Join(err, s.stop(b.logDir)) }()
	libvirt, err := s.startForParity(ctx, b.program)
	if err != nil {
		return err
	}
	err = errors.Join(b.playParity(ctx, s.cluster, libvirt, results), results.EndRun())

	f.Figures = results.sumUp(libvirt)
	f.GuestsHarmed += f.Harmed
	if err == nil && doc != "" && results.isComplete() {
		results.fillPage(page)
		err = page.WriteFile(filepath.Join(filepath.Dir(doc), "parity.md"))
	}
	if f.Harmed+f.DeadEnds+f.BrokenPreviews > 0 {
		err = errors.Join(err, errors.New("there are harmed guests, dead ends or broken previews"))
	}
	return err
}

// startForParity builds two hosts that lack libvirt's hook, as new installations do. It returns their version of libvirt.
func (s *site) startForParity(ctx context.Context, program string) (libvirt string, err error) {
	s.lab, err = lab.Up(ctx, lab.Options{Name: fmt.Sprint("parity", os.Getpid()), Hosts: 2, Quota: 1.9, Rate: 1})
	if err != nil {
		return "", fmt.Errorf("start the lab: %w", err)
	}
	s.cluster, err = cluster.New(ctx, s.lab, program)
	if err != nil {
		return "", err
	}

	for _, h := range s.lab.Hosts() {
		if _, err := h.Exec(ctx, "find", "/etc/libvirt/hooks", "-type", "f", "-delete"); err != nil {
			return "", err
		}
	}

	libvirt, err = s.lab.Host(0).Virsh(ctx, "--version")
	return strings.TrimSpace(libvirt), err
}

func (b *benchmark) playParity(ctx context.Context, c *cluster.Cluster, libvirt string, results *parityResults) error {
	hosts, err := parity.NewSite(ctx, c)
	if err != nil {
		return err
	}
	due := slices.DeleteFunc(parity.ListCases(), func(c parity.Case) bool {
		return !b.results.Match.MatchString(c.Name) || !results.IsOpen(formatParityKey(c.Name, libvirt))
	})

	var errs []error
	for batch := range slices.Chunk(due, parityBatch) {
		if ctx.Err() != nil || results.TimeLeft() <= 0 {
			break
		}

		outcomes, err := hosts.Play(ctx, batch)
		errs = append(errs, err)
		for name, outcome := range outcomes {
			errs = append(errs, results.Add(formatParityKey(name, libvirt), parityResult{libvirt, outcome}))
		}
	}
	return errors.Join(errs...)
}

func (r *parityResults) sumUp(libvirt string) *parity.Figures {
	f := &parity.Figures{}
	for _, result := range r.ByName() {
		if result.Libvirt == libvirt {
			f.Add(result.Outcome)
		}
	}
	return f
}

// listVersions returns the versions of libvirt that have results, the one with the most first.
func (r *parityResults) listVersions() (versions []string) {
	for _, result := range r.ByName() {
		versions = append(versions, result.Libvirt)
	}
	slices.Sort(versions)
	versions = slices.Compact(versions)
	slices.SortStableFunc(versions, func(a, b string) int { return r.sumUp(b).Cases - r.sumUp(a).Cases })
	return versions
}

// isComplete reports whether all cases were played with some version.
func (r *parityResults) isComplete() bool {
	return slices.ContainsFunc(r.listVersions(), func(libvirt string) bool { return r.sumUp(libvirt).Cases >= len(parity.ListCases()) })
}
