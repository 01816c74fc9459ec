//go:build cgo

package tenure

import (
	"fmt"
	"sync"
)

// Committed returns how many calls of [Lease.Fenced] have committed, if the error is a lease's
// [ErrStopping] or [ErrLeaseLost]. The figure is current, even if the error is older.
func (e *Error) Committed() int { return e.commits.read().committed }

// CommitUnknown returns whether another call than those of [Error.Committed] may have committed, or is
// still open.
func (e *Error) CommitUnknown() bool { return e.commits.read().isUnknown() }

// A commitTally counts the fenced transactions of one lease, for the errors that report its end.
type commitTally struct {
	mu    sync.Mutex
	count commitCount
}

type commitCount struct {
	hasCalls, hasUnknown bool
	committed, open      int
}

func (t *commitTally) recordCall() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.count.hasCalls = true
}

func (t *commitTally) open() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.count.open++
}

func (t *commitTally) close(hasCommitted, isUnknown bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.count.open--
	if hasCommitted {
		t.count.committed++
	}
	if isUnknown {
		t.count.hasUnknown = true
	}
}

// read accepts nil, which is the tally of an error without a lease.
func (t *commitTally) read() commitCount {
	if t == nil {
		return commitCount{}
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.count
}

func (c commitCount) isUnknown() bool { return c.hasUnknown || c.open > 0 }

// clause returns the end of an error's message, which is empty if the lease has had no such call.
func (c commitCount) clause() string {
	if !c.hasCalls {
		return ""
	}

	text := fmt.Sprintf("; %d fenced transactions committed", c.committed)
	if c.committed == 1 {
		text = "; 1 fenced transaction committed"
	}
	if c.isUnknown() {
		text += ", and the outcome of another is unknown"
	}
	return text
}
