package tenure

// #include <tenure_client.h>
import "C"

import (
	"context"
	"errors"
	"fmt"
	"time"
)

// A fencedCall carries out the actions of its stepper.
type fencedCall struct {
	steps  stepper
	client client
	// lease is nil for a received token, and until acquire has been called.
	lease   *Lease
	acquire func() (*Lease, error)

	// waits governs the cancellable actions before the block. A loss of the lease ends it too.
	waits    context.Context
	endWaits context.CancelFunc
	place    *queuePlace

	// ownErr is the error of the acquire or the block, and clientErr the first of the last transaction.
	ownErr, clientErr error

	isCounted, hasCommitted, isUnknown bool
}

// rollbackWait keeps a silent server from holding up a call that has failed, and its lock with it. The
// transaction cannot commit any more, and a successor waits for it at the fence.
const rollbackWait = 5 * time.Second

var errTimeLimit = newError(ErrLeaseLost, "the lease was lost: it reached its time limit (at_most)")

func (c *fencedCall) run(ctx context.Context) error {
	c.waits, c.endWaits = context.WithCancel(ctx)
	defer c.end(ctx) // Also for a panic or Goexit in the block.
	if c.lease != nil {
		c.adopt(c.lease)
	}

	var last answer
	for {
		next, err := c.steps.step(last)
		if err != nil {
			return c.explain(ctx, err)
		}
		if next.kind >= C.TENURE_CLIENT_FENCED_COMMITTED {
			return c.conclude(next)
		}
		last = c.perform(ctx, next)
	}
}

func (c *fencedCall) adopt(lease *Lease) {
	c.lease = lease
	lease.commits.recordCall()
	go func() {
		_ = lease.WaitLost(c.waits)
		c.endWaits()
	}()
}

func (c *fencedCall) end(ctx context.Context) {
	c.endWaits()
	c.rollBack(ctx)
	if c.isCounted {
		c.lease.commits.close(c.hasCommitted, c.isUnknown)
	}

	// In this order, the next call of the queue finds the stepper's turn free.
	c.steps.free()
	if c.place != nil {
		c.place.leave()
	}
}

func (c *fencedCall) perform(ctx context.Context, next action) answer {
	if next.kind == C.TENURE_CLIENT_FENCED_ACQUIRE {
		return c.acquireLease()
	}
	if !next.isCancellable {
		return c.useClient(context.WithoutCancel(ctx), next)
	}
	if c.waits.Err() != nil {
		return answer{kind: C.TENURE_CLIENT_FENCED_CANCELLED}
	}

	switch next.kind {
	case C.TENURE_CLIENT_FENCED_WAIT:
		if c.place == nil {
			c.place = joinQueue(next.queue)
		}
		return c.wait(c.place.isFirst, next.duration)
	case C.TENURE_CLIENT_FENCED_PAUSE:
		return c.wait(nil, next.duration)
	case C.TENURE_CLIENT_FENCED_RUN_BLOCK:
		return c.runBlock(ctx, next.duration)
	default:
		return c.useClient(c.waits, next)
	}
}

func (c *fencedCall) acquireLease() answer {
	lease, err := c.acquire()
	if err != nil {
		c.ownErr = err
		return answer{kind: C.TENURE_CLIENT_FENCED_FAILED}
	}
	c.adopt(lease)
	return answer{lease: lease.handle}
}

func (c *fencedCall) wait(event <-chan struct{}, limit time.Duration) answer {
	// An event that has happened counts even if the limit is 0.
	select {
	case <-event:
		return answer{}
	default:
	}

	timer := time.NewTimer(limit)
	defer timer.Stop()
	select {
	case <-event:
		return answer{}
	case <-timer.C:
		return answer{kind: C.TENURE_CLIENT_FENCED_FAILED}
	case <-c.waits.Done():
		return answer{kind: C.TENURE_CLIENT_FENCED_CANCELLED}
	}
}

func (c *fencedCall) runBlock(ctx context.Context, limit time.Duration) answer {
	ctx = c.steps.enclose(ctx)
	if c.lease != nil {
		// In this order, either the block does not run, or the error of a loss knows of it.
		c.lease.commits.open()
		c.isCounted = true
		if _, err := c.lease.Remaining(); err != nil {
			return answer{kind: C.TENURE_CLIENT_FENCED_CANCELLED}
		}
		ctx = c.lease.enclose(ctx)
	}

	if limit != Forever {
		var cancel context.CancelCauseFunc
		ctx, cancel = context.WithCancelCause(ctx)
		defer cancel(nil)
		timer := time.AfterFunc(limit, func() { cancel(errTimeLimit) })
		defer timer.Stop()
	}

	if c.ownErr = c.client.runBlock(ctx); c.ownErr != nil {
		return answer{kind: C.TENURE_CLIENT_FENCED_FAILED}
	}
	return answer{}
}

func (c *fencedCall) useClient(ctx context.Context, next action) answer {
	row, err := c.send(ctx, next)
	switch {
	case err == nil:
		return answer{cells: row}
	case ctx.Err() != nil:
		return answer{kind: C.TENURE_CLIENT_FENCED_CANCELLED}
	case err == errTransactionEnded:
		return answer{kind: C.TENURE_CLIENT_FENCED_ENDED}
	case err == errAlreadyOpen:
		return answer{kind: C.TENURE_CLIENT_FENCED_ALREADY_OPEN}
	}

	if c.clientErr == nil {
		c.clientErr = err
	}
	return answer{kind: C.TENURE_CLIENT_FENCED_FAILED, cells: []string{c.client.code(err)}}
}

func (c *fencedCall) send(ctx context.Context, next action) ([]string, error) {
	switch next.kind {
	case C.TENURE_CLIENT_FENCED_BEGIN:
		c.clientErr = nil
		return nil, c.client.begin(ctx, next.isolation)
	case C.TENURE_CLIENT_FENCED_QUERY:
		return c.client.query(ctx, next.text, next.values)
	case C.TENURE_CLIENT_FENCED_EXECUTE:
		return nil, c.client.execute(ctx, next.text, next.values)
	case C.TENURE_CLIENT_FENCED_COMMIT:
		return nil, c.client.commit(ctx)
	case C.TENURE_CLIENT_FENCED_ROLL_BACK:
		c.rollBack(ctx)
		return nil, nil
	default:
		return nil, fmt.Errorf("the C library asks for the unknown action %d", next.kind)
	}
}

func (c *fencedCall) rollBack(ctx context.Context) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), rollbackWait)
	defer cancel()
	c.client.rollBack(ctx)
}

// conclude returns the error for an outcome.
func (c *fencedCall) conclude(outcome action) error {
	var kind error
	switch outcome.kind {
	case C.TENURE_CLIENT_FENCED_COMMITTED:
		c.hasCommitted = true
		return nil
	case C.TENURE_CLIENT_FENCED_OWN_ERROR:
		return c.ownErr
	case C.TENURE_CLIENT_FENCED_TIMEOUT:
		return newError(ErrFenceTimeout, outcome.text)
	case C.TENURE_CLIENT_FENCED_REFUSED:
		return newError(ErrFenceRefused, outcome.text)
	case C.TENURE_CLIENT_FENCED_NOT_COMMITTED:
		return newError(ErrNotCommitted, outcome.text)
	case C.TENURE_CLIENT_FENCED_COMMIT_UNKNOWN:
		c.isUnknown = true
		kind = ErrCommitUnknown
	}

	if c.clientErr == nil {
		return newError(kind, outcome.text)
	}
	return fmt.Errorf("%w: %w", newError(kind, outcome.text), c.clientErr)
}

// explain returns the error for an outcome that has a status.
func (c *fencedCall) explain(ctx context.Context, err error) error {
	if errors.Is(err, errCancelled) {
		return contextError(ctx, "the fenced transaction was cancelled, and did not commit")
	}
	if c.lease == nil {
		return err
	}
	// Only a block that has outlasted its time limit leaves an error of its own here.
	return combine(ctx, c.lease.explain(err), c.ownErr)
}
