package managers

import (
	"errors"
	"os/exec"
	"strings"
	"testing"
)

// expectVerdict checks that err has a text. With an empty text, there must be no error.
func expectVerdict(t *testing.T, err error, want string) {
	t.Helper()

	if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
		t.Errorf("got %v, want %q", err, want)
	}
}

func TestMovesOnIncusCanFail(t *testing.T) {
	agent, incusd := agentFaults[0], incusdFaults[2]

	for _, c := range []struct {
		move move
		want string
	}{
		{move{outcome: "moved", requests: 1}, ""},
		{move{fault: agent, isFaultInTime: true, outcome: "moved"}, ""},
		{move{fault: incusd, isFaultInTime: true, outcome: "aborted", leftover: &leftover{hasAlarm: true}}, ""},

		{move{outcome: "moved", isLost: true}, "the guest is lost"},
		{move{outcome: "moved", isCold: true}, "restarted"},
		{move{outcome: "moved", requests: 2}, "more than once"},
		{move{outcome: "moved", hasLeakedLease: true}, "a lease"},
		{move{outcome: "moved", leftover: &leftover{hasAlarm: true}}, "a QEMU is left"},
		{move{outcome: "aborted"}, "the outcome is aborted"},
		{move{fault: agent, isFaultInTime: true, outcome: "aborted"}, "the outcome is aborted"},
		{move{fault: agent, outcome: "moved"}, "only after the migration"},
		{move{fault: incusd, isFaultInTime: true, leftover: &leftover{isCleared: true}}, "no alarm"},
		{move{fault: incusd, isFaultInTime: true, leftover: &leftover{isGuestHarmed: true}}, "stopped the guest"},
	} {
		expectVerdict(t, c.move.judgeMove(), c.want)
	}
}

func TestAdviceCanFail(t *testing.T) {
	const output = "advice: run incus move x\n"

	c := adviceCase{commands: []string{"incus move x"}}
	errScript := errors.New("exit status 1")

	for want, effect := range map[string]adviceEffect{
		"":                 {output: output, isRunning: true, isOtherPaused: true},
		"off or gone":      {output: output, isOtherPaused: true},
		"no longer paused": {output: output, isRunning: true},
		"no advice had":    {isRunning: true, isOtherPaused: true},
		"exit status 1":    {output: output, errScript: errScript, isRunning: true, isOtherPaused: true},
	} {
		expectVerdict(t, c.judgeEffect(effect), want)
	}
}

func TestGuideHasCommandsForALeftover(t *testing.T) {
	const want = "kill $(cat /run/incus/web/qemu.pid)\nsystemctl restart incus\n"

	script, err := readClearing("web")
	if err != nil || script != want {
		t.Errorf("%q, %v", script, err)
	}
}

func TestScriptsOfTheAdviceParse(t *testing.T) {
	for _, c := range adviceCases {
		script := scriptHead + adviceHead + c.prepare + "\n" + c.script

		output, err := exec.Command("bash", "-n", "-c", script).CombinedOutput()
		if err != nil {
			t.Errorf("%s: %v: %s", c.name, err, output)
		}
	}
}
