//go:build !race

package mesh

import (
	"testing"
	"time"
)

// This takes a minute of real time, and far longer with the race detector. TestDigestBudget does the
// same with 30 hosts.
//
//ci:unraced
func TestDigestBudgetOf200Hosts(t *testing.T) {
	checkDigestBudget(t, 200, 2*time.Minute)
}
