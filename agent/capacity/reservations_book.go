package capacity

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"

	"headroom/agent/cluster"
	"headroom/agent/history"
	"headroom/agent/migration"
	"headroom/planner/packing"
)

const journalPrefix = "hold/"

// storedHold is a hold in the journal.
type storedHold struct {
	packing.Reservation

	// Epoch is that of the clock by which its times are.
	Epoch history.Epoch `json:"epoch,omitempty"`
}

// reservationBook keeps the holds of this host. Make it with openBook. List may be called from any goroutine.
// Only the one that has its turn in Keeper.granting changes it.
type reservationBook struct {
	journal migration.Journal
	clock   *history.Clock
	holds   atomic.Pointer[[]storedHold]
}

// openBook reads the holds from before a restart. If they cannot be read, the agent must not start:
// it would promise their room again.
func openBook(j migration.Journal, clock *history.Clock) (*reservationBook, error) {
	var holds []storedHold
	err := j.Each(func(key string, value []byte) error {
		if !strings.HasPrefix(key, journalPrefix) {
			return nil
		}
		holds = append(holds, storedHold{})
		return json.Unmarshal(value, &holds[len(holds)-1])
	})
	if err != nil {
		return nil, fmt.Errorf("read the reservations: %w", err)
	}
	b := &reservationBook{journal: j, clock: clock}
	b.setHolds(holds)
	return b, nil
}

// List returns the holds, also those that are over since a moment. Their times follow a jump of the clock, until the
// peers have confirmed it.
func (b *reservationBook) List() (holds []packing.Reservation) {
	for _, stored := range *b.holds.Load() {
		hold, shift := stored.Reservation, b.clock.FindShift(stored.Epoch)
		hold.From, hold.Until = hold.From.Add(shift), hold.Until.Add(shift)
		holds = append(holds, hold)
	}

	return holds
}

func (b *reservationBook) setHolds(holds []storedHold) { b.holds.Store(&holds) }

// listStoredOthers is listOthers as the journal has them.
func (b *reservationBook) listStoredOthers(name string) []storedHold {
	return slices.DeleteFunc(slices.Clone(*b.holds.Load()), func(o storedHold) bool { return strings.EqualFold(o.Name, name) })
}

func (b *reservationBook) find(name string) (packing.Reservation, bool) {
	for _, o := range b.List() {
		if strings.EqualFold(o.Name, name) {
			return o, true
		}
	}
	return packing.Reservation{}, false
}

func (b *reservationBook) listOthers(name string) []packing.Reservation {
	return slices.DeleteFunc(b.List(), func(o packing.Reservation) bool { return strings.EqualFold(o.Name, name) })
}

// add keeps a hold in the place of one of the same name, if check agrees. The hold counts already
// while check runs, so that no lease is given for the same room.
func (b *reservationBook) add(o packing.Reservation, check func(others []packing.Reservation) error) error {
	stored := storedHold{Reservation: o, Epoch: b.clock.Epoch()}
	text, err := json.Marshal(stored)
	if err != nil {
		return fmt.Errorf("encode the reservation: %w", err)
	}
	if len(text) > packing.MaxHoldBytes+len(o.Shares)*packing.MaxShareBytes {
		return cluster.Refusal(fmt.Sprintf("with its rules and its reason it has %d bytes; the limit is %d", len(text), packing.MaxHoldBytes))
	}
	before, others := *b.holds.Load(), b.listOthers(o.Name)
	b.setHolds(append(slices.Clip(before), stored))
	if err = check(others); err == nil {
		err = b.journal.Put(journalPrefix+strings.ToLower(o.Name), text)
	}
	if err != nil {
		b.setHolds(before)
		return err
	}
	b.setHolds(append(b.listStoredOthers(o.Name), stored))
	return nil
}

func (b *reservationBook) remove(name string) error {
	if err := b.journal.Delete(journalPrefix + strings.ToLower(name)); err != nil {
		return fmt.Errorf("release the reservation: %w", err)
	}
	b.setHolds(b.listStoredOthers(name))
	return nil
}
