package tenure_test

import (
	"bytes"
	"context"
	"log/slog"
	"regexp"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"tenure"
)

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

// The logger belongs to the process, so this test runs alone.
func TestEventsGoToSlog(t *testing.T) {
	f := connect(t, t.TempDir())
	var byDefault, chosen logBuffer
	defer slog.SetDefault(slog.Default())
	slog.SetDefault(slog.New(slog.NewTextHandler(&byDefault, nil)))
	f.take("first", tenure.AtMost(time.Second))
	f.eventually("the loss is logged", func() bool { return byDefault.has(`level=ERROR .*lock=first`) })
	f.require(!byDefault.has("level=DEBUG"), "the handler's level is ignored")

	defer tenure.SetLogger(nil)
	tenure.SetLogger(slog.New(slog.NewTextHandler(&chosen, &slog.HandlerOptions{Level: slog.LevelDebug})))
	f.take("second", tenure.Grace(5*time.Minute), tenure.AtMost(5*time.Minute+time.Second))
	f.eventually("the grant is logged", func() bool { return chosen.has(`level=DEBUG .*lock=second.* token=1`) })
	f.eventually("the warning is logged", func() bool { return chosen.has(`level=WARN .*lock=second`) })
	f.require(!byDefault.has("second"), "the default logger is still in use")
}

// The logger belongs to the process, so this test runs alone.
func TestADeferredReleaseLogsALossBeforeItReturns(t *testing.T) {
	var log logBuffer
	defer tenure.SetLogger(nil)
	tenure.SetLogger(slog.New(slog.NewTextHandler(&log, nil)))
	f := connect(t, newMemoryURL())
	for name, end := range map[string]func(*tenure.Lease) error{"released": (*tenure.Lease).Release, "done": (*tenure.Lease).Done} {
		warning := `level=WARN .*overlapped.* lock=` + name
		f.ok(end(f.take(name, longTTL)))
		f.require(!log.has(warning), "%s: a loss is logged without one", name)

		func() {
			lease := f.take(name, longTTL)
			defer end(lease)
			f.ok(errorOf(f.store.Break(f.ctx, name, lease.Token())))
		}()
		f.require(log.has(warning), "%s: the loss is not logged", name)
	}
}

// The logger belongs to the process, so this test runs alone.
func TestWarningsOfTheSelfCheckGoToSlog(t *testing.T) {
	var log logBuffer
	defer tenure.SetLogger(nil)
	tenure.SetLogger(slog.New(slog.NewTextHandler(&log, nil)))
	server := startRedis(t, "--maxmemory", "64mb", "--maxmemory-policy", "volatile-lru")
	f := connect(t, "redis://"+server.address)
	f.eventually("the warning is logged", func() bool { return log.has(`level=WARN .*volatile-lru.* scope=`) })
}

// The logger belongs to the process, so this test runs alone.
func TestALongWaitAndTheEndOfARequestGoToSlog(t *testing.T) {
	var log logBuffer
	defer tenure.SetLogger(nil)
	tenure.SetLogger(slog.New(slog.NewJSONHandler(&log, &slog.HandlerOptions{Level: slog.LevelDebug})))
	f := connect(t, t.TempDir())
	f.take("stuck", longTTL, tenure.Label("backup"))

	ctx, cancel := context.WithCancel(f.ctx)
	waited := spawn(func() error { return f.store.With(ctx, "stuck", succeed, tenure.TTL(time.Second)) })
	f.eventually("the wait is logged", func() bool { return log.has(`"WARN".*"lock":"stuck","holder":"pid \d+ .*backup`) })
	cancel()
	f.is(receive(f, waited), context.Canceled)
	f.eventually("the request's end is logged", func() bool {
		return log.has(`"request ended","lock":"stuck","outcome":"cancelled","waited_ms":\d{4,},"held_ms":0`)
	})
}

// The logger belongs to the process, so this test runs alone.
func TestAHandlerThatLowersItsLevelGetsTheNextRequest(t *testing.T) {
	var log logBuffer
	var level slog.LevelVar
	defer tenure.SetLogger(nil)
	tenure.SetLogger(slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: &level})))
	f := connect(t, newMemoryURL())

	level.Set(slog.LevelDebug)
	f.ok(f.take("late", longTTL).Release())
	f.eventually("the request is logged", func() bool { return log.has(`"request ended" lock=late`) })
}

// A stalledLog blocks in its first write until resumed is closed.
type stalledLog struct {
	logBuffer
	isWriting atomic.Bool
	resumed   chan struct{}
}

func (s *stalledLog) Write(line []byte) (int, error) {
	s.isWriting.Store(true)
	<-s.resumed
	return s.logBuffer.Write(line)
}

// The logger belongs to the process, so this test runs alone.
func TestUnwantedDebugRecordsDoNotCrowdOutALoss(t *testing.T) {
	// The library's queue has 10,000 places, and a pair has at least three debug records.
	const pairs = 3_500
	log := stalledLog{resumed: make(chan struct{})}
	resume := sync.OnceFunc(func() { close(log.resumed) })
	defer tenure.SetLogger(nil)
	defer resume()
	tenure.SetLogger(slog.New(slog.NewTextHandler(&log, nil)))
	f := connect(t, newMemoryURL())
	f.take("first", tenure.AtMost(time.Second))
	f.eventually("the handler stalls", log.isWriting.Load)

	for i := 0; i < pairs; i++ {
		f.ok(f.store.With(f.ctx, "busy", succeed, longTTL))
	}
	f.is(f.take("second", tenure.AtMost(time.Second)).WaitLost(f.ctx), tenure.ErrLeaseLost)
	resume()

	f.eventually("the loss is logged", func() bool { return log.has(`level=ERROR .*lock=second`) })
	f.require(!log.has("dropped"), "records were dropped")
}
