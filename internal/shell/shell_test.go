package shell

import (
	"os/exec"
	"strings"
	"testing"
)

func TestShellReadsTheWordsBack(t *testing.T) {
	words := []string{"web1", "root@hv1:22", "Windows 11 (test)", "bob's", "", "$HOME", "`true`", "a;b", "*", "~", "#1", "a\\b", "ü", "a\nb", "{a,b}"}
	printed, err := exec.CommandContext(t.Context(), "sh", "-c", "printf '%s|' "+Join(words...)).Output()
	if want := strings.Join(words, "|") + "|"; err != nil || string(printed) != want {
		t.Errorf("the shell read %q (%v), want %q", printed, err, want)
	}
}

func TestPlainWordsHaveNoQuotes(t *testing.T) {
	if got, want := Join("web-1.a_b", "root@hv1", "local:vm-1", "/a/b", "a b"), "web-1.a_b root@hv1 local:vm-1 /a/b 'a b'"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestGuestIsNeverAnOption(t *testing.T) {
	for name, want := range map[string]string{"web-1": "web-1", "a -b": "'a -b'", "--all": "0a1b"} {
		if got := QuoteGuest(name, "0a1b"); got != want {
			t.Errorf("%s: %s, want %s", name, got, want)
		}
	}
}

func TestOperandsCannotPassForOptions(t *testing.T) {
	for got, want := range map[string]string{
		FormatCommand("headroom status", ""):                         "headroom status",
		FormatCommand("headroom migrate", "--wait", "my vm", "hv2"):  "headroom migrate 'my vm' hv2 --wait",
		FormatCommand("headroom migrate", "--wait", "--all", "hv2"):  "headroom migrate --wait -- --all hv2",
		FormatCommand("virsh snapshot-delete", "", "web", "--first"): "virsh snapshot-delete -- web --first",
	} {
		if got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}
