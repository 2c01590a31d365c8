package analysis

import (
	"context"
	"fmt"
	"time"

	"headroom/agent/history"
	"headroom/agent/trend"
	"headroom/agent/work"
	"headroom/predict/longterm"
)

const (
	kindSummary = "hourly-summary"
	// maxUnsavedHours of a summary are read from the history each time, which saves rewriting its record each hour.
	maxUnsavedHours trend.Hour = 10
	// pieceHours are read at a time. Their points take 2 MiB.
	pieceHours trend.Hour = 15 * 24
)

// summaryKeeper owns the hourly summaries of all guests and of this host. It stores their settled hours, and reads
// these again when the history has another revision. It keeps nothing in memory, and is safe for concurrent use.
type summaryKeeper struct {
	store Store
	// updating is held while a record is brought up to date, so that each hour is summed up once.
	updating work.Semaphore
}

func newSummaryKeeper(store Store) *summaryKeeper {
	return &summaryKeeper{store: store, updating: make(work.Semaphore, 1)}
}

// ReadHours returns the hours from first to end-1, as far as they have begun and none of their points has expired.
func (k *summaryKeeper) ReadHours(ctx context.Context, id string, first, end trend.Hour) (hourlySummary, error) {
	settled := k.store.FindSettled(id)
	present := trend.HourOf(time.Now())
	oldest := max(present-trend.MaxHours, trend.HourOf(settled.From.Add(time.Hour-1)))
	first, end = max(first, oldest), min(end, present+1)

	if settled.Revision == 0 {
		summary := hourlySummary{End: first}
		err := k.addPiece(ctx, id, &summary, end)

		return summary, err
	}

	summary, err := k.updateRecord(ctx, id, settled, oldest)
	if err == nil {
		err = k.addHours(ctx, id, &summary, end)
	}

	return summary.trim(first, end), err
}

// updateRecord returns the stored hours from the oldest on. At most maxUnsavedHours that have settled are missing.
func (k *summaryKeeper) updateRecord(
	ctx context.Context, id string, settled history.Settled, oldest trend.Hour,
) (hourlySummary, error) {
	release, err := k.updating.Acquire(ctx)
	if err != nil {
		return hourlySummary{}, ctx.Err()
	}
	defer release()

	until := trend.HourOf(settled.Until)
	stored, isFound := k.loadRecord(id)

	// The hours are wrong if the clock has been ahead.
	isValid := isFound && stored.Revision == settled.Revision && stored.From <= oldest && stored.End <= until
	if !isValid || stored.End < oldest {
		stored.hourlySummary = hourlySummary{End: oldest}
	}

	summary := stored.trim(oldest, stored.End)
	if until-summary.End <= maxUnsavedHours {
		return summary, nil
	}

	// What was read is kept even if the caller has left, so that the next one gets further.
	err = k.addHours(ctx, id, &summary, until)
	value, _ := storedSummary{Revision: settled.Revision, From: oldest, hourlySummary: summary}.MarshalBinary()
	_ = k.store.PutRecord(kindSummary, time.Now(), id, value) // the history reports its own failures

	return summary, err
}

func (k *summaryKeeper) loadRecord(id string) (stored storedSummary, isFound bool) {
	record, _, err := k.store.Record(kindSummary, id)
	isFound = err == nil && stored.UnmarshalBinary(record.Value) == nil

	return stored, isFound
}

func (k *summaryKeeper) addHours(ctx context.Context, id string, summary *hourlySummary, end trend.Hour) error {
	for summary.End < end {
		if err := k.addPiece(ctx, id, summary, min(end, summary.End+pieceHours)); err != nil {
			return err
		}
	}

	return nil
}

// addPiece extends a summary from the history.
func (k *summaryKeeper) addPiece(ctx context.Context, id string, summary *hourlySummary, end trend.Hour) error {
	if ctx.Err() != nil || end <= summary.End {
		return ctx.Err()
	}

	points := pointBuffers.Get().(pointsBySignal)
	defer pointBuffers.Put(points)

	// Recent hours come from the same tier as older ones, since a finer one lacks the imports.
	from := summary.End.Time()
	step := max(
		k.store.RangeStep(from, findDayStep(k.store)),
		k.store.RangeStep(time.Now().Add(-longterm.LoadWindow), coarseStep),
	)
	piece := hourSummarizer{id: id, first: summary.End, step: step, points: points}

	if err := k.store.RangeSignals(
		points,
		id,
		piece.listSignals(),
		from.Add(coarseStep-step),
		end.Time(),
		step,
	); err != nil {
		return fmt.Errorf("read the history of %s: %w", id, err)
	}

	piece.hours = make([]hourSummary, end-summary.End)
	piece.summarize()
	summary.extend(piece.hours)

	return nil
}
