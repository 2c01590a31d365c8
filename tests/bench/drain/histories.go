package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"headroom/tests/storage"
)

const (
	historyLanes = 4
	shrinkLimit  = 5 * time.Minute // for all failed histories together
)

// listHistoryNames returns the names of the cases for the seeds from 1 on.
func (b *benchmark) listHistoryNames() (names []string) {
	for i := range b.sequences {
		names = append(names, fmt.Sprint("seed-", i+1))
	}
	return names
}

// playHistories plays the random storage histories, and then shrinks and prints those that have failed.
func (b *benchmark) playHistories(ctx context.Context) error {
	names := b.listHistoryNames()
	if !slices.ContainsFunc(names, b.isDue) {
		return nil
	}
	sites, err := storage.StartSites(ctx, b.program, historyLanes)
	if err != nil {
		return err
	}
	played := make([]storage.Result, len(names))
	var group errgroup.Group
	group.SetLimit(historyLanes)
	for i, name := range names {
		group.Go(func() error {
			err := b.playIfDue(ctx, name, func() (outcome, error) {
				played[i] = sites.Play(ctx, storage.Generate(uint64(i+1)))
				return newHistoryOutcome(played[i]), nil
			})
			return errors.Join(err, b.keepTrace(name, played[i]))
		})
	}
	err = group.Wait()

	shrinkCtx, cancel := context.WithTimeout(ctx, min(shrinkLimit, b.limit-time.Since(b.begun)))
	defer cancel()
	for i, result := range played {
		if result.Err != nil && ctx.Err() == nil {
			fmt.Fprintf(os.Stderr, "%s: %s\n", names[i], sites.Shrink(shrinkCtx, result).DescribeFailure(uint64(i+1)))
		}
	}
	return errors.Join(err, sites.Stop())
}

func newHistoryOutcome(result storage.Result) outcome {
	o := outcome{Part: storagePart, History: &result.Counts}
	if result.HasLostData() {
		o.Losses = []string{result.Err.Error()}
	} else if result.Err != nil {
		o.Failure = result.Err.Error()
	}
	return o
}

func (b *benchmark) keepTrace(name string, result storage.Result) error {
	if b.logDir == "" || len(result.Trace) == 0 {
		return nil
	}
	text := strings.Join(result.Trace, "\n") + "\n" + result.AgentLogs
	return os.WriteFile(filepath.Join(b.logDir, name+".log"), []byte(text), 0o600)
}
