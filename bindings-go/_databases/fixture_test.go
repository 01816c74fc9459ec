package databases

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"log"
	"log/slog"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	mysqldriver "github.com/go-sql-driver/mysql"

	"tenure"
)

const (
	// long is the limit of a wait for something that is certain to happen.
	long = 2 * time.Minute
	// short is the timeout of a wait that cannot succeed.
	short    = 200 * time.Millisecond
	poolSize = 4
)

var (
	chosenDrivers = flag.String("drivers", "", "the drivers to test, with commas between them")
	longTTL       = tenure.TTL(time.Hour)
	errBlock      = errors.New("the block's own error")

	logged   logBuffer
	fixtures atomic.Int32
)

func TestMain(m *testing.M) {
	tenure.SetLogger(slog.New(slog.NewTextHandler(&logged, &slog.HandlerOptions{Level: slog.LevelDebug})))
	_ = mysqldriver.SetLogger(log.New(io.Discard, "", 0))
	// The tests mostly wait, so more of them can run than there are cores.
	_ = flag.Set("test.parallel", "6")
	os.Exit(m.Run())
}

// A fixture has a database and a lock store to itself. The table counters has one row.
type fixture struct {
	*testing.T
	driver
	ctx     context.Context
	address *url.URL
	db      pool
	store   *tenure.Store
	// name is the name of a lock, which no other fixture uses.
	name string
}

// each runs test with each chosen driver. With servers, only the drivers for those apply.
func each(t *testing.T, test func(*fixture), servers ...server) {
	t.Parallel()
	for _, name := range strings.Split(*chosenDrivers, ",") {
		driver, isKnown := drivers[name]
		if !isKnown {
			t.Fatalf("-drivers has the unknown driver %q", name)
		}
		if len(servers) == 0 || slices.Contains(servers, driver.server) {
			t.Run(name, func(t *testing.T) { test(newFixture(t, driver)) })
		}
	}
}

func newFixture(t *testing.T, driver driver) *fixture {
	t.Parallel()
	ctx, cancel := context.WithTimeout(context.Background(), 2*long)
	t.Cleanup(cancel)

	return (&fixture{T: t, driver: driver, ctx: ctx}).withAnotherDatabase()
}

func (original *fixture) withAnotherDatabase() *fixture {
	f := &fixture{T: original.T, driver: original.driver, ctx: original.ctx}
	f.name = fmt.Sprintf("test_%d_%d", os.Getpid(), fixtures.Add(1))
	f.address = f.createDatabase()
	f.ok(tenure.InitStore(f.ctx, f.address.String()))
	f.db = f.connect(f.address, poolSize)
	f.execute("CREATE TABLE counters (id integer PRIMARY KEY, total integer)")
	f.execute("INSERT INTO counters VALUES (1, 0)")
	f.store = f.newStore()
	return f
}

func (f *fixture) createDatabase() *url.URL {
	if f.server == sqlite {
		address, err := url.Parse("sqlite://" + filepath.Join(f.TempDir(), "data.db"))
		f.ok(err)
		return address
	}

	address, err := url.Parse(os.Getenv("TENURE_STORE"))
	f.ok(err)
	f.require(address.Scheme == string(f.server), "TENURE_STORE names no server for %s", f.server)
	admin, err := f.open(address, 1)
	f.ok(err)
	defer admin.close()
	f.ok(admin.execute(f.ctx, "CREATE DATABASE "+f.name))

	address.Path = "/" + f.name
	return address
}

// connect opens another pool, and checks at the end that every connection was given back.
func (f *fixture) connect(address *url.URL, size int) pool {
	db, err := f.open(address, size)
	f.ok(err)
	f.Cleanup(func() {
		f.eventually("the pool has its connections back", func() bool { return db.inUse() == 0 })
		db.close()
	})
	return db
}

// newStore returns an empty store. Its holders do not know of those in another one, as after a pause.
func (f *fixture) newStore() *tenure.Store {
	store, err := tenure.Connect(f.ctx, fmt.Sprint("memory://store", fixtures.Add(1)))
	f.ok(err)
	f.Cleanup(func() { _ = store.Close() })
	return store
}

// holder returns a lease of the fixture's lock that has this token, in a store of its own.
func (f *fixture) holder(token uint64, options ...tenure.Option) *tenure.Lease {
	store := f.newStore()
	for {
		lease, err := store.Acquire(f.ctx, f.name, append([]tenure.Option{longTTL}, options...)...)
		f.ok(err)
		if lease.Token() == token {
			f.Cleanup(func() { _ = lease.Release() })
			return lease
		}
		f.ok(lease.Release())
	}
}

// increment loses an update unless the fence keeps other writers out.
func increment(ctx context.Context, tx session) error {
	text, err := tx.value(ctx, "SELECT total FROM counters")
	if err != nil {
		return err
	}
	total, err := strconv.Atoi(text)
	if err != nil {
		return err
	}
	return tx.execute(ctx, fmt.Sprint("UPDATE counters SET total = ", total+1))
}

// deposit returns a transaction that increments the counter, and then runs each of more.
func (f *fixture) deposit(more ...block) tenure.Transaction { return depositIn(f.db, more...) }

func depositIn(db pool, more ...block) tenure.Transaction {
	return db.transaction(func(ctx context.Context, tx session) error {
		for _, step := range append([]block{increment}, more...) {
			if err := step(ctx, tx); err != nil {
				return err
			}
		}
		return nil
	})
}

// forbidden returns a transaction whose block must not run.
func (f *fixture) forbidden() tenure.Transaction { return f.forbiddenIn(f.db) }

func (f *fixture) forbiddenIn(db pool) tenure.Transaction {
	return db.transaction(func(context.Context, session) error {
		f.Error("the block has run")
		return errBlock
	})
}

// pause starts a deposit that stops after its write, until the returned function is called.
func (f *fixture) pause(lease *tenure.Lease, options ...tenure.TransactionOption) (resume func() error) {
	hasWritten := make(chan struct{})
	resumed, cancel := context.WithCancel(f.ctx)
	f.Cleanup(cancel)

	result := spawn(func() error {
		return lease.Fenced(f.ctx, f.deposit(func(context.Context, session) error {
			close(hasWritten)
			<-resumed.Done()
			return nil
		}), options...)
	})
	select {
	case <-hasWritten:
	case err := <-result:
		f.Fatal("the holder did not reach its block:", err)
	}

	return func() error {
		cancel()
		return <-result
	}
}

// lose breaks the lock of the block's lease, and waits until the lease knows.
func (f *fixture) lose(ctx context.Context, _ session) error {
	lease := tenure.LeaseFromContext(ctx)
	if _, err := f.store.Break(f.ctx, f.name, lease.Token()); err != nil {
		return err
	}
	<-lease.Context().Done()
	return nil
}

func (f *fixture) execute(text string) {
	f.Helper()
	f.ok(f.db.execute(f.ctx, text))
}

func (f *fixture) value(text string) string {
	f.Helper()
	cell, err := f.db.value(f.ctx, text)
	f.ok(err)
	return cell
}

func (f *fixture) hasTotal(want int) {
	f.Helper()
	got := f.value("SELECT total FROM counters")
	f.require(got == strconv.Itoa(want), "the total is %s, want %d", got, want)
}

func (f *fixture) isFree() bool {
	f.Helper()
	status, err := f.store.Status(f.ctx, f.name)
	f.ok(err)
	return len(status.Holders) == 0
}

// hasLogged returns whether a warning about the fixture's lock matches pattern.
func (f *fixture) hasLogged(pattern string) bool {
	return logged.has(`level=WARN .*` + pattern + `.* lock=` + f.name + `\b`)
}

func (f *fixture) ok(err error) {
	f.Helper()
	if err != nil {
		f.Fatal(err)
	}
}

// is requires an error of this kind, whose message contains each of texts.
func (f *fixture) is(err, kind error, texts ...string) {
	f.Helper()
	f.require(errors.Is(err, kind), "got %v, want %v", err, kind)
	for _, text := range texts {
		f.require(strings.Contains(err.Error(), text), "%q does not contain %q", err, text)
	}
}

// isCertain requires an error after which the call may be repeated.
func (f *fixture) isCertain(err error) {
	f.Helper()
	f.require(err != nil && !errors.Is(err, tenure.ErrCommitUnknown), "got %v, want a certain failure", err)
}

func (f *fixture) require(condition bool, format string, arguments ...any) {
	f.Helper()
	if !condition {
		f.Fatalf(format, arguments...)
	}
}

func (f *fixture) eventually(what string, condition func() bool) {
	f.Helper()
	for limit := time.Now().Add(long); !condition(); time.Sleep(20 * time.Millisecond) {
		f.require(time.Now().Before(limit), "timed out until %s", what)
	}
}

func spawn(f func() error) <-chan error {
	result := make(chan error, 1)
	go func() { result <- f() }()
	return result
}

// inParallel starts count calls of f, and returns a function that waits for them all.
func inParallel(count int, f func() error) (wait func() error) {
	results := make([]<-chan error, count)
	for i := range results {
		results[i] = spawn(f)
	}
	return func() (all error) {
		for _, result := range results {
			all = errors.Join(all, <-result)
		}
		return all
	}
}

// statement returns a step of a block.
func statement(text string) block {
	return func(ctx context.Context, tx session) error { return tx.execute(ctx, text) }
}

// do returns a step of a block that sends nothing.
func do(effect func()) block {
	return func(context.Context, session) error {
		effect()
		return nil
	}
}

func fail(context.Context, session) error { return errBlock }

type logBuffer struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (b *logBuffer) Write(line []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.Write(line)
}

func (b *logBuffer) has(pattern string) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return regexp.MustCompile(pattern).Match(b.text.Bytes())
}
