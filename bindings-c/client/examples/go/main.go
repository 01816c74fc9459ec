// Works under a lock for some seconds. Exits with 1 if the work was cut short.
//
//	go run . URL LOCK SECONDS
package main

import (
	"context"
	"fmt"
	"os"
	"strconv"
	"time"

	"hold/tenure"
)

func main() {
	if len(os.Args) != 4 {
		os.Exit(fail(2, "usage", "hold URL LOCK SECONDS"))
	}
	seconds, _ := strconv.Atoi(os.Args[3])
	os.Exit(run(os.Args[1], os.Args[2], seconds))
}

func run(url, name string, seconds int) int {
	store, err := tenure.Connect(url)
	if err != nil {
		return fail(2, "not acquired", err)
	}
	defer store.Close()

	wait, cancel := context.WithTimeout(context.Background(), time.Minute)
	lease, err := store.Acquire(wait, name, 10*time.Second, 2*time.Second)
	cancel() // This context bounds only the wait.
	if err != nil {
		return fail(2, "not acquired", err)
	}
	defer lease.Release()
	fmt.Println("acquired with token", lease.Token)

	for step := 0; step < seconds; step++ {
		fmt.Println("writing with token", lease.Token)
		select {
		case <-lease.Context().Done():
			return fail(1, "stopped", lease.Err())
		case <-time.After(time.Second):
		}
	}
	if err := lease.Release(); err != nil {
		return fail(1, "stopped", err)
	}
	fmt.Println("released")
	return 0
}

func fail(code int, what string, why any) int {
	fmt.Fprintf(os.Stderr, "%s: %v\n", what, why)
	return code
}
