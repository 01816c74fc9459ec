package tenure_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"time"

	"tenure"
)

// With waits for the lock, renews it while the work runs, and releases it. In production, connect to
// a server, as in "redis://127.0.0.1:6379".
func ExampleStore_With() {
	ctx := context.Background()
	store, err := tenure.Connect(ctx, "memory://example-with")
	if err != nil {
		log.Fatal(err)
	}
	defer store.Close()

	err = store.With(ctx, "nightly", func(ctx context.Context, lease *tenure.Lease) error {
		for page := 1; page <= 2; page++ {
			// The context ends one grace period before the lease can expire.
			if ctx.Err() != nil {
				return context.Cause(ctx)
			}
			fmt.Println("writing page", page)
		}
		return nil
	}, tenure.TTL(30*time.Second))
	fmt.Println("error:", err)

	// Output:
	// writing page 1
	// writing page 2
	// error: <nil>
}

// Acquire returns a lease that outlives a function. With NoWait, a held lock gives ErrBusy.
func ExampleStore_Acquire() {
	ctx := context.Background()
	store, err := tenure.Connect(ctx, "memory://example-acquire")
	if err != nil {
		log.Fatal(err)
	}
	defer store.Close()

	lease, err := store.Acquire(ctx, "nightly")
	if err != nil {
		log.Fatal(err)
	}
	defer lease.Release()

	// Do the work with lease.Context(), which ends before the lease does.
	_, err = store.Acquire(lease.Context(), "nightly", tenure.NoWait())
	fmt.Println("busy:", errors.Is(err, tenure.ErrBusy))

	// Output: busy: true
}

// A service that receives tokens checks them at a fence, so that a former holder's request fails.
func ExampleStore_FenceAdmit() {
	ctx := context.Background()
	store, err := tenure.Connect(ctx, "memory://example-fence")
	if err != nil {
		log.Fatal(err)
	}
	defer store.Close()

	// Two holders in a row. Each installs its token before it reads anything.
	var tokens []uint64
	for holder := 0; holder < 2; holder++ {
		err := store.With(ctx, "orders", func(ctx context.Context, lease *tenure.Lease) error {
			tokens = append(tokens, lease.Token())
			return lease.InstallFence(ctx)
		})
		if err != nil {
			log.Fatal(err)
		}
	}

	for _, token := range tokens {
		err := store.FenceAdmit(ctx, "orders", token)
		fmt.Println("stale:", errors.Is(err, tenure.ErrStaleToken))
	}

	// Output:
	// stale: true
	// stale: false
}

// Readers share a lock, and keep a writer out.
func ExampleShared() {
	ctx := context.Background()
	store, err := tenure.Connect(ctx, "memory://example-shared")
	if err != nil {
		log.Fatal(err)
	}
	defer store.Close()

	for reader := 1; reader <= 2; reader++ {
		lease, err := store.Acquire(ctx, "orders", tenure.Shared())
		if err != nil {
			log.Fatal(err)
		}
		defer lease.Release()
		fmt.Println("reader", reader, "is in")
	}

	_, err = store.Acquire(ctx, "orders", tenure.NoWait())
	fmt.Println("the writer must wait:", errors.Is(err, tenure.ErrBusy))

	// Output:
	// reader 1 is in
	// reader 2 is in
	// the writer must wait: true
}

// A semaphore admits at most as many holders as its limit.
func ExamplePermit() {
	ctx := context.Background()
	store, err := tenure.Connect(ctx, "memory://example-permit")
	if err != nil {
		log.Fatal(err)
	}
	defer store.Close()

	for export := 1; export <= 3; export++ {
		permit, err := store.Acquire(ctx, "exports", tenure.Permit(2), tenure.NoWait())
		if errors.Is(err, tenure.ErrBusy) {
			fmt.Println("export", export, "must wait")
			continue
		}
		if err != nil {
			log.Fatal(err)
		}
		defer permit.Release()
		fmt.Println("export", export, "runs")
	}

	// Output:
	// export 1 runs
	// export 2 runs
	// export 3 must wait
}

// WithAll acquires all of its locks or none. It takes them in the order of their names, so two
// payments in opposite directions do not deadlock.
func ExampleStore_WithAll() {
	ctx := context.Background()
	store, err := tenure.Connect(ctx, "memory://example-with-all")
	if err != nil {
		log.Fatal(err)
	}
	defer store.Close()

	accounts := []tenure.Member{{Name: "account:3"}, {Name: "account:7"}}
	err = store.WithAll(ctx, accounts, func(_ context.Context, lease *tenure.Lease) error {
		// Each name has its own token, for its own fence.
		for _, holding := range lease.Holdings() {
			fmt.Println("holding", holding.Name)
		}
		return nil
	})
	if err != nil {
		log.Fatal(err)
	}

	// Output:
	// holding account:3
	// holding account:7
}

// Every machine may start a job that has a period. It is repeated until one run succeeds.
func ExampleOncePer() {
	ctx := context.Background()
	store, err := tenure.Connect(ctx, "memory://example-once-per")
	if err != nil {
		log.Fatal(err)
	}
	defer store.Close()

	sendInvoices := func(context.Context, *tenure.Lease) error {
		fmt.Println("sending the invoices")
		return nil
	}

	// Due selects the period, so a start that is delayed past midnight still counts for its own day.
	scheduled := time.Now()
	for start := 0; start < 2; start++ {
		err := store.With(ctx, "invoices", sendInvoices, tenure.OncePer(24*time.Hour), tenure.Due(scheduled))
		if errors.Is(err, tenure.ErrAlreadyDone) {
			fmt.Println("already sent today")
		} else if err != nil {
			log.Fatal(err)
		}
	}

	// Output:
	// sending the invoices
	// already sent today
}

// The leader publishes a value, such as its address, which any process can read.
func ExampleStore_Lead() {
	ctx := context.Background()
	store, err := tenure.Connect(ctx, "memory://example-lead")
	if err != nil {
		log.Fatal(err)
	}
	defer store.Close()

	observer, err := store.Observe("scheduler")
	if err != nil {
		log.Fatal(err)
	}
	defer observer.Close()

	// Lead leads once, until the work returns or the leadership is lost. A service calls it in a loop.
	err = store.Lead(ctx, "scheduler", "10.0.0.7:8080", func(ctx context.Context, _ *tenure.Lease) error {
		leader, err := observer.Next(ctx)
		if err != nil {
			return err
		}
		fmt.Println("the leader is", leader.Value)
		return nil
	})
	if err != nil {
		log.Fatal(err)
	}

	// Output: the leader is 10.0.0.7:8080
}

// A ticket transfers a lease to another process, which extends and releases it.
func ExampleLease_Detach() {
	ctx := context.Background()
	store, err := tenure.Connect(ctx, "memory://example-detach")
	if err != nil {
		log.Fatal(err)
	}
	defer store.Close()

	// Nothing renews a detached lease, so its TTL must cover the time until the worker starts.
	lease, err := store.Acquire(ctx, "export", tenure.TTL(time.Hour))
	if err != nil {
		log.Fatal(err)
	}
	ticket, err := lease.Detach()
	if err != nil {
		log.Fatal(err)
	}
	message := ticket.Expose() // A secret: send it to the worker, and do not log it.

	// In the worker:
	received, err := tenure.ParseTicket(message)
	if err != nil {
		log.Fatal(err)
	}
	remaining, err := store.ExtendTicket(ctx, received, 2*time.Hour)
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println("extended:", remaining > time.Hour)
	fmt.Println("release error:", store.ReleaseTicket(ctx, received))

	// Output:
	// extended: true
	// release error: <nil>
}
