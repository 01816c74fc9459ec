package databases

import (
	"context"
	"errors"
	"os"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"tenure"
)

const outcomesTable = "../../adapters/fenced/tests/outcomes.tsv"

// A row is one line of the table of outcomes that every language shares, by its columns.
type row map[string]string

// A fencedCall runs a transaction for one holder.
type fencedCall func(context.Context, tenure.Transaction) error

func TestTheCallerIsToldWhatTheDatabaseHolds(t *testing.T) {
	text, err := os.ReadFile(outcomesTable)
	if err != nil {
		t.Fatal(err)
	}

	var columns []string
	for _, line := range strings.Split(strings.TrimSpace(string(text)), "\n") {
		cells := strings.Split(line, "\t")
		if strings.HasPrefix(line, "#") {
			continue
		}
		if columns == nil {
			columns = cells
			continue
		}

		r := row{}
		for index, column := range columns {
			r[column] = cells[index]
		}
		if r["needs"] == "-" || r["needs"] == "stops" {
			t.Run(r["name"], func(t *testing.T) { each(t, r.check, postgres) })
		}
	}
}

func (r row) check(f *fixture) {
	if r["before"] == "higher-token" {
		f.ok(tenure.Fenced(f.ctx, f.name, 1<<62, f.db.transaction(do(func() {}))))
	}

	err := r.run(f)
	f.require(told(err) == r["told"], "got %v, want %s", err, r["told"])
	total, err := strconv.Atoi(r["total"])
	f.ok(err)
	f.hasTotal(total)
}

func (r row) run(f *fixture) error {
	options := []tenure.Option{longTTL}
	if r["inside"] == "lose" {
		options = []tenure.Option{noticesSoon}
	}
	if limit, has := map[string]time.Duration{"long": time.Hour, "short": time.Second}[r["at_most"]]; has {
		options = append(options, tenure.AtMost(limit), tenure.Grace(short))
	}

	switch r["form"] {
	case "lock":
		return r.call(f.ctx, f, func(ctx context.Context, work tenure.Transaction) error {
			return f.store.Fenced(ctx, f.name, work, options...)
		})
	case "token":
		return r.call(f.ctx, f, func(ctx context.Context, work tenure.Transaction) error {
			return tenure.Fenced(ctx, f.name, 1, work)
		})
	}
	return f.store.With(f.ctx, f.name, func(ctx context.Context, lease *tenure.Lease) error {
		err := r.call(ctx, f, func(ctx context.Context, work tenure.Transaction) error { return lease.Fenced(ctx, work) })
		if r["after"] == "break" {
			_, err = f.store.Break(f.ctx, f.name, lease.Token())
		}
		return err
	}, options...)
}

func (r row) call(ctx context.Context, f *fixture, call fencedCall) error {
	var isEnding atomic.Bool
	waitForRival := func() error { return nil }

	inside := func(blockCtx context.Context, tx session) error {
		action, where, _ := strings.Cut(r["inside"], ":")
		switch action {
		case "fail":
			return errBlock
		case "break":
			_, err := f.store.Break(f.ctx, f.name, tenure.LeaseFromContext(blockCtx).Token())
			return err
		case "lose":
			return f.lose(blockCtx, tx)
		case "outlast":
			<-blockCtx.Done()
		case "nest":
			return call(blockCtx, f.poolFor(where).transaction(do(func() {})))
		case "race":
			rival := f.poolFor("other-database").transaction(do(func() {
				if !isEnding.Load() {
					f.Error("the other call did not wait")
				}
			}))
			waitForRival = inParallel(1, func() error { return call(ctx, rival) })
			time.Sleep(2 * short)
		}
		return nil
	}
	end := func(ctx context.Context, tx session) error {
		if r["sql"] != "-" {
			_ = tx.execute(ctx, r["sql"])
		}
		isEnding.Store(true)
		return nil
	}

	err := call(ctx, f.deposit(inside, end))
	f.ok(waitForRival())
	return err
}

func (f *fixture) poolFor(where string) pool {
	switch where {
	case "same-client":
		return f.db
	case "same-database":
		return f.connect(f.address, 1)
	}
	return f.withAnotherDatabase().db
}

func told(err error) string {
	for name, kind := range map[string]error{
		"committed":     nil,
		"own-error":     errBlock,
		"lost":          tenure.ErrLeaseLost,
		"stale":         tenure.ErrStaleToken,
		"refused":       tenure.ErrFenceRefused,
		"not-committed": tenure.ErrNotCommitted,
		"unknown":       tenure.ErrCommitUnknown,
	} {
		if errors.Is(err, kind) {
			return name
		}
	}
	return "failed"
}
