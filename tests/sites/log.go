package sites

import (
	"strings"
	"sync"
)

const (
	keptLogLines = 1000
	// changedDestination is in each line with which a drain departs from its plan.
	changedDestination = "has changed a destination"
)

// agentLog keeps the last lines that the agents of a host have logged. It is safe for concurrent use.
type agentLog struct {
	mu    sync.Mutex
	lines []string
}

// Write takes one line, as slog's handlers write them.
func (l *agentLog) Write(line []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.lines) == keptLogLines {
		l.lines = l.lines[1:]
	}
	l.lines = append(l.lines, strings.TrimSpace(string(line)))
	return len(line), nil
}

func (l *agentLog) findLines(part string) (found []string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, line := range l.lines {
		if strings.Contains(line, part) {
			found = append(found, line)
		}
	}
	return found
}
