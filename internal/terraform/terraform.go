// Package terraform recognises guests that Terraform or OpenTofu may manage, and words the advice about them.
// Their providers can destroy or duplicate a guest that has migrated, unless the site has prepared for that.
package terraform

import (
	"fmt"
	"slices"
	"strings"

	"headroom/agent/api"
)

const guide = "/usr/share/doc/headroom/guide/terraform.md"

// Hint is the advice for a site in which no guest names Terraform.
const Hint = "If Terraform or Ansible manages guests, read " + guide + ": their next run can recreate a migrated guest."

// maxNames is how many guests a notice and a sentence name.
const maxNames = 5

// IsNamedIn reports whether a guest's tags or notes mention Terraform or OpenTofu.
func IsNamedIn(texts ...string) bool {
	return slices.ContainsFunc(texts, func(text string) bool {
		lower := strings.ToLower(text)
		return strings.Contains(lower, "terraform") || strings.Contains(lower, "opentofu")
	})
}

// NewNotice names the first few guests, and counts all.
func NewNotice(guests []string) *api.TerraformNotice {
	sorted := slices.Sorted(slices.Values(guests))
	return &api.TerraformNotice{Guests: sorted[:min(len(sorted), maxNames)], Count: len(sorted)}
}

// Advise returns one line for the notices of some hosts, or "". Unless a guest is named, each host must have sent a notice.
func Advise(notices ...*api.TerraformNotice) string {
	var guests []string
	count := 0
	for _, notice := range notices {
		if notice != nil {
			guests = append(guests, notice.Guests...)
			count += notice.Count
		}
	}

	switch {
	case len(guests) > 0:
		return "Terraform or OpenTofu is named in the tags or notes of " + listGuests(guests, count) +
			". Its next apply can recreate a migrated guest: read " + guide + "."
	case len(notices) == 0 || slices.Contains(notices, nil):
		return ""
	}
	return Hint
}

func listGuests(guests []string, count int) string {
	named := NewNotice(guests).Guests
	list := strings.Join(named, ", ")
	if count > len(named) {
		return fmt.Sprintf("%s and %d more", list, count-len(named))
	}
	return list
}
