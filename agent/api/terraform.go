package api

import (
	"fmt"
	"slices"
	"strings"
	"unicode"
)

// Guide is the installed page that says how to prepare a guest.
const Guide = "/usr/share/doc/headroom/guide/terraform.md"

// TerraformHint is the advice of an installation, and of a switch to mode auto. It is for the guests that show no sign, which headroom cannot hold.
const TerraformHint = "If Terraform or Ansible manages guests, read " + Guide + ": their next run can recreate a migrated guest."

// UnmarkedRemedy says how to make the statement that a new cluster of libvirt or Incus needs before its first migration.
const UnmarkedRemedy = "prepare any such guests as " + Guide + " says, then run `headroom accept --unmarked` on each host"

// Consent is the word with which an owner lets a guest migrate. It has no dot after "headroom", because it is no rule.
const Consent = "headroom-may-migrate"

// maxNames is how many guests a notice and a sentence name.
const maxNames = 5

// NamesTerraform reports whether a guest's tags or notes mention Terraform or OpenTofu.
// "Tofu" counts only as a word, and not in capitals, which stand for "trust on first use".
func NamesTerraform(texts ...string) bool {
	return slices.ContainsFunc(texts, func(text string) bool {
		lower := strings.ToLower(text)
		words := strings.FieldsFunc(text, func(c rune) bool { return !unicode.IsLetter(c) })

		hasShortName := slices.Contains(words, "tofu") || slices.Contains(words, "Tofu")
		return hasShortName || strings.Contains(lower, "terraform") || strings.Contains(lower, "opentofu")
	})
}

// NewTerraformNotice names the first few of the guests that are held, and counts all.
func NewTerraformNotice(guests []string) *TerraformNotice {
	sorted := slices.Sorted(slices.Values(guests))
	return &TerraformNotice{Guests: sorted[:min(len(sorted), maxNames)], Count: len(sorted), AreHeld: true}
}

// AdviseOnTerraform returns one line about the guests in the notices of some hosts, or "" if they name none.
func AdviseOnTerraform(notices ...*TerraformNotice) string {
	var guests []string
	count := 0
	for _, notice := range notices {
		if notice != nil && notice.Count > 0 {
			guests = append(guests, notice.Guests...)
			count += notice.Count
		}
	}

	if len(guests) == 0 {
		return ""
	}

	return "Held for Terraform, which can recreate a migrated guest: " + listGuests(guests, count) + ". To consent, read " + Guide + "."
}

func listGuests(guests []string, count int) string {
	named := NewTerraformNotice(guests).Guests
	list := strings.Join(named, ", ")
	if count > len(named) {
		return fmt.Sprintf("%s and %d more", list, count-len(named))
	}
	return list
}
