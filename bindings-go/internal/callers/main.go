// Many goroutines that each acquire and release their own lock. The benchmark `names` starts this
// with the store's URL, and describes the lines that it reads and prints.
package main

import (
	"bufio"
	"context"
	"fmt"
	"log"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"tenure"
)

func main() {
	store, err := tenure.Connect(context.Background(), os.Args[1])
	if err != nil {
		log.Fatal(err)
	}
	defer store.Close()

	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		var callers, milliseconds int
		if _, err := fmt.Sscan(lines.Text(), &callers, &milliseconds); err != nil {
			log.Fatal(err)
		}
		fmt.Println(round(store, callers, time.Duration(milliseconds)*time.Millisecond))
	}
}

// round returns how many pairs the callers have completed.
func round(store *tenure.Store, callers int, length time.Duration) int64 {
	end := time.Now().Add(length)
	var pairs atomic.Int64
	var running sync.WaitGroup
	for caller := 0; caller < callers; caller++ {
		name := fmt.Sprint("bench-", caller)
		running.Add(1)
		go func() {
			defer running.Done()
			for time.Now().Before(end) {
				pair(store, name)
				pairs.Add(1)
			}
		}()
	}
	running.Wait()
	return pairs.Load()
}

func pair(store *tenure.Store, name string) {
	lease, err := store.Acquire(context.Background(), name)
	if err == nil {
		err = lease.Release()
	}
	if err != nil {
		log.Fatal(err)
	}
}
