package databases

import (
	"context"
	"strings"
	"testing"

	"tenure"
)

func TestAReceivedTokenSharesTheFenceOfItsLock(t *testing.T) {
	each(t, func(f *fixture) {
		holder := f.holder(2)
		f.ok(holder.Fenced(f.ctx, f.deposit()))
		f.is(tenure.Fenced(f.ctx, f.name, 1, f.forbidden()), tenure.ErrStaleToken)
		f.ok(tenure.Fenced(f.ctx, f.name, 2, f.deposit()))

		// The token is installed even though its block fails.
		f.is(tenure.Fenced(f.ctx, f.name, 3, f.deposit(fail)), errBlock)
		f.is(holder.Fenced(f.ctx, f.forbidden()), tenure.ErrStaleToken)
		f.hasTotal(2)
	})
}

func TestAnEarlierTokenCannotOverwriteALaterOnesWrite(t *testing.T) {
	each(t, func(f *fixture) {
		var later <-chan error
		startLater := do(func() {
			later = spawn(func() error {
				return tenure.Fenced(f.ctx, f.name, 43, f.db.transaction(statement("UPDATE counters SET total = 43")))
			})
		})

		f.ok(tenure.Fenced(f.ctx, f.name, 42, f.deposit(startLater, statement("UPDATE counters SET total = 42"))))
		f.ok(<-later)
		f.is(tenure.Fenced(f.ctx, f.name, 42, f.forbidden()), tenure.ErrStaleToken)
		f.hasTotal(43)
	})
}

func TestATicketHasAllThatItTakes(t *testing.T) {
	each(t, func(f *fixture) {
		ticket, err := f.holder(2).Detach()
		f.ok(err)
		f.ok(tenure.Fenced(f.ctx, f.name, ticket.Token(), f.deposit(func(ctx context.Context, _ session) error {
			f.require(tenure.LeaseFromContext(ctx) == nil, "a received token has a lease")
			return nil
		})))
		f.is(f.holder(1).Fenced(f.ctx, f.forbidden()), tenure.ErrStaleToken)
	})
}

func TestAnOverlongNameIsRefusedOnAServer(t *testing.T) {
	each(t, func(f *fixture) {
		name := strings.Repeat("n", 4097)
		if f.server == sqlite {
			f.ok(tenure.Fenced(f.ctx, name, 1, f.deposit()))
			return
		}

		err := tenure.Fenced(f.ctx, name, 1, f.forbidden())
		f.is(err, tenure.ErrInvalidArgument, "at most 4096 bytes")
		f.require(len(err.Error()) < 500, "the error quotes the whole name")
	})
}

func TestABadNameOrTokenIsRefused(t *testing.T) {
	each(t, func(f *fixture) {
		f.is(tenure.Fenced(f.ctx, "", 1, f.forbidden()), tenure.ErrInvalidArgument)
		f.is(tenure.Fenced(f.ctx, f.name, 0, f.forbidden()), tenure.ErrInvalidArgument, "token")
		f.is(tenure.Fenced(f.ctx, f.name, 1<<63, f.forbidden()), tenure.ErrInvalidArgument, "token")
	})
}
