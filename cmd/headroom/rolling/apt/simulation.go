package apt

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// ErrRefused is wrapped by the error for an upgrade that needs an operator.
var ErrRefused = errors.New("upgrade this host by hand, or correct its apt sources")

var (
	// simulatedStep matches "Inst libc6:amd64 [2.36-9] (2.41-12 Debian:13.0/stable [amd64])" and "Remv vim [2:9.0]".
	simulatedStep = regexp.MustCompile(`(?m)^(Inst|Conf|Remv|Purg) ([^\s:]+)\S*(?: \[(\S+)\])?(?: \((\S+))?`)
	majorVersion  = regexp.MustCompile(`^(?:\d+:)?(\d+)`)
	minorVersion  = regexp.MustCompile(`^(?:\d+:)?(\d+(?:\.\d+)?)`)
)

// Simulation is what dist-upgrade would do.
type Simulation struct {
	// Upgrades counts the packages that would change, apart from those to be held.
	Upgrades int
	// Notes name each platform that would be newer than the tested versions.
	Notes []string
}

// SimulateUpgrade fails with ErrRefused for a major upgrade.
func (h Host) SimulateUpgrade(ctx context.Context) (Simulation, error) {
	out, err := h.ReadOutput(ctx, Simulate)
	if err != nil {
		return Simulation{}, fmt.Errorf("`%s`: %w", Simulate, err)
	}

	return readSimulation(out)
}

func readSimulation(out string) (Simulation, error) {
	if !strings.Contains(out, " newly installed, ") {
		return Simulation{}, fmt.Errorf("the output of `%s` is not understood", Simulate)
	}

	// A package that an earlier upgrade has left unfinished has only the step Conf.
	changed := map[string]bool{}

	var notes []string

	for _, step := range simulatedStep.FindAllStringSubmatch(out, -1) {
		action, name, from, to := step[1], step[2], step[3], step[4]

		switch {
		case (action == "Remv" || action == "Purg") && essentialPackage.MatchString(name):
			return Simulation{}, fmt.Errorf("dist-upgrade would remove %s: %w", name, ErrRefused)
		case action == "Inst" && changesRelease(name, from, to):
			return Simulation{}, fmt.Errorf(
				"%s would go from %.40q to %.40q, a major upgrade: %w",
				name,
				from,
				to,
				ErrRefused,
			)
		case !strings.HasPrefix(name, heldPrefix):
			changed[name] = true
		}

		note := noteUntested(name, to)
		if note != "" && !slices.Contains(notes, note) {
			notes = append(notes, note)
		}
	}

	return Simulation{Upgrades: len(changed), Notes: notes}, nil
}

// noteUntested takes a package's version, such as "1:11.2.0+ds-1".
func noteUntested(name, version string) string {
	platform, isPlatform := platformPackages[name]
	upstream := minorVersion.FindStringSubmatch(version)

	if !isPlatform || upstream == nil {
		return ""
	}

	return platform.NoteIfNewer(upstream[1])
}

func changesRelease(name, from, to string) bool {
	pattern := releasePatterns[name]
	if pattern == nil || from == "" {
		return false
	}

	before, after := pattern.FindStringSubmatch(from), pattern.FindStringSubmatch(to)

	return before == nil || after == nil || before[1] != after[1]
}
