package managers

import (
	"errors"
	"fmt"
	"slices"
	"testing"

	"headroom/tests/proxmox"
	"headroom/tests/proxmox/judge"
)

// failureLog keeps the failures of a check, instead of failing the test.
type failureLog struct {
	testing.TB
	err error
}

func (l *failureLog) Errorf(format string, args ...any) {
	l.err = errors.Join(l.err, fmt.Errorf(format, args...))
}

func judgeRates[Result any](t *testing.T, check func(testing.TB, []Result), results ...Result) error {
	log := &failureLog{TB: t}
	check(log, results)

	return log.err
}

func TestReliefFailsBelowItsLimit(t *testing.T) {
	nine := slices.Repeat([]proxmox.BalancerResult{{HasOverload: true, IsRelieved: true}}, 9)
	left := proxmox.BalancerResult{HasOverload: true}

	expectVerdict(t, judgeRates(t, checkRelief, append(nine, left)...), "")
	expectVerdict(t, judgeRates(t, checkRelief, append(nine, left, left)...), "(9 of 11)")
	expectVerdict(t, judgeRates(t, checkRelief, proxmox.BalancerResult{}), "(0 of 0)")
}

func TestFailoverVerdictsFailAboveTheirLimits(t *testing.T) {
	for want, failures := range map[string]map[judge.RecoveryVerdict]judge.Recoveries{
		"":                 {judge.PlainlyOK: {All: 100, Harmful: 3}, judge.Warned: {All: 20, Harmful: 19}},
		"wrong_ok_percent": {judge.PlainlyOK: {All: 100, Harmful: 4}, judge.Warned: {All: 20, Harmful: 20}},
		"(6 of 100)":       {judge.PlainlyOK: {All: 1}, judge.Warned: {All: 94, Harmful: 94}, judge.Unknown: {All: 6}},
	} {
		expectVerdict(t, judgeRates(t, checkFailoverVerdicts, proxmox.TightResult{Failures: failures}), want)
	}
}

func TestRecoveriesFailBeyondTheirLimits(t *testing.T) {
	for want, result := range map[string]proxmox.FailureResult{
		"":                    {Restorable: 100, Restored: 95, Fates: 100, WrongFates: make([]string, 3)},
		"restored_percent":    {Restorable: 100, Restored: 94, Fates: 100},
		"wrong_fates_percent": {Restorable: 100, Restored: 100, Fates: 100, WrongFates: make([]string, 4)},
	} {
		expectVerdict(t, judgeRates(t, checkRecoveries, result), want)
	}
}
