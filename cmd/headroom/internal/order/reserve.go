package order

import (
	"cmp"
	"context"
	"fmt"
	"strconv"
	"time"

	"headroom/agent/api"
)

// Room is a reservation as an operator has typed it.
type Room struct {
	Name, Cores, GiB, Hours string
	From                    string // local time, as a browser sends it; empty: now
}

const (
	browserTime = "2006-01-02T15:04"
	// maxAmount keeps the figures of a Room from overflowing. The agent has the true limits.
	maxAmount = 1e6
)

func reserveRoom(ctx context.Context, c *api.Client, a Arguments) (string, error) {
	r := api.ReserveRequest{Name: a.Room.Name, VM: a.What, Reason: a.Reason}
	var gib, hours float64
	for _, field := range []struct {
		name, text string
		to         *float64
	}{{"cores", a.Room.Cores, &r.Cores}, {"memory", a.Room.GiB, &gib}, {"hours", a.Room.Hours, &hours}} {
		v, err := strconv.ParseFloat(cmp.Or(field.text, "0"), 64)
		if err != nil || !(v >= 0 && v <= maxAmount) {
			return "", fmt.Errorf("%w: give the %s as a number from 0 to %.0f", api.ErrInvalid, field.name, maxAmount)
		}
		*field.to = v
	}
	from := time.Now()
	if a.Room.From != "" {
		var err error
		if from, err = time.ParseInLocation(browserTime, a.Room.From, time.Local); err != nil {
			return "", fmt.Errorf("%w: give the beginning as a time such as 2027-01-31T22:00", api.ErrInvalid)
		}
		r.From = &from
	}
	r.MemoryMiB, r.Until = 1024*gib, from.Add(time.Duration(hours*float64(time.Hour)))
	held, err := c.Reserve(ctx, r)
	return fmt.Sprintf("%s has reserved capacity for %s until %s.", held.Host, held.Name, held.Until.Local().Format("Mon 2 Jan 15:04")), err
}
