//go:build cgo

package tenure

import (
	"context"
	"errors"
)

// LeaseFromContext returns the innermost lease under which ctx was made, or nil. That is how the block
// of [Store.Fenced] reaches its token and its stop signal. It also works for the work's context in
// [Store.With], and for [Lease.Context].
func LeaseFromContext(ctx context.Context) *Lease {
	if scope := scopeOf(ctx); scope != nil {
		return scope.lease
	}
	return nil
}

// A leaseScope is a lease under which a context was made.
type leaseScope struct {
	lease *Lease
	outer *leaseScope
}

type scopeKey struct{}

func scopeOf(ctx context.Context) *leaseScope {
	scope, _ := ctx.Value(scopeKey{}).(*leaseScope)
	return scope
}

// enclose returns a context by which the calls under the lease know of it.
func (l *Lease) enclose(ctx context.Context) context.Context {
	return context.WithValue(ctx, scopeKey{}, &leaseScope{l, scopeOf(ctx)})
}

// warnOfNesting logs if a lease around ctx keeps one of members from being acquired. That is no error,
// because a goroutine that was started under the lease may rightly wait for its end.
func (s *Store) warnOfNesting(ctx context.Context, members []Member) {
	for scope := scopeOf(ctx); scope != nil; scope = scope.outer {
		lease := scope.lease
		if lease.address != s.address || !lease.seemsHeld() {
			continue
		}

		name, isNested := conflict(lease.members, members)
		if isNested && !lease.hasWarnedOfNesting.Swap(true) {
			logger().Warn("nested lock: the caller's context comes from a holder of this lock, and locks are not "+
				"re-entrant, so the call cannot succeed before that holder has ended", "lock", name)
		}
	}
}

func (l *Lease) seemsHeld() bool {
	select {
	case <-l.ended:
		return false
	default:
		cause := l.stop(nil)
		return cause == nil || errors.Is(cause, ErrStopping)
	}
}

// conflict returns the name of a wanted member that cannot be held beside a held one.
func conflict(held, wanted []Member) (name string, found bool) {
	modes := make(map[string]Mode, len(held))
	for _, member := range held {
		modes[member.Name] = member.Mode
	}

	for _, member := range wanted {
		if mode, isHeld := modes[member.Name]; isHeld && mode.excludes(member.Mode) {
			return member.Name, true
		}
	}
	return "", false
}
