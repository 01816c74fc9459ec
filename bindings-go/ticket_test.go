package tenure_test

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"tenure"
)

func TestATicketExtendsAndReleasesOnlyItsOwnGrant(t *testing.T) {
	f := onRedis(t)
	var text string
	var token uint64
	f.ok(f.store.With(f.ctx, "export", func(ctx context.Context, lease *tenure.Lease) error {
		ticket, err := lease.Detach()
		f.is(context.Cause(ctx), tenure.ErrClosed)
		text, token = ticket.Expose(), lease.Token()
		f.require(ticket.Token() == token, "%v", ticket)
		return err
	}, tenure.TTL(10*time.Minute)))

	ticket, err := tenure.ParseTicket(text)
	f.ok(err)
	f.require(ticket.Token() == token && f.busy("export"), "%v", ticket)
	remaining, err := f.store.ExtendTicket(f.ctx, ticket, time.Hour)
	f.ok(err)
	f.require(remaining > 10*time.Minute && remaining < time.Hour, "remaining: %v", remaining)
	f.ok(errorOf(f.store.ExtendTicket(f.ctx, ticket, 0)))
	f.is(errorOf(f.store.ExtendTicket(f.ctx, ticket, time.Microsecond)), tenure.ErrInvalidArgument, "1ms")
	f.ok(f.store.ReleaseTicket(f.ctx, ticket))

	next := f.take("export")
	f.is(errorOf(f.store.ExtendTicket(f.ctx, ticket, 0)), tenure.ErrLeaseLost)
	f.is(f.store.ReleaseTicket(f.ctx, ticket), tenure.ErrLeaseLost)
	f.ok(next.Release())
	f.is(errorOf(tenure.ParseTicket(text[:40])), tenure.ErrInvalidArgument, "truncated")
	f.is(errorOf(tenure.ParseTicket(text+"\x00")), tenure.ErrInvalidArgument, "NUL")
	f.is(f.store.ReleaseTicket(f.ctx, tenure.Ticket{}), tenure.ErrInvalidArgument, "ticket")
}

func TestAFailedDetachKeepsTheLease(t *testing.T) {
	f := onFolder(t)
	lease := f.take("lock")
	err := errorOf(lease.Detach())
	f.is(err, tenure.ErrUnsupported, "tickets")
	f.is(err, errors.ErrUnsupported)
	f.ok(lease.Context().Err())
	f.require(f.busy("lock"), "the lock is free")
	f.ok(lease.Release())
}

func TestATicketIsNeverPrinted(t *testing.T) {
	f := onRedis(t)
	lease := f.take("lock")
	shown := fmt.Sprintf(`"ticket":"ticket for token %d"`, lease.Token())
	ticket, err := lease.Detach()
	f.ok(err)
	var output bytes.Buffer
	for _, value := range []any{ticket, &ticket, struct{ hidden tenure.Ticket }{ticket}, struct{ Shown tenure.Ticket }{ticket}} {
		fmt.Fprintf(&output, "%v %+[1]v %#[1]v %[1]s %[1]q\n", value)
		slog.New(slog.NewTextHandler(&output, nil)).Info("", "ticket", value)
		slog.New(slog.NewJSONHandler(&output, nil)).Info("", "ticket", value)
	}
	f.require(!strings.Contains(output.String(), ticket.Expose()[20:40]), "%s", &output)
	f.require(strings.Contains(output.String(), shown), "%s", &output)
	f.is(errorOf(json.Marshal(ticket)), tenure.ErrInvalidArgument, "Expose")
}
