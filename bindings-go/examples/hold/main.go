// Hold works under a lock for some seconds. It exits with 1 if the work was cut short.
//
//	go run ./examples/hold URL LOCK SECONDS
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strconv"
	"time"

	"tenure"
)

func main() {
	os.Exit(run(os.Args[1:]))
}

func run(args []string) int {
	const usage = "hold URL LOCK SECONDS"
	if len(args) != 3 {
		return fail(2, "usage", usage)
	}
	seconds, err := strconv.Atoi(args[2])
	if err != nil {
		return fail(2, "usage", usage)
	}
	ctx := context.Background()
	store, err := tenure.Connect(ctx, args[0])
	if err != nil {
		return fail(2, "not acquired", err)
	}
	defer store.Close()

	lease, err := store.Acquire(ctx, args[1], tenure.TTL(10*time.Second), tenure.Grace(2*time.Second))
	if err != nil {
		return fail(2, "not acquired", err)
	}
	defer lease.Release()
	fmt.Println("acquired with token", lease.Token())

	if err := work(lease.Context(), lease.Token(), seconds); err != nil {
		return fail(1, "stopped", err)
	}
	if err := lease.Release(); errors.Is(err, tenure.ErrLeaseLost) {
		return fail(1, "stopped", err)
	}
	fmt.Println("released")
	return 0
}

func work(ctx context.Context, token uint64, seconds int) error {
	for step := 0; step < seconds; step++ {
		fmt.Println("writing with token", token) // Send the token with every write.
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-time.After(time.Second):
		}
	}
	return nil
}

func fail(code int, what string, why any) int {
	fmt.Fprintf(os.Stderr, "%s: %v\n", what, why)
	return code
}
