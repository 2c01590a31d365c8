package api

import (
	"strings"
	"testing"
)

func TestTagsAndNotesAreRecognised(t *testing.T) {
	for text, want := range map[string]bool{
		"Managed by Terraform.": true, "ubuntu;terraform": true, "made-by-OpenTofu": true,
		"tofu": true, "Managed by Tofu.": true, "tofu-managed": true, "ask christofuchs": false,
		"": false, "host key accepted by TOFU": false, "ansible": false,
	} {
		if got := NamesTerraform("web", text); got != want {
			t.Errorf("IsNamedIn(%q) = %t", text, got)
		}
	}
}

func TestAdviceNamesFewGuestsOfAllHosts(t *testing.T) {
	many := NewTerraformNotice(strings.Fields("h g f e d c b"))
	if len(many.Guests) != maxNames {
		t.Errorf("a host sends %q", many.Guests)
	}

	got := AdviseOnTerraform(many, nil, NewTerraformNotice([]string{"a"}), NewTerraformNotice(nil))
	if !strings.Contains(got, ": a, b, c, d, e and 3 more. ") {
		t.Errorf("the advice is %q", got)
	}
}

func TestNoticeWithoutGuestsGivesNoAdvice(t *testing.T) {
	for _, notices := range [][]*TerraformNotice{{{}, {}}, {nil}, {}} {
		if got := AdviseOnTerraform(notices...); got != "" {
			t.Errorf("%v gets %q", notices, got)
		}
	}
}
