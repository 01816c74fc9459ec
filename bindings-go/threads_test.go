package tenure_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strconv"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"tenure"
)

const (
	waiters     = 1000
	threadLimit = 50
)

func TestAThousandWaitersForOneNameNeedFewThreads(t *testing.T) {
	onBoth(t, func(f *fixture) { f.Log(f.startRole("waiters for one name").wait(f, 0)) })
}

func TestAThousandWaitersForAThousandNamesNeedFewThreads(t *testing.T) {
	onBoth(t, func(f *fixture) { f.Log(f.startRole("waiters for all names").wait(f, 0)) })
}

func TestAThousandRequestsToAFrozenRedisNeedFewThreads(t *testing.T) {
	f := onRedis(t)
	f.Log(f.startRole("requests", "REDIS_PID="+strconv.Itoa(f.redis.command.Process.Pid)).wait(f, 0))
}

func countThreads() int {
	threads, _ := os.ReadDir("/proc/self/task")
	return len(threads)
}

// withFewThreads fails if the process reaches the limit while f runs.
func withFewThreads(f func() error) error {
	finished := spawn(f)
	for most, running := 0, true; ; {
		if most = max(most, countThreads()); most == 0 || most >= threadLimit {
			return fmt.Errorf("%d threads", most)
		}
		if !running {
			fmt.Printf("at most %d threads", most)
			return nil
		}
		select {
		case err := <-finished:
			if err != nil {
				return err
			}
			running = false
		case <-time.After(5 * time.Millisecond):
		}
	}
}

// crowd lets all waiters wait twice: until they are cancelled, and until the locks are released.
func crowd(ctx context.Context, store *tenure.Store, names int) error {
	// A folder's grant has a thread while it writes, so there only the waits for many names count.
	whole, firstWait := withFewThreads, func(f func() error) error { return f() }
	if names > 1 && store.Guarantees().Tenancy == tenure.TenancySession {
		whole, firstWait = firstWait, whole
	}
	return whole(func() error {
		holders := make([]*tenure.Lease, names)
		err := inParallel(names, func(i int) (err error) {
			holders[i], err = store.Acquire(ctx, strconv.Itoa(i), longTTL)
			return err
		})
		// The threads of these grants are still ending, and others may start meanwhile.
		for err == nil && countThreads() >= threadLimit-5 {
			time.Sleep(20 * time.Millisecond)
			err = ctx.Err()
		}
		if err != nil {
			return err
		}
		var grants atomic.Int32
		// wait calls meanwhile once the waiters have waited for a while, and then cancels them.
		wait := func(meanwhile func() error) error {
			ctx, cancel := context.WithCancel(ctx)
			defer cancel()
			var started sync.WaitGroup
			started.Add(waiters)
			waiting := spawn(func() error {
				return inParallel(waiters, func(i int) error {
					started.Done()
					err := store.With(ctx, strconv.Itoa(i%names), succeed, longTTL)
					if err == nil {
						grants.Add(1)
					} else if !errors.Is(err, context.Canceled) {
						return err
					}
					return nil
				})
			})
			started.Wait()
			time.Sleep(2 * time.Second)
			if early := grants.Load(); early != 0 {
				return fmt.Errorf("%d waiters did not wait", early)
			}
			err := meanwhile()
			cancel()
			return errors.Join(err, <-waiting)
		}
		if err := firstWait(func() error { return wait(func() error { return nil }) }); err != nil {
			return err
		}
		return wait(func() error {
			err := inParallel(names, func(i int) error {
				if err := holders[i].Release(); !errors.Is(err, tenure.ErrUnconfirmed) {
					return err
				}
				return nil
			})
			// The grants of one name follow each other, so only the first ones are awaited.
			for err == nil && int(grants.Load()) < max(names, 10) {
				time.Sleep(20 * time.Millisecond)
				err = ctx.Err()
			}
			return err
		})
	})
}

func manyRequests(ctx context.Context, store *tenure.Store) error {
	server, err := strconv.Atoi(os.Getenv("REDIS_PID"))
	if err != nil {
		return err
	}
	if err := syscall.Kill(server, syscall.SIGSTOP); err != nil {
		return err
	}
	defer syscall.Kill(server, syscall.SIGCONT)
	for !isPaused(server) && ctx.Err() == nil {
		time.Sleep(10 * time.Millisecond)
	}
	return withFewThreads(func() error {
		ctx, cancel := context.WithTimeout(ctx, 3*time.Second)
		defer cancel()
		return inParallel(waiters, func(int) error {
			_, err := store.Status(ctx, "lock")
			if !errors.Is(err, context.DeadlineExceeded) && !errors.Is(err, tenure.ErrUnreachable) {
				return fmt.Errorf("a request returned %v", err)
			}
			return nil
		})
	})
}
