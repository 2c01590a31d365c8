package mesh

import (
	"bytes"
	"context"
	"log/slog"
	"maps"
	"strings"
	"sync"
	"time"
)

// refusalCounters counts refused packets, events and connections by reason. The reasons
// are constants, so there are few.
type refusalCounters struct {
	log *slog.Logger

	mu          sync.Mutex
	byReason    map[string]uint64    // guarded by mu
	lastAddr    map[string]string    // guarded by mu
	lastWarning map[string]time.Time // guarded by mu
}

func newCounters(log *slog.Logger) *refusalCounters {
	return &refusalCounters{log: log, byReason: map[string]uint64{}, lastAddr: map[string]string{}, lastWarning: map[string]time.Time{}}
}

// warnInterval limits the warnings for each reason. Otherwise anybody who can reach the
// port could fill the disk.
const warnInterval = time.Minute

// countRefusal counts a refusal and logs it, as a warning at most once a minute for
// each reason. The address may be empty if it is not known.
func (c *refusalCounters) countRefusal(reason, from string, detail any) {
	now := time.Now()
	c.mu.Lock()
	c.byReason[reason]++
	n := c.byReason[reason]
	if from != "" {
		c.lastAddr[reason] = from
	}
	last, known := c.lastWarning[reason]
	quiet := known && now.Sub(last) < warnInterval
	if !quiet {
		c.lastWarning[reason] = now
	}
	c.mu.Unlock()
	level := slog.LevelWarn
	if quiet {
		level = slog.LevelDebug
	}
	c.log.Log(context.Background(), level, "refused", "reason", reason, "from", from, "count", n, "detail", detail)
}

// findLatest returns when something was last refused for the reason, to within warnInterval.
func (c *refusalCounters) findLatest(reason string) time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.lastWarning[reason]
}

func (c *refusalCounters) copyCounts() (n map[string]uint64, from map[string]string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return maps.Clone(c.byReason), maps.Clone(c.lastAddr)
}

// logSink receives the log of Serf and memberlist. It passes each line on to the
// agent's log, and counts the lines about refused packets: memberlist has no other way
// to tell of them. Tests check that the patterns fit the messages of the libraries in
// use.
type logSink struct {
	log      *slog.Logger
	refusals *refusalCounters
}

// refusalPatterns maps parts of messages to reasons. The first match counts. Labels
// come first, because such a message quotes the label, which may contain any word.
var refusalPatterns = []struct{ part, reason string }{
	{"unacceptable label", "gossip_label"},
	{"label header", "gossip_label"},
	{"decode label", "gossip_label"},
	{"decrypt", "gossip_key"}, // "Decrypt packet failed" and "no installed keys could decrypt the message"
	{"not encrypted", "gossip_key"},
	{"failed to decode", "gossip_malformed"},
	{"failed to decompress", "gossip_malformed"},
	{"failed to receive", "gossip_malformed"},
	{"failed to read remote state", "gossip_malformed"},
	{"udp packet too short", "gossip_malformed"},
	{"missing message type", "gossip_malformed"},
	{"invalid checksum", "gossip_malformed"},
	{"truncated messages", "gossip_malformed"},
	{"msg type", "gossip_malformed"},
	{"message type", "gossip_malformed"},
	{"msgtype", "gossip_malformed"},
	{"serf: error decoding", "gossip_malformed"},
	{"message of unknown type", "gossip_malformed"},
	{"remote state has bad type", "gossip_malformed"},
}

// refusalReason returns the reason of a log line, or "" if it is not about a refusal.
func refusalReason(text string) string {
	if !strings.Contains(text, "[ERR") && !strings.Contains(text, "[WARN]") {
		return ""
	}
	lower := strings.ToLower(text)
	for _, l := range refusalPatterns {
		if strings.Contains(lower, l.part) {
			return l.reason
		}
	}
	return ""
}

// Write receives one line of the log.
func (s *logSink) Write(line []byte) (int, error) {
	text := string(bytes.TrimSpace(line))
	// Drop the date at the start of the line.
	if i := strings.IndexByte(text, '['); i >= 0 {
		text = text[i:]
	}
	if reason := refusalReason(text); reason != "" {
		s.refusals.countRefusal(reason, remoteAddrIn(text), text)
		return len(line), nil
	}
	level := slog.LevelDebug
	if strings.Contains(text, "[ERR") || strings.Contains(text, "[WARN]") {
		level = slog.LevelWarn
	}
	s.log.Log(context.Background(), level, text)
	return len(line), nil
}

// remoteAddrIn returns the address in "from=ip:port" at the end of a line.
func remoteAddrIn(text string) string {
	_, after, found := strings.Cut(text, " from=")
	if !found {
		return ""
	}
	addr, _, _ := strings.Cut(after, " ")
	return addr
}
