package tenure

// #include <tenure_client.h>
import "C"

import "context"

// Acquire waits for the lock name, and returns a lease that is renewed until you release it. Prefer
// [Store.With] unless the lease must outlive a function.
//
// ctx bounds only the wait: the work must watch [Lease.Context]. Locks are not re-entrant, so two
// goroutines exclude each other just as two processes do. After an error there is nothing to release.
func (s *Store) Acquire(ctx context.Context, name string, options ...Option) (*Lease, error) {
	settings, err := newSettings(options)
	if err != nil {
		return nil, err
	}
	return s.acquire(ctx, []Member{{name, settings.mode}}, settings)
}

// AcquireAll is like [Store.Acquire] for several locks with different names: all or none. Two such
// calls never deadlock, whatever the order of their members. The one lease ends when any member's
// does. A period belongs to the first member.
func (s *Store) AcquireAll(ctx context.Context, members []Member, options ...Option) (*Lease, error) {
	settings, err := newMultiSettings(members, options)
	if err != nil {
		return nil, err
	}
	return s.acquire(ctx, members, settings)
}

func newMultiSettings(members []Member, options []Option) (*settings, error) {
	settings, err := newSettings(options)
	switch {
	case err != nil:
		return nil, err
	case len(members) == 0:
		return nil, invalid("a multi-lock needs at least one member")
	case settings.mode != Mode{}:
		return nil, invalid("a multi-lock takes no mode as an option: set the Mode of each member")
	}
	return settings, nil
}

func (s *Store) acquire(ctx context.Context, members []Member, settings *settings) (*Lease, error) {
	if err := checkModes(members); err != nil {
		return nil, err
	}
	s.warnOfNesting(ctx, members)
	granted := awaitGrant(ctx, settings, func(memory *arena, canceller C.tenure_client_canceller, done completion) status {
		all := make([]C.tenure_client_member, len(members))
		for i, member := range members {
			all[i] = member.toC(memory)
		}
		return C.tenure_client_acquire_async(s.handle, &all[0], C.size_t(len(all)), settings.schedule,
			settings.toC(memory, canceller), settings.timeout, done.callback, done.data)
	})
	return s.newLease(ctx, granted, members, settings.schedule != nil)
}
