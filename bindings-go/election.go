package tenure

// #include <tenure_client.h>
import "C"

import (
	"context"
	"errors"
)

// A Leader is the holder of an election's lock.
type Leader struct {
	Token uint64 // The fencing token of the leadership.
	Value string // What the leader has published.
}

// takeLeader frees the value, and returns nil if there is no leader.
func takeLeader(leader C.tenure_client_leader) *Leader {
	if leader.value == nil {
		return nil
	}
	return &Leader{Token: uint64(leader.token), Value: takeString(leader.value, leader.value_length)}
}

// Campaign is like [Store.Acquire], and then publishes value, such as this process's address. The
// holder of the lease is the leader of the election name. Release the lease to resign.
func (s *Store) Campaign(ctx context.Context, name, value string, options ...Option) (*Lease, error) {
	settings, err := newSettings(options)
	switch {
	case err != nil:
		return nil, err
	case settings.mode != Mode{}:
		return nil, invalid("an election takes no mode: its leader is alone")
	case settings.schedule != nil:
		return nil, invalid("an election takes no period")
	}
	s.warnOfNesting(ctx, []Member{{Name: name}})
	granted := awaitGrant(ctx, settings, func(memory *arena, canceller C.tenure_client_canceller, done completion) status {
		return C.tenure_client_campaign_async(s.handle, memory.text(name), size(name), memory.text(value), size(value),
			settings.toC(memory, canceller), settings.timeout, done.callback, done.data)
	})
	lease, err := s.newLease(ctx, granted, []Member{{Name: name}}, false)
	if err != nil {
		return nil, err
	}
	lease.leads = true
	wakeBubble(leaderChanged)
	return lease, nil
}

// Proclaim publishes a new value for a leadership. It returns at once, and the value is written as
// soon as the store is reachable.
func (l *Lease) Proclaim(value string) error {
	if !l.leads {
		return invalid("only a lease from Campaign or Lead can publish a value")
	}
	defer wakeBubble(leaderChanged)
	return l.call(func(memory *arena) status {
		return C.tenure_client_proclaim(l.handle, memory.text(value), size(value))
	})
}

// Leader reads the leader of the election name. It returns nil if there is none.
func (s *Store) Leader(ctx context.Context, name string) (*Leader, error) {
	return blocking(ctx, s.threads, func() (*Leader, error) {
		var leader C.tenure_client_leader
		err := s.invoke(func(memory *arena) status {
			return C.tenure_client_get_leader(s.handle, memory.text(name), size(name), &leader)
		})
		return takeLeader(leader), err
	}, nil)
}

// An Observer follows the leader of an election, without campaigning.
type Observer struct {
	handle C.tenure_client_observer
}

var errObserverClosed = newError(ErrClosed, "the observer is closed")

// Observe returns an observer of the election name. It sends no request. Close the observer when it
// is no longer needed.
func (s *Store) Observe(name string) (*Observer, error) {
	var handle C.tenure_client_observer
	err := call(func(memory *arena) status {
		return C.tenure_client_observe(s.handle, memory.text(name), size(name), &handle)
	})
	if err != nil {
		return nil, explainClosed(err, errStoreClosed)
	}
	return &Observer{handle}, nil
}

// Next waits for a new leader or a new value, or returns nil when a leadership ends. The first change
// is the current leader, if there is one.
//
// The store is read about once a second, and only during these calls. If several goroutines wait,
// one of them gets each change.
func (o *Observer) Next(ctx context.Context) (*Leader, error) {
	change := o.next(ctx)
	if errors.Is(change.err, errCancelled) {
		return nil, errObserverClosed
	}
	return change.leader, explainClosed(change.err, errObserverClosed)
}

func (o *Observer) next(ctx context.Context) result {
	if inBubble() {
		return o.nextInBubble(ctx)
	}
	return await(ctx, func(_ *arena, canceller C.tenure_client_canceller, done completion) status {
		return C.tenure_client_observer_next_async(o.handle, canceller, done.callback, done.data)
	})
}

// Close makes current and later calls of [Observer.Next] fail with [ErrClosed].
func (o *Observer) Close() error {
	defer wakeBubble(leaderChanged)
	return explainClosed(call(func(*arena) status { return C.tenure_client_observer_close(o.handle) }), errObserverClosed)
}
