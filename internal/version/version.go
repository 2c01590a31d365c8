// Package version has the versions of hypervisors and managers, as far as safety checks and notes depend on them.
// [Parse] reads one from a text, and [Number.IsBefore] compares two.
package version

import (
	"fmt"
	"slices"
)

// Number is a major and a minor version. The zero value means unknown, and is older than all others.
type Number [2]int

// Parse reads the beginning of a text such as "11.3.0".
func Parse(text string) Number {
	var n Number
	if _, err := fmt.Sscanf(text, "%d.%d", &n[0], &n[1]); err != nil {
		return Number{}
	}

	return n
}

func (n Number) String() string { return fmt.Sprintf("%d.%d", n[0], n[1]) }

// IsBefore reports whether n is the older version.
func (n Number) IsBefore(other Number) bool { return slices.Compare(n[:], other[:]) < 0 }
