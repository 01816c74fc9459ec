package tenure_test

import (
	"context"
	"testing"

	"tenure"
)

func TestReadersShareALockAndAreFenced(t *testing.T) {
	onBoth(t, func(f *fixture) {
		first, second := f.take("orders", tenure.Shared()), f.take("orders", tenure.Shared())
		early, late := first.Holdings()[0].ReadToken, second.Holdings()[0].ReadToken
		f.require(0 < early && early < late && first.Token() == 0, "tokens: %v, %v", first.Holdings(), second.Holdings())
		f.ok(second.InstallFence(f.ctx))
		f.ok(first.CheckFence(f.ctx))
		f.is(f.store.FenceAdmit(f.ctx, "orders", early), tenure.ErrStaleToken)
		f.ok(first.Release())
		f.require(f.busy("orders"), "a writer got in")
		f.ok(second.Release())

		writer := f.take("orders")
		f.require(writer.Token() > late && f.busy("orders", tenure.Shared()), "a reader got in")
		f.ok(writer.InstallFence(f.ctx))
		f.is(f.store.FenceAdmitRead(f.ctx, "orders", late), tenure.ErrStaleToken)
	})
}

func TestAFenceRejectsLowerTokens(t *testing.T) {
	onBoth(t, func(f *fixture) {
		f.ok(f.store.FenceAdmit(f.ctx, "resource", 5))
		f.ok(f.store.FenceAdmit(f.ctx, "resource", 5))
		f.is(f.store.FenceAdmit(f.ctx, "resource", 4), tenure.ErrStaleToken)
		f.ok(f.store.FenceAdmit(f.ctx, "other resource", 4))

		f.ok(f.store.FenceInstallRead(f.ctx, "resource", 7))
		f.ok(f.store.FenceAdmitRead(f.ctx, "resource", 7))
		f.is(f.store.FenceAdmit(f.ctx, "resource", 6), tenure.ErrStaleToken)
	})
}

func TestASemaphoreAdmitsItsLimit(t *testing.T) {
	onBoth(t, func(f *fixture) {
		for name, mode := range map[string]tenure.Mode{"permits": tenure.Permit(2), "slots": tenure.SlotsOnly(2)} {
			lease := f.take(name, mode)
			first, second := lease.Holdings()[0], f.take(name, mode).Holdings()[0]
			f.require(first.Slot*second.Slot == 0 && first.Slot+second.Slot == 1, "slots: %v, %v", first, second)
			f.require(f.busy(name, mode), "a third holder got in")
			excludes := name == "permits"
			f.require(f.busy(name) == excludes && (first.ReadToken != 0) == excludes, "%s: %v", name, first)

			slot, err := tenure.SlotName(name, first.Slot)
			f.ok(err)
			f.require(slot == first.Fence && slot != second.Fence && f.held(slot), "slot: %q", slot)
			f.ok(lease.InstallFence(f.ctx))
			f.ok(f.store.FenceAdmit(f.ctx, first.Fence, lease.Token()+1))
			f.is(lease.CheckFence(f.ctx), tenure.ErrStaleToken)

			f.ok(lease.Release())
			next := f.take(name, mode).Holdings()[0]
			f.require(next.Slot == first.Slot && next.Token > first.Token, "next: %v", next)
		}
	})
}

func TestAMultiLockTakesAllOrNothingInAnyOrder(t *testing.T) {
	onBoth(t, func(f *fixture) {
		one := f.take("to")
		f.is(errorOf(f.store.AcquireAll(f.ctx, members("from", "to"), tenure.NoWait())), tenure.ErrBusy)
		f.ok(f.take("from").Release())
		f.ok(one.Release())

		var transfers []<-chan error
		for i := 0; i < 3; i++ {
			transfers = append(transfers,
				spawn(func() error { return f.store.WithAll(f.ctx, members("from", "to"), succeed) }),
				spawn(func() error { return f.store.WithAll(f.ctx, members("to", "from"), succeed) }))
		}
		for _, transfer := range transfers {
			f.ok(receive(f, transfer))
		}

		mixed := []tenure.Member{{Name: "to"}, {Name: "from", Mode: tenure.Shared()}}
		f.ok(f.store.WithAll(f.ctx, mixed, func(_ context.Context, lease *tenure.Lease) error {
			to, from := lease.Holdings()[0], lease.Holdings()[1]
			f.require(to.Name == "to" && to.Token > one.Token() && lease.Token() == 0, "to: %v", to)
			f.require(from.Name == "from" && from.Token == 0 && from.ReadToken > 0, "from: %v", from)
			f.require(f.busy("to") && f.busy("from") && !f.busy("from", tenure.Shared()), "wrong modes")
			return nil
		}))
	})
}
