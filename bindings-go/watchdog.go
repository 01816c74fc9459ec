package tenure

// #include <tenure_client.h>
import "C"

import (
	"runtime"
	"sync"
	"sync/atomic"
	"time"
)

const (
	watchdogInterval = 50 * time.Millisecond
	// Several timers take turns, because the function of any one can be preempted too.
	watchdogTimers = 20
)

// A watchdog stops leases while the scheduler is congested. A completion from the C library then
// waits for a time slice of every runnable goroutine, whereas a timer's function runs next.
type watchdog struct {
	leases  sync.Map // The keys are the leases whose completion has not arrived.
	probing atomic.Bool

	mu    sync.Mutex
	count int
	armed [watchdogTimers]bool
}

var stopWatchdog watchdog

func (w *watchdog) add(l *Lease) {
	w.leases.Store(l, nil)
	w.mu.Lock()
	defer w.mu.Unlock()
	w.count++
	for timer, armed := range w.armed {
		if !armed {
			w.arm(timer, time.Duration(timer+1)*watchdogInterval)
		}
	}
}

func (w *watchdog) remove(l *Lease) {
	w.leases.Delete(l)
	w.mu.Lock()
	defer w.mu.Unlock()
	w.count--
}

// arm needs mu. The timer repeats until there are no leases.
func (w *watchdog) arm(timer int, delay time.Duration) {
	w.armed[timer] = true
	time.AfterFunc(delay, func() {
		w.mu.Lock()
		w.armed[timer] = false
		if w.count > 0 {
			w.arm(timer, watchdogTimers*watchdogInterval)
		}
		w.mu.Unlock()
		w.tick()
	})
}

// tick passes through the queue in which completions wait. If an earlier tick is still in that queue,
// it polls the leases instead.
func (w *watchdog) tick() {
	if w.probing.CompareAndSwap(false, true) {
		runtime.Gosched()
		w.probing.Store(false)
		return
	}
	w.leases.Range(func(key, _ any) bool {
		l := key.(*Lease)
		// Not l.Check, whose limiter can be full of preempted goroutines.
		err := invoke(func(*arena) status { return C.tenure_client_wait_stopping(l.handle, 0) })
		if l.stop(l.explain(err)) != nil {
			w.leases.Delete(l)
		}
		return true
	})
}
