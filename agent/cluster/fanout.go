package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"headroom/agent/api"
	"headroom/internal/names"
)

const (
	// DefaultTimeout suits an AskAll with one short request for each host.
	DefaultTimeout = 10 * time.Second
	// maxConcurrent limits the requests of one AskAll.
	maxConcurrent = 128
	// These replace both with Options.SharesProcess.
	inProcessTimeout = 10 * time.Minute
	maxInProcess     = 2
)

// Reply is one host's answer, or the reason why it is missing.
type Reply[Answer any] struct {
	Host    Host
	Answer  Answer
	Missing *MissingError // nil: the host has answered
}

// Err returns Missing as an error, or nil.
func (r Reply[Answer]) Err() error {
	if r.Missing == nil {
		return nil
	}
	return r.Missing
}

// Replies has one reply for each host. A caller either accepts a partial result and shows ListMissing, or calls RequireAll.
type Replies[Answer any] []Reply[Answer]

// AskAll calls ask concurrently for each host that can answer, and returns the replies in the order of the hosts.
// The timeout applies to all of them together. ask must return when its context ends.
func AskAll[Answer any](ctx context.Context, targets []Host, timeout time.Duration, ask func(context.Context, Host) (Answer, error)) Replies[Answer] {
	limit := maxConcurrent
	if slices.ContainsFunc(targets, func(h Host) bool { return h.SharesProcess }) {
		limit, timeout = maxInProcess, inProcessTimeout
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	replies := make(Replies[Answer], len(targets))
	var calls errgroup.Group
	calls.SetLimit(limit)
	for i, h := range targets {
		reply := &replies[i]
		reply.Host = h
		if !h.CanAnswer() {
			reply.Missing = ExplainAbsence(h)
			continue
		}
		calls.Go(func() error {
			if answer, err := ask(ctx, h); err != nil {
				reply.Missing = ExplainFailure(err)
			} else {
				reply.Answer = answer
			}
			return nil
		})
	}
	_ = calls.Wait() // the replies have the errors
	return replies
}

// CallAll is AskAll with the same request for each host.
func CallAll[Answer, Request any](ctx context.Context, t Transport, targets []Host, timeout time.Duration,
	method string, request Request) Replies[Answer] {
	return AskAll(ctx, targets, timeout, func(ctx context.Context, h Host) (Answer, error) {
		return Call[Answer](ctx, t, h.ID, method, request)
	})
}

// ListAnswers returns the answers that have arrived.
func (replies Replies[Answer]) ListAnswers() []Answer {
	var answers []Answer
	for _, r := range replies {
		if r.Missing == nil {
			answers = append(answers, r.Answer)
		}
	}
	return answers
}

// ListMissing returns the hosts without an answer, sorted by name. It is never nil.
func (replies Replies[Answer]) ListMissing() []api.SilentHost {
	missing := []api.SilentHost{}
	for _, r := range replies {
		if r.Missing != nil {
			missing = append(missing, api.SilentHost{Host: r.Host.Name, Problem: r.Missing.Error(), Reason: r.Missing.Reason})
		}
	}
	slices.SortStableFunc(missing, func(a, b api.SilentHost) int { return names.Compare(a.Host, b.Host) })
	return missing
}

// RequireAll returns an error that names each host without an answer, or nil.
func (replies Replies[Answer]) RequireAll() error {
	var errs []error
	for _, r := range replies {
		if r.Missing != nil {
			errs = append(errs, fmt.Errorf("%s: %w", r.Host.Name, r.Missing))
		}
	}
	return errors.Join(errs...)
}
