// The program for tenure-driver-check on the Go module, with the names in turn.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"time"

	"tenure"
)

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func main() {
	ctx, ttl := context.Background(), must(time.ParseDuration(os.Args[2]+"ms"))
	store := must(tenure.Connect(ctx, "redis://127.0.0.1:"+os.Args[1]))
	defer store.Close()
	for _, name := range os.Args[4:] {
		lease := must(store.Acquire(ctx, name, tenure.TTL(ttl)))
		for left := ttl.Milliseconds() / 5; left > 0; left-- {
			if lease.Check() != nil || lease.Context().Err() != nil {
				fmt.Println("stop", name, lease.Token())
				break
			}
			fmt.Println("step", name, lease.Token())
			time.Sleep(10 * time.Millisecond)
		}
		if err := lease.Release(); err != nil {
			log.Print(err)
		}
	}
}
