package proxmox

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
)

// This file decodes the replies on which safety checks rest. In them, what cannot be read must not become "none" or 0.

// getList is getFromAPI for a list. It returns an error for a reply without one, which would pass for an empty list.
func getList[Entry any](ctx context.Context, m *Manager, path string) ([]Entry, error) {
	entries, err := getFromAPI[[]Entry](ctx, m, path)
	if err == nil && entries == nil {
		return nil, fmt.Errorf("the answer of Proxmox VE to %s is not understood: it has no list", path)
	}
	return entries, err
}

// strictNumber is a count or a switch. Unlike a number, it fails on a value that Perl would not write for one.
type strictNumber float64

func (n *strictNumber) UnmarshalJSON(text []byte) error {
	switch digits := strings.Trim(string(text), `"`); digits {
	case "true":
		*n = 1
	case "false", "null", "":
		*n = 0
	default:
		value, err := strconv.ParseInt(digits, 10, 64)
		if err != nil {
			return fmt.Errorf("%.40s is not an integer", text)
		}
		*n = strictNumber(value)
	}
	return nil
}

// UnmarshalJSON also notes a reason that a later release may add.
func (n *nodeProblems) UnmarshalJSON(text []byte) error {
	type knownProblems nodeProblems
	var all map[string]word
	if err := cmp.Or(json.Unmarshal(text, (*knownProblems)(n)), json.Unmarshal(text, &all)); err != nil {
		return err
	}

	for _, key := range slices.Sorted(maps.Keys(all)) {
		isKnown := slices.Contains([]string{"blocking-ha-resources", "guest-identity-unsupported", "unavailable-resources", "unavailable_storages"}, key)
		isEmpty := slices.Contains([]word{"", "0", "false", "[]", "{}"}, all[key])
		if !isKnown && !isEmpty {
			n.unknown = key
		}
	}
	return nil
}
