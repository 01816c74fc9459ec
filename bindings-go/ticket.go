package tenure

// #include <tenure_client.h>
import "C"

import (
	"context"
	"fmt"
	"log/slog"
	"time"
)

// A Ticket lets any process extend or release a detached lease. It is a secret, and only
// [Ticket.Expose] reveals it. Two processes with one ticket are two holders with one token.
type Ticket struct {
	// A pointer, because fmt prints the fields of a Ticket that is in an unexported field.
	text  *string
	token uint64
}

// ParseTicket reads the text of [Ticket.Expose], or a ticket from another language or the command.
func ParseTicket(text string) (Ticket, error) {
	if err := load(); err != nil {
		return Ticket{}, err
	}
	if err := checkText("the ticket", text); err != nil {
		return Ticket{}, err
	}
	var token C.uint64_t
	err := call(func(memory *arena) status { return C.tenure_client_ticket_token(memory.text(text), &token) })
	if err != nil {
		return Ticket{}, err
	}
	return Ticket{&text, uint64(token)}, nil
}

// Token returns the fencing token of the ticket's lease.
func (t Ticket) Token() uint64 { return t.token }

// Expose returns the ticket's text. Keep it out of logs and command lines.
func (t Ticket) Expose() string {
	if t.text == nil {
		return ""
	}
	return *t.text
}

// String describes the ticket without revealing it.
func (t Ticket) String() string { return fmt.Sprintf("ticket for token %d", t.token) }

// LogValue implements [slog.LogValuer] with the same description.
func (t Ticket) LogValue() slog.Value { return slog.StringValue(t.String()) }

// MarshalText always fails, so that an encoder neither leaks a ticket nor drops it in silence.
func (t Ticket) MarshalText() ([]byte, error) {
	return nil, invalid("a ticket is a secret: encode the result of its Expose method")
}

// Detach stops renewing the lease, leaves it in the store until its TTL has passed, and returns its
// ticket. The lease's context is cancelled, and nothing releases it afterwards, not even [Store.With].
// It takes no context, because an abandoned call would lose the ticket.
//
// After an error the lease is unchanged. [ErrUnreachable] means that its last renewal failed, and
// [ErrUnsupported] that it is not a plain exclusive lock on a store with tickets.
func (l *Lease) Detach() (Ticket, error) {
	return blocking(context.Background(), l.threads, func() (Ticket, error) {
		l.requests.Lock()
		defer l.requests.Unlock()
		if l.ending {
			return Ticket{}, errReleased
		}
		var ticket *C.char
		if err := invoke(func(*arena) status { return C.tenure_client_detach(l.handle, &ticket) }); err != nil {
			return Ticket{}, err
		}
		l.stop(errReleased)
		l.ending = true
		close(l.ended)
		text := takeText(ticket)
		return Ticket{&text, l.Token()}, nil
	}, nil)
}

// ExtendTicket makes the ticket's lease last for at least ttl from now, or with 0 for its own TTL. It
// never shortens the lease, and returns how long the caller can rely on it. It fails with
// [ErrLeaseLost] if the lease has ended.
func (s *Store) ExtendTicket(ctx context.Context, ticket Ticket, ttl time.Duration) (time.Duration, error) {
	ms, err := milliseconds("the TTL", ttl)
	if ttl != 0 && err != nil {
		return 0, err
	}
	return blocking(ctx, s.threads, func() (time.Duration, error) {
		var remaining C.int64_t
		err := s.invoke(func(memory *arena) status {
			return C.tenure_client_extend_ticket(s.handle, memory.text(ticket.Expose()), ms, &remaining)
		})
		return duration(remaining), err
	}, nil)
}

// ReleaseTicket releases the ticket's lease, and never a later holder's. After [ErrLeaseLost], the
// work may have overlapped with another holder's.
func (s *Store) ReleaseTicket(ctx context.Context, ticket Ticket) error {
	defer wakeBubble(lockFreed)
	return s.request(ctx, func(memory *arena) status {
		return C.tenure_client_release_ticket(s.handle, memory.text(ticket.Expose()))
	})
}
