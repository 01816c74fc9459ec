//go:build cgo

package tenure

// A bubble of testing/synctest has two rules that matter here. The library's threads may not use its
// channels, and its clock stands still while any of its goroutines waits for something outside. So in
// a bubble a request stops the clock, and a long wait is a series of requests with pauses on that clock.

import (
	"bytes"
	"context"
	"fmt"
	"runtime"
	"sync"
	"time"
)

// Go has no function for this. A bubble's clock has no monotonic reading, which is quick to check.
func inBubble() bool {
	now := time.Now()
	return now == now.Round(0) && bubbleID() != 0
}

// bubbleID returns the number of the caller's bubble, or 0 if the runtime does not print it.
func bubbleID() (id uint64) {
	header := make([]byte, 128)
	_, rest, _ := bytes.Cut(header[:runtime.Stack(header, false)], []byte("synctest bubble "))
	_, _ = fmt.Sscanf(string(rest), "%d", &id)
	return id
}

// intoBubble returns a function that any thread can call once, to have deliver called in the bubble.
// The clock stands still until then.
func intoBubble(deliver func(result)) func(result) {
	var arrived sync.Mutex
	var kept result
	arrived.Lock()
	go func() {
		arrived.Lock()
		deliver(kept)
	}()
	return func(r result) {
		kept = r
		arrived.Unlock()
	}
}

// bubblePause grows with the wait, so that a test can sleep for days in a few hundred polls.
func bubblePause(began time.Time) time.Duration {
	return min(10*time.Millisecond+time.Since(began)/4, time.Hour)
}

// A change is what a goroutine in a bubble can wait for.
type change int

const (
	lockFreed change = iota
	leaderChanged
)

type subscription struct {
	bubble uint64
	change change
}

// pollers maps the channel of each call of pollInBubble to its subscription.
var pollers sync.Map

// wakeBubble makes the pollers of the caller's bubble, if it has one, try again before the clock moves.
func wakeBubble(c change) {
	if !inBubble() {
		return
	}
	ours := subscription{bubbleID(), c}
	pollers.Range(func(wake, theirs any) bool {
		if theirs == ours {
			select {
			case wake.(chan struct{}) <- struct{}{}:
			default:
			}
		}
		return true
	})
}

// pollInBubble calls try until it returns true, and returns false if ctx ends first. The argument of
// try is true at first, and after a change.
func pollInBubble(ctx context.Context, c change, try func(changed bool) bool) bool {
	wake := make(chan struct{}, 1)
	pollers.Store(wake, subscription{bubbleID(), c})
	defer pollers.Delete(wake)
	for began, changed := time.Now(), true; ctx.Err() == nil; {
		if try(changed) {
			return true
		}
		select {
		case <-wake:
			changed = true
		case <-time.After(bubblePause(began)):
			changed = false
		case <-ctx.Done():
		}
	}
	return false
}
