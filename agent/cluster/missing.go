package cluster

import (
	"context"
	"errors"

	"headroom/agent/api"
	"headroom/internal/shell"
	"headroom/mesh"
)

// MissingError says why a host has given no answer.
type MissingError struct {
	Reason api.MissingReason
	text   string
	cause  error // nil: the host was not asked
}

// Error returns a clause that follows the host's name.
func (e *MissingError) Error() string { return e.text }

// Unwrap returns the error of the request, if one was sent.
func (e *MissingError) Unwrap() error { return e.cause }

// ExplainAbsence says why a host that cannot answer is not asked.
func ExplainAbsence(h Host) *MissingError {
	const consequence = ", and its VMs may still be running; if it is gone permanently, use `headroom revoke`"
	switch {
	case h.Presence == api.PresenceAsleep:
		return &MissingError{Reason: api.MissingAsleep, text: "it is asleep; `" + shell.FormatWake(h.Name) + "` wakes it"}
	case h.Presence == api.PresenceWaking:
		return &MissingError{Reason: api.MissingAsleep, text: "it is asleep, and is being woken"}
	case h.Presence == api.PresenceMaintenance:
		return &MissingError{Reason: api.MissingMaintenance, text: "it is in maintenance (its agent was stopped during a drain)"}
	case !h.IsMember():
		return &MissingError{Reason: api.MissingUnreachable, text: "it has left the cluster"}
	case h.Failure != nil && h.Failure.Cause.IsOfHost():
		return &MissingError{Reason: api.MissingUnreachable, text: h.Failure.Text + "; `headroom health` names its guests"}
	case h.HasFailed:
		return &MissingError{Reason: api.MissingUnreachable, text: "it is unreachable (gossip says that it has failed)" + consequence}
	}
	return &MissingError{Reason: api.MissingUnreachable, text: "it is unreachable (its agent is stopped)" + consequence}
}

// ExplainFailure classifies the error of a request.
func ExplainFailure(err error) *MissingError {
	missing := &MissingError{Reason: api.MissingRefused, text: err.Error(), cause: err}
	switch {
	case errors.Is(err, context.DeadlineExceeded):
		missing.Reason, missing.text = api.MissingTimedOut, "it did not answer in time"
	case errors.Is(err, mesh.ErrUnsupportedRelease):
		missing.Reason, missing.text = api.MissingTooOld, mesh.ErrUnsupportedRelease.Error()
	case errors.Is(err, ErrTooOld):
		missing.Reason = api.MissingTooOld
	case errors.Is(err, errNoAnswer), errors.Is(err, mesh.ErrUnreachable):
		missing.Reason = api.MissingUnreachable
	}
	return missing
}
