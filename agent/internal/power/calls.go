package power

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"
	"unicode"

	"headroom/agent/internal/hostcall"
	"headroom/mesh"
	"headroom/planner"
	"headroom/planner/room"
)

// callTime is how long all hosts together may take to answer.
const callTime = 10 * time.Second

// callAll calls some hosts at the same time. It returns the answers that came, and why the others did not.
func callAll[Answer, Request any](ctx context.Context, s *Service, hosts []mesh.Member, method string, request Request) ([]Answer, error) {
	ctx, cancel := context.WithTimeout(ctx, callTime)
	defer cancel()
	answers, errs := make([]Answer, len(hosts)), make([]error, len(hosts))
	var wg sync.WaitGroup
	for i, m := range hosts {
		wg.Go(func() {
			if answers[i], errs[i] = hostcall.Call[Answer](ctx, s.opts.Mesh, planner.HostID(m.ID), method, request); errs[i] != nil {
				errs[i] = fmt.Errorf("%s: %w", m.Name, errs[i])
			}
		})
	}
	wg.Wait()
	var came []Answer
	for i := range answers {
		if errs[i] == nil {
			came = append(came, answers[i])
		}
	}
	return came, errors.Join(errs...)
}

// cleanText makes a text of another host fit to be shown.
func cleanText(text string) string {
	return strings.Map(func(r rune) rune {
		if !unicode.IsPrint(r) {
			return ' '
		}
		return r
	}, room.CutText(text, maxText))
}
