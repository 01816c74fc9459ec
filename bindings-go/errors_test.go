package tenure_test

import (
	"errors"
	"fmt"
	"math"
	"strings"
	"testing"
	"time"

	"tenure"
)

func TestInvalidOptionsAreNamed(t *testing.T) {
	f := onRedis(t)
	for _, test := range []struct {
		text    string
		options []tenure.Option
	}{
		{"TTL", []tenure.Option{tenure.TTL(0)}},
		{"TTL", []tenure.Option{tenure.TTL(30)}},
		{"TTL", []tenure.Option{tenure.TTL(-time.Second)}},
		{"Grace", []tenure.Option{tenure.Grace(time.Microsecond)}},
		{"AtMost", []tenure.Option{tenure.AtMost(0)}},
		{"AttemptTimeout", []tenure.Option{tenure.AttemptTimeout(-1)}},
		{"DriftPPM", []tenure.Option{tenure.DriftPPM(-1)}},
		{"a drift bound of 1000000 ppm is too large", []tenure.Option{tenure.DriftPPM(1_000_000)}},
		{"is too large", []tenure.Option{tenure.DriftPPM(math.MaxInt/2 + 2)}},
		{"of the TTL is usable", []tenure.Option{tenure.DriftPPM(900_000)}},
		{"NoWait", []tenure.Option{tenure.Timeout(0)}},
		{"Timeout", []tenure.Option{tenure.Timeout(-time.Millisecond)}},
		{"NUL", []tenure.Option{tenure.Label("a\x00b")}},
		{"limit", []tenure.Option{tenure.Permit(0)}},
		{"limit", []tenure.Option{tenure.SlotsOnly(-1)}},
		{"128", []tenure.Option{tenure.Permit(129)}},
		{"128", []tenure.Option{tenure.Permit(math.MaxInt/2 + 2)}},
		{"one mode", []tenure.Option{tenure.Shared(), tenure.Permit(2)}},
		{"fencing", []tenure.Option{tenure.Require(tenure.Requirements{Fencing: 9})}},
		{"OncePer", []tenure.Option{tenure.OncePer(0)}},
		{"second", []tenure.Option{tenure.OncePer(1500 * time.Millisecond)}},
		{"Offset", []tenure.Option{tenure.OncePer(day), tenure.Offset(-time.Hour)}},
		{"AtLeast", []tenure.Option{tenure.AtLeast(0)}},
		{"exactly one", []tenure.Option{tenure.OncePer(day), tenure.AtLeast(day)}},
		{"exactly one", []tenure.Option{tenure.NoRetry()}},
		{"Period", []tenure.Option{tenure.Period(time.Time{}, epochDay(1))}},
		{"Period", []tenure.Option{tenure.Period(epochDay(2), epochDay(1))}},
		{"Due", []tenure.Option{tenure.OncePer(day), tenure.Due(epochDay(0))}},
		{"nil", []tenure.Option{nil}},
	} {
		f.is(f.store.With(f.ctx, "lock", succeed, test.options...), tenure.ErrInvalidArgument, test.text)
	}
	f.ok(f.store.With(f.ctx, "lock", succeed, tenure.Timeout(tenure.Forever), tenure.AtMost(tenure.Forever)))
}

func TestInvalidArgumentsAreNamed(t *testing.T) {
	f := onFolder(t)
	invalid := tenure.ErrInvalidArgument
	f.is(f.store.With(f.ctx, "", succeed), invalid, "name")
	f.is(f.store.With(f.ctx, "lock", nil), invalid, "nil")
	f.is(f.store.WithAll(f.ctx, nil, succeed), invalid, "member")
	f.is(f.store.WithAll(f.ctx, members("a", "a"), succeed), invalid)
	f.is(f.store.WithAll(f.ctx, members("a"), succeed, tenure.Shared()), invalid, "Mode")
	f.is(f.store.WithAll(f.ctx, []tenure.Member{{Name: "a", Mode: tenure.Permit(0)}}, succeed), invalid, "limit")
	f.is(f.store.Lead(f.ctx, "office", "", succeed, tenure.Shared()), invalid, "mode")
	f.is(f.store.Lead(f.ctx, "office", "", succeed, tenure.OncePer(day)), invalid, "period")
	f.is(f.take("lock").Proclaim(""), invalid, "Campaign")
	f.is(f.store.FenceAdmit(f.ctx, "resource", 0), invalid, "token")
	f.is(errorOf(tenure.SlotName("name", -1)), invalid, "slot")
	f.is(errorOf(tenure.Connect(f.ctx, f.url+"\x00rest")), invalid, "NUL")
	f.is(errorOf(tenure.Schema("postgres\x00")), invalid, "NUL")
	f.is(errorOf(tenure.Connect(f.ctx, "unknown://")), tenure.ErrInvalidAddress)
}

func TestRedisRefusesTheNamesOfTenuresOwnKeys(t *testing.T) {
	f := onRedis(t)
	f.is(f.store.With(f.ctx, "__tenure:x", succeed), tenure.ErrInvalidArgument, "are reserved")
	f.is(f.store.Lead(f.ctx, "__tenure:x", "", succeed), tenure.ErrInvalidArgument, "are reserved")
}

func TestUseAfterReleaseOrClose(t *testing.T) {
	f := onFolder(t)
	lease, err := f.store.Campaign(f.ctx, "office", "")
	f.ok(err)
	f.ok(f.store.Close())
	for _, err := range []error{
		f.store.Close(), f.store.With(f.ctx, "lock", succeed), f.store.Lead(f.ctx, "office", "", succeed),
		f.store.FenceAdmit(f.ctx, "resource", 1), errorOf(f.store.List(f.ctx, "")), errorOf(f.store.Observe("office")),
	} {
		f.is(err, tenure.ErrClosed, "the store is closed")
	}

	f.ok(lease.InstallFence(f.ctx))
	f.ok(lease.Release())
	for _, err := range []error{
		lease.Release(), lease.Done(), lease.Check(), lease.WaitLost(f.ctx), lease.Proclaim(""),
		lease.CheckFence(lease.Context()), errorOf(lease.Remaining()), errorOf(lease.Detach()),
	} {
		f.is(err, tenure.ErrClosed, "has been released")
	}
}

func TestAServersRefusalHasItsCodeAndNoPassword(t *testing.T) {
	f := onFolder(t)
	server := startRedis(t, "--requirepass", "right-secret")
	_, err := tenure.Connect(f.ctx, "redis://:wrong-secret@"+server.address)
	f.is(err, tenure.ErrAuthentication)
	var details *tenure.Error
	f.require(errors.As(err, &details) && details.Code() == "WRONGPASS", "%#v", err)
	store := connect(t, "redis://:right-secret@"+server.address).store
	printed := fmt.Sprintf("%v %#[1]v %v %#[2]v", err, store)
	f.require(!strings.Contains(printed, "-secret"), "%s", printed)

	evicting := startRedis(t, "--maxmemory", "100mb", "--maxmemory-policy", "allkeys-lru")
	f.is(errorOf(tenure.Connect(f.ctx, "redis://"+evicting.address)), tenure.ErrUnsafeSettings, "maxmemory-policy")
}

// The C library keeps the last message for each thread, and goroutines move between threads.
func TestEachGoroutineGetsItsOwnMessage(t *testing.T) {
	f := onFolder(t)
	var results []<-chan error
	for i := 0; i < 32; i++ {
		text, fail := "token", func() error { return f.store.FenceAdmit(f.ctx, "resource", 0) }
		if i%2 == 0 {
			text, fail = "name", func() error { return f.store.FenceAdmit(f.ctx, "", 1) }
		}
		results = append(results, spawn(func() error {
			for round := 0; round < 500; round++ {
				if err := fail(); err == nil || !strings.Contains(err.Error(), text) {
					return fmt.Errorf("got %v, want a message about the %s", err, text)
				}
			}
			return nil
		}))
	}
	for _, result := range results {
		f.ok(receive(f, result))
	}
}
