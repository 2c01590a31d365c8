package allhosts

import (
	"errors"
	"fmt"
)

// ErrAsleep is wrapped by NewAsleepError.
var ErrAsleep = errors.New("is asleep")

// NewAsleepError says how to wake a host.
func NewAsleepError(host string) error {
	return fmt.Errorf("%s %w; `headroom power wake %s` wakes it", host, ErrAsleep, host)
}
