package rolling

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"headroom/agent/api"
)

// DefaultRebootWait is how long a host is given to begin a reboot that its agent does not see coming.
const DefaultRebootWait = 2 * time.Minute

// awaitReboot returns once the host has rebooted after its update, or is known not to.
func (c *Conductor) awaitReboot(ctx context.Context, h *HostRecord) error {
	began := time.Now()
	return c.await(ctx, h.Name, NotRecovered, func(ctx context.Context) error {
		status, err := c.clientOf(h.Name).Status(ctx)
		if err != nil {
			return fmt.Errorf("its agent does not answer: %w", err)
		}
		if err := checkNoRebootPending(&status); err != nil {
			return err
		}
		isRebooted := hasRebooted(h, &status, time.Since(h.UpdatedAt), time.Since(began))
		switch wait := c.chooseRebootWait(h); {
		case isRebooted:
			c.report(h.Name, "rebooted")
		case h.Reboot == RebootOrdered:
			return errors.New("its reboot has not begun; if it was cancelled, reboot the host by hand")
		case time.Since(began) < wait && h.Reboot == "":
			return progressError{fmt.Errorf("it has %s to begin a reboot", wait)}
		default:
			c.report(h.Name, "not rebooted")
		}
		return nil
	})
}

func checkNoRebootPending(status *api.Status) error {
	if status.Reboot != nil && status.Reboot.Pending != "" {
		return fmt.Errorf("a reboot of %s is pending: %s", status.HostName, status.Reboot.Pending)
	}
	return nil
}

func (c *Conductor) chooseRebootWait(h *HostRecord) time.Duration {
	if !c.Reboots || h.ExpectsNoReboot {
		return 0
	}
	return cmp.Or(c.RebootWait, DefaultRebootWait)
}

// hasRebooted judges by the best evidence. An upgrade restarts the agent before the reboot, so that alone proves nothing.
func hasRebooted(h *HostRecord, now *api.Status, sinceStart, sinceEnd time.Duration) bool {
	switch {
	case h.BootID != "" && now.BootID != "":
		return h.BootID != now.BootID
	case now.HostUptimeS > 0:
		return now.HostUptimeS < sinceStart.Seconds()
	}
	return now.UptimeS < sinceStart.Seconds() && sinceEnd >= DefaultRebootWait
}
