package power

import "headroom/agent/internal/power/machine"

// The service finds this method by type assertion.
var _ rebootFinder = (*machine.Machine)(nil)
