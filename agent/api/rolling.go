package api

import (
	"context"
	"encoding/json"
	"net/http"
	"time"
)

// RollingLease is how long a host refuses other rolling maintenances after it last heard of a running one.
const RollingLease = time.Minute

// Rolling is the progress of a rolling maintenance. Its client conducts it, and only announces it to the agents.
type Rolling struct {
	ID       string       `json:"id"`
	Operator string       `json:"operator"`
	State    RollingState `json:"state"` // running, stopped, finished or aborted
	// UpdatedAt is when the agent last heard of it.
	UpdatedAt time.Time `json:"updated_at,omitzero"`
	// Note says what it waits for, or why it has stopped.
	Note  string        `json:"note,omitempty"`
	Hosts []RollingHost `json:"hosts"`
	// Summary asks the host to send it as a notification. Only the last announcement to one host has it.
	Summary string `json:"summary,omitempty"`
}

// RollingState is that of a whole rolling maintenance.
type RollingState string

// The states. A stopped run can be continued.
const (
	RollingRunning  RollingState = "running"
	RollingStopped  RollingState = "stopped"
	RollingFinished RollingState = "finished"
	RollingAborted  RollingState = "aborted"
)

// RollingHost is one host of a rolling maintenance.
type RollingHost struct {
	Name  string       `json:"name"`
	Stage RollingStage `json:"stage"` // pending, draining, updating, recovering, returning, done or skipped
}

// RollingStage says how far the maintenance of a host is.
type RollingStage string

// The stages, in their order. A host is drained from StageDraining until StageReturning.
const (
	StagePending    RollingStage = "pending"
	StageDraining   RollingStage = "draining"
	StageUpdating   RollingStage = "updating" // the operator's command runs, or has not succeeded
	StageRecovering RollingStage = "recovering"
	StageReturning  RollingStage = "returning"
	StageDone       RollingStage = "done"
	StageSkipped    RollingStage = "skipped"
)

// rollingReply is the answer to an announcement. A renewal has the same run in the same state, and is not audited.
type rollingReply struct {
	IsRenewal bool `json:"renewal"`
}

// auditRolling drops the renewals of a lease.
func auditRolling(_ *Order, answer []byte) bool {
	var reply rollingReply
	return json.Unmarshal(answer, &reply) != nil || !reply.IsRenewal
}

var rollingRoutes = []route{{
	pattern: "PUT /rolling", access: forOperators, audit: "maintain", amendAudit: auditRolling,
	id: "announceRolling", summary: "Announce the progress of a rolling maintenance. For a minute after that of a running one, others are refused",
	failures: []int{400, 409},
	handler: answerBody(useCommands, func(s CommandService, r *http.Request, run Rolling) (rollingReply, error) {
		if operator, isRemote := findOperator(r.Context()); isRemote {
			run.Operator = operator.Name
		}
		isRenewal, err := s.AnnounceRolling(run)
		return rollingReply{isRenewal}, err
	}),
}}

// AnnounceRolling tells the host of a rolling maintenance. It fails with ErrConflict while another one is running.
func (c *Client) AnnounceRolling(ctx context.Context, r Rolling) error {
	_, err := sendCommand[struct{}](ctx, c, http.MethodPut, "/rolling", r)
	return err
}
