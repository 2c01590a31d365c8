package state

import (
	"cmp"
	"fmt"
	"slices"

	"headroom/agent/api"
	"headroom/agent/config"
	"headroom/agent/journal"
	"headroom/planner"
)

const modeKey = "override"

// modeOverride is the mode that an operator has set.
type modeOverride struct {
	Mode planner.Mode `json:"mode"`
	// Replaces is agent.mode at that time. A later change of the file takes precedence.
	Replaces string `json:"replaces"`
}

func (o modeOverride) appliesTo(c *config.Agent) bool {
	return o.Mode != "" && o.Replaces == c.Mode && !c.LocksMode
}

func (h *Host) openMode() (err error) {
	if h.mode, err = journal.OpenMap[string, modeOverride](h.opts.Journal, "mode/"); err != nil {
		return fmt.Errorf("read the mode that an operator has set: %w", err)
	}

	h.dropOutdatedMode()
	return nil
}

// findSetMode returns the mode that the configuration or an operator has set.
func (h *Host) findSetMode(s *settings) planner.Mode {
	if override := h.mode.Load()[modeKey]; override.appliesTo(&s.config.Agent) {
		return override.Mode
	}

	return s.policy.Mode
}

// whyAdviseOnly says why no higher mode takes effect; empty: it does.
func (h *Host) whyAdviseOnly() string {
	return cmp.Or(h.Info().AdviseOnly, h.WhyUnconfirmed())
}

// WhyUnconfirmed says which statement of the operator migrations wait for; empty: none.
func (h *Host) WhyUnconfirmed() string {
	if h.connection.WhyUnconfirmed == nil {
		return ""
	}

	return h.connection.WhyUnconfirmed()
}

// FindLoweredMode returns nil while the mode that was set is in effect.
func (h *Host) FindLoweredMode() *api.LoweredMode {
	set, cause := h.findSetMode(h.settings.Load()), h.whyAdviseOnly()
	if cause == "" || set == planner.ModeAdvise {
		return nil
	}

	return &api.LoweredMode{Set: string(set), Cause: cause}
}

// dropOutdatedMode keeps an override from returning when the file is changed back.
func (h *Host) dropOutdatedMode() {
	h.mode.Edit(func(all map[string]modeOverride) {
		if !all[modeKey].appliesTo(&h.Config().Agent) {
			clear(all)
		}
	})
	if err := h.mode.Flush(); err != nil {
		h.opts.Logger.Warn("the mode that an operator had set is not removed from the journal", "err", err)
	}
}

// SetMode overrides agent.mode, or ends that with api.ModeReset.
func (h *Host) SetMode(mode string) error {
	configured := &h.Config().Agent
	next := modeOverride{Mode: planner.Mode(mode), Replaces: configured.Mode}
	isReset := mode == api.ModeReset || mode == configured.Mode
	adviseOnly := h.whyAdviseOnly()
	switch {
	case !isReset && !slices.Contains([]planner.Mode{planner.ModeAdvise, planner.ModeApprove, planner.ModeAuto}, next.Mode):
		return fmt.Errorf("%w: mode %.20q: give advise, approve, auto or reset", api.ErrInvalid, mode)
	case !isReset && configured.LocksMode:
		return fmt.Errorf(
			"%w: agent.lock_mode keeps %s in mode %s; change its configuration file",
			api.ErrConflict,
			h.Name,
			configured.Mode,
		)
	case adviseOnly != "" && mode != api.ModeReset && next.Mode != planner.ModeAdvise:
		return fmt.Errorf("%w: %s can only advise: %s", api.ErrConflict, h.Name, adviseOnly)
	}

	err := h.mode.Commit(func(all map[string]modeOverride) {
		clear(all)
		if !isReset {
			all[modeKey] = next
		}
	})
	if err != nil {
		return fmt.Errorf("save the mode: %w", err)
	}

	h.opts.Logger.Info("an operator has set the mode", "mode", h.Policy().Mode)

	return nil
}
