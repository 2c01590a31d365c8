package api

import (
	"slices"
	"strings"
)

// Handover says what the maintenance mode of the platform's HA manager would do after a drain.
type Handover struct {
	// Fits is true if the drain and then that mode would empty the host safely.
	Fits bool `json:"fits"`
	// Guests are held back only by HA's own rules, and every host to which HA may send them can take them.
	Guests []HandoverGuest `json:"guests"`
	// Obstacles name the guests that HA would move although it must not.
	Obstacles []string `json:"obstacles"`
	// Hindering has the ID of the guest of each obstacle.
	Hindering []string `json:"hindering,omitempty"`
	// HasBegun is true if the host is in that mode already.
	HasBegun bool `json:"has_begun,omitempty"`
}

// HandoverGuest is a guest that a drain leaves to HA.
type HandoverGuest struct {
	VM   string   `json:"vm"`
	Name string   `json:"name"`
	To   []string `json:"to"` // the hosts that HA may choose
	// BackupLoss says that no job would back it up on one of them.
	BackupLoss string `json:"backup_loss,omitempty"`
}

// Moves reports whether HA can be left to move a guest. h may be nil.
func (h *Handover) Moves(vm string) bool {
	return h != nil && slices.ContainsFunc(h.Guests, func(g HandoverGuest) bool { return g.VM == vm })
}

// Explain returns a sentence for each guest and obstacle. h may be nil.
func (h *Handover) Explain() (sentences []string) {
	if h == nil {
		return nil
	}
	for _, g := range h.Guests {
		sentences = append(sentences, "After the drain, HA's maintenance mode would move "+g.Name+" to "+strings.Join(g.To, " or ")+".")
		if g.BackupLoss != "" {
			sentences = append(sentences, "Warning: "+g.Name+": "+g.BackupLoss+".")
		}
	}
	for _, obstacle := range h.Obstacles {
		sentences = append(sentences, "Do not enable HA's maintenance mode: "+obstacle+".")
	}
	return sentences
}
