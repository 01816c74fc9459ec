package tenure

// #include <tenure_client.h>
import "C"

import (
	"context"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// Forever is the remaining time of a session lock, such as a file's, which has no deadline.
const Forever time.Duration = math.MaxInt64

// A Lease is an acquired lock, read lock, permit, multi-lock or leadership. It is renewed in the
// background until it is released or lost. Garbage collection never releases it.
type Lease struct {
	handle     C.tenure_client_lease
	threads    limiter
	holdings   []Holding
	start, end time.Time
	leads      bool
	commits    commitTally

	// These tell a nested acquire what the lease excludes.
	address            addressHash
	members            []Member
	hasWarnedOfNesting atomic.Bool

	// mu guards the context, which With replaces before the work starts, and the reason to stop.
	mu      sync.Mutex
	ctx     context.Context
	cancel  context.CancelCauseFunc
	stopped error
	caller  context.Context // The context that was passed to With, or nil.

	watchLoss sync.Once
	lost      chan struct{} // Closed once lossErr is set.
	lossErr   error

	// A release would block its thread during a fence's request, so it waits for requests here.
	requests sync.RWMutex
	ending   bool          // Guarded by requests.
	ended    chan struct{} // Closed once endErr is set.
	endErr   error
}

// A Holding is what a lease holds of one lock.
type Holding struct {
	// Name is the lock's name. It is also the name of the fence for ReadToken.
	Name string
	// Fence is the name of the fence for Token: Name, or for a permit the name of its slot.
	Fence string
	// Token is the fencing token for writes, or 0 for a read lock.
	Token uint64
	// ReadToken is the token for the read functions of a fence. It is 0 for an exclusive lock, and
	// with [SlotsOnly]. Never use it for a write.
	ReadToken uint64
	// Slot is a permit's slot, from 0 and below the limit. Otherwise it is -1.
	Slot int
}

var errReleased = newError(ErrClosed, "the lease has been released or detached")

// newLease takes over the result of an acquire or a campaign.
func (s *Store) newLease(ctx context.Context, granted result, members []Member, scheduled bool) (*Lease, error) {
	if granted.err != nil {
		return nil, explainClosed(granted.err, errStoreClosed)
	}
	l := &Lease{handle: granted.lease, threads: s.threads, lost: make(chan struct{}), ended: make(chan struct{})}
	l.address = s.address
	l.members = slices.Clone(members)
	l.ctx, l.cancel = context.WithCancelCause(l.enclose(context.WithoutCancel(ctx)))
	err := l.readHoldings(members)
	if err == nil && scheduled {
		err = l.readPeriod()
	}
	if err != nil {
		_ = l.free()
		return nil, err
	}
	if inBubble() {
		l.watchInBubble(time.Now())
		return l, nil
	}
	stopping := start(func(_ *arena, done completion) status {
		return C.tenure_client_wait_stopping_async(l.handle, done.callback, done.data)
	})
	stopWatchdog.add(l)
	go func() {
		l.stop(l.explain((<-stopping).err))
		stopWatchdog.remove(l)
	}()
	return l, nil
}

func (l *Lease) readHoldings(members []Member) error {
	l.holdings = make([]Holding, len(members))
	for i, member := range members {
		var held C.tenure_client_holding
		err := l.call(func(*arena) status { return C.tenure_client_get_holding(l.handle, C.size_t(i), &held) })
		fence := member.Name
		if err == nil && held.slot >= 0 {
			fence, err = SlotName(member.Name, int(held.slot))
		}
		if err != nil {
			return err
		}
		l.holdings[i] = Holding{
			Name: member.Name, Fence: fence, Token: uint64(held.token), ReadToken: uint64(held.read_token), Slot: int(held.slot),
		}
	}
	return nil
}

func (l *Lease) readPeriod() error {
	var start, end C.int64_t
	err := l.call(func(*arena) status { return C.tenure_client_get_period(l.handle, &start, &end) })
	l.start, l.end = time.Unix(int64(start), 0).UTC(), time.Unix(int64(end), 0).UTC()
	return err
}

func (l *Lease) call(f cFunc) error { return l.explain(call(f)) }

// explain adds what the lease knows to a new error of the C library.
func (l *Lease) explain(err error) error {
	if failure, ok := err.(*Error); ok && (failure.kind == ErrStopping || failure.kind == ErrLeaseLost) {
		failure.commits = &l.commits
	}
	return explainClosed(err, errReleased)
}

// Token returns the fencing token, which stays the same for the whole lease and after its end. Send
// it with every write. It is below 2^63, so it fits an SQL bigint.
//
// A read lock and a lease of several locks have no such token, and return 0, which no fence
// accepts. Use [Lease.Holdings] for those.
func (l *Lease) Token() uint64 {
	if len(l.holdings) != 1 {
		return 0
	}
	return l.holdings[0].Token
}

// Holdings returns the tokens of each lock, in the order of the members. Only a multi-lock has more
// than one.
func (l *Lease) Holdings() []Holding { return slices.Clone(l.holdings) }

// Period returns the start and the end of the job's period in UTC, if the lease has one.
func (l *Lease) Period() (start, end time.Time, ok bool) { return l.start, l.end, !l.end.IsZero() }
