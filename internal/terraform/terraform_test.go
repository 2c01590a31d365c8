package terraform

import (
	"strings"
	"testing"

	"headroom/agent/api"
)

func TestTagsAndNotesAreRecognised(t *testing.T) {
	for text, want := range map[string]bool{
		"Managed by Terraform.": true, "ubuntu;terraform": true, "made-by-OpenTofu": true,
		"": false, "host key accepted by TOFU": false, "ansible": false,
	} {
		if got := IsNamedIn("web", text); got != want {
			t.Errorf("IsNamedIn(%q) = %t", text, got)
		}
	}
}

func TestAdviceNamesFewGuestsOfAllHosts(t *testing.T) {
	many := NewNotice(strings.Fields("h g f e d c b"))
	if len(many.Guests) != maxNames {
		t.Errorf("a host sends %q", many.Guests)
	}

	got := Advise(many, nil, NewNotice([]string{"a"}), NewNotice(nil))
	if !strings.Contains(got, " of a, b, c, d, e and 3 more. ") {
		t.Errorf("the advice is %q", got)
	}
}

func TestHintEndsOnceAHostHasMigrated(t *testing.T) {
	unused := NewNotice(nil)
	if got := Advise(unused, unused); got != Hint {
		t.Errorf("a new cluster gets %q", got)
	}

	for _, notices := range [][]*api.TerraformNotice{{unused, nil}, {nil}, {}} {
		if got := Advise(notices...); got != "" {
			t.Errorf("%v gets %q", notices, got)
		}
	}
}
