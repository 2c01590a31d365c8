package events

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"headroom/agent/api"
)

func publish(s *Stream, from, to int) {
	for i := from; i <= to; i++ {
		s.Publish(api.Event{Kind: "alarm", Text: fmt.Sprint(i)})
	}
}

func texts(events []api.Event) string {
	var out []string
	for _, ev := range events {
		out = append(out, ev.Text)
	}
	return strings.Join(out, " ")
}

// TestReadersResume: a reader goes on after the last event that it got.
func TestReadersResume(t *testing.T) {
	s := NewStream()
	publish(s, 1, 2)
	events, last, more := s.EventsAfter("")
	if len(events) != 0 || last == "" {
		t.Fatalf("a new reader got %v, last %q", events, last)
	}
	select {
	case <-more:
		t.Fatal("there is nothing more yet")
	default:
	}
	publish(s, 3, 5)
	<-more
	events, last, _ = s.EventsAfter(last)
	if texts(events) != "3 4 5" || events[2].ID != last || events[0].At.IsZero() {
		t.Fatalf("got %+v, last %q", events, last)
	}
	if again, _, _ := s.EventsAfter(events[0].ID); texts(again) != "4 5" {
		t.Errorf("after the first one: %q", texts(again))
	}
	if none, _, _ := s.EventsAfter(last); len(none) != 0 || s.Dropped() != 0 {
		t.Errorf("got %v after the last one, %d dropped", none, s.Dropped())
	}
}

// TestLostEventsAreTold: a reader that is too slow learns how many events it missed, and
// one from before a restart that some may be missing. It is told once.
func TestLostEventsAreTold(t *testing.T) {
	s := NewStream()
	publish(s, 1, 1)
	_, slow, _ := s.EventsAfter("")
	publish(s, 2, maxKept+11)
	events, _, _ := s.EventsAfter(slow)
	if len(events) != maxKept+1 || events[0].Kind != KindLost ||
		!strings.HasPrefix(events[0].Text, "10 events") || events[1].Text != "12" || s.Dropped() != 10 {
		t.Fatalf("%d events, the first ones %+v, %d dropped", len(events), events[:2], s.Dropped())
	}
	if again, _, _ := s.EventsAfter(events[0].ID); len(again) != maxKept || again[0].Text != "12" {
		t.Errorf("%d events after the loss, the first one %+v", len(again), again[0])
	}
	restarted := NewStream()
	publish(restarted, 1, 2)
	for _, after := range []string{slow, "x", "-", restarted.id(99)} {
		events, last, _ := restarted.EventsAfter(after)
		if len(events) != 3 || events[0].Kind != KindLost || !strings.Contains(events[0].Text, "restarted") || events[2].ID != last {
			t.Errorf("after %q: %+v", after, events)
		}
	}
}

// TestFollow: it begins with the next event, and ends with its context.
func TestFollow(t *testing.T) {
	s := NewStream()
	publish(s, 1, 1)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	follow := s.Follow(ctx)
	publish(s, 2, 4)
	var got []api.Event
	for ev := range follow {
		if got = append(got, ev); len(got) == 2 {
			cancel()
		}
	}
	if texts(got) != "2 3" {
		t.Errorf("got %q", texts(got))
	}
}
