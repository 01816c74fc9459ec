package tenure_test

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"tenure"
)

func TestStatusNamesTheHolder(t *testing.T) {
	onBoth(t, func(f *fixture) {
		f.require(!f.held("lock"), "a new lock is held")
		began := time.Now()
		lease := f.take("lock", tenure.Label("backup"))
		var status tenure.LockStatus
		f.eventually("the label is recorded", func() bool {
			var err error
			status, err = f.store.Status(f.ctx, "lock")
			f.ok(err)
			return status.Holders[0].Label == "backup"
		})
		host, err := os.Hostname()
		f.ok(err)
		holder := status.Holders[0]
		f.require(status.Name == "lock" && len(status.Holders) == 1 && !status.Shared && status.WaitingWriter == nil, "%+v", status)
		f.require(holder.Token == lease.Token() && holder.Host == host && holder.PID == os.Getpid(), "%+v", holder)
		f.require(holder.Since.Sub(began).Abs() < long, "%+v", holder)
		f.require(f.redis == nil && holder.Remaining < 0 || f.redis != nil && holder.Remaining > 50*time.Minute, "%+v", holder)
	})
}

func TestStatusShowsReadersAndTheWriterBehindThem(t *testing.T) {
	f := onRedis(t)
	readers := []*tenure.Lease{f.take("lock", tenure.Shared()), f.take("lock", tenure.Shared())}
	writer := spawn(func() error { return f.store.With(f.ctx, "lock", succeed) })
	f.eventually("the writer is shown", func() bool {
		status, err := f.store.Status(f.ctx, "lock")
		f.ok(err)
		f.require(status.Shared && len(status.Holders) == 2 && status.Holders[0].Since.IsZero(), "%+v", status)
		return status.WaitingWriter != nil
	})
	for _, reader := range readers {
		f.ok(reader.Release())
	}
	f.ok(receive(f, writer))
}

func TestListReadsEveryPage(t *testing.T) {
	onBoth(t, func(f *fixture) {
		if f.redis != nil {
			f.ok(f.redis.populate(100_000)) // These spread the locks over several pages.
		}
		var want, got []string
		for i := 0; i < 30; i++ {
			want = append(want, fmt.Sprintf("job:%02d", i))
			f.take(want[i])
		}
		f.take("other")
		f.ok(f.take("job:released").Release())
		locks, err := f.store.List(f.ctx, "job:")
		f.ok(err)
		for _, lock := range locks {
			got = append(got, lock.Name)
		}
		slices.Sort(got)
		f.require(slices.Equal(got, want), "got %v", got)
	})
}

func TestBreakFreesOnlyTheGivenGrant(t *testing.T) {
	f := onRedis(t)
	lease := f.take("lock", tenure.TTL(30*time.Second))
	freed, err := f.store.Break(f.ctx, "lock", lease.Token()+1)
	f.require(err == nil && !freed && f.held("lock"), "another token: %v, %v", freed, err)
	freed, err = f.store.Break(f.ctx, "lock", lease.Token())
	f.require(err == nil && freed && !f.held("lock"), "its token: %v, %v", freed, err)
	f.is(f.cause(lease.Context()), tenure.ErrLeaseLost, "the store no longer has it")
}

func TestInitStoreAndSchema(t *testing.T) {
	onBoth(t, func(f *fixture) {
		f.take("lock")
		f.ok(tenure.InitStore(f.ctx, f.url))
		f.require(f.busy("lock"), "InitStore freed a lock")
		f.is(tenure.InitStore(f.ctx, "unknown://"), tenure.ErrInvalidAddress)
		sql, err := tenure.Schema("postgres")
		f.ok(err)
		f.require(strings.Contains(sql, "FUNCTION tenure_admit"), "schema: %s", sql)
	})
}

func TestGuaranteesAreReportedAndCanBeRequired(t *testing.T) {
	onBoth(t, func(f *fixture) {
		given := f.store.Guarantees()
		want := "durable, session, impossible, none"
		stronger := []tenure.Requirements{{Failover: tenure.FailoverKeeps}, {Fairness: tenure.FairnessFIFO}, {Tenancy: tenure.TenancyTTL}}
		if f.redis != nil {
			want = "lost with data, TTL, impossible, none"
			stronger[2] = tenure.Requirements{Fencing: tenure.FencingDurable}
			f.require(len(given.Warnings) > 0 && !slices.Contains(given.Warnings, ""), "warnings: %q", given.Warnings)
		}
		got := fmt.Sprintf("%v, %v, %v, %v", given.Fencing, given.Tenancy, given.Failover, given.Fairness)
		f.require(got == want && given.Shared && given.Fences && given.Elections, "%+v", given)
		f.ok(f.store.With(f.ctx, "lock", succeed, tenure.Require(tenure.Requirements{
			Fencing: given.Fencing, Tenancy: given.Tenancy, Failover: given.Failover, Fairness: given.Fairness,
		})))
		for _, required := range stronger {
			f.is(f.store.With(f.ctx, "lock", succeed, tenure.Require(required)), tenure.ErrUnsupported)
		}
	})
}

func TestAnonymousOverridesALabel(t *testing.T) {
	f := onRedis(t)
	f.take("lock", longTTL, tenure.Label("backup"), tenure.Anonymous())
	status, err := f.store.Status(f.ctx, "lock")
	f.ok(err)
	f.require(len(status.Holders) == 1 && status.Holders[0].PID == 0, "the holder is %+v", status.Holders)
}
