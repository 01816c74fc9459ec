using System.Diagnostics;
using System.Runtime.CompilerServices;

namespace Tenure.Tests;

/// <summary>How a lease ends.</summary>
internal static class Leases
{
    private static readonly LockOptions StopsSoon = LongTtl with { Grace = Seconds(300), AtMost = Seconds(302) };

    [Test(StoreKind.Redis)]
    private static async Task ALeaseIsKeptBeyondItsTtl(Sandbox box)
    {
        await using var lease = await box.Take("kept", new() { Ttl = Seconds(15) });
        await Task.Delay(Seconds(16));
        lease.ThrowIfStopping();
        That(!lease.Stopping.IsCancellationRequested && await box.IsHeld("kept"));
    }

    [Test(StoreKind.Redis)]
    private static async Task AFrozenRedisIsNoticedBeforeTheDeadline(Sandbox box)
    {
        var lease = await box.Take("frozen", new() { Ttl = Seconds(30), Grace = Seconds(10), AttemptTimeout = Seconds(4) });
        await box.Server.FreezeAsync();
        await Cancelled(lease.Stopping);
        That(lease.IsHeld && !lease.Lost.IsCancellationRequested);
        lease.ThrowIfLost();
        Throws<LeaseStoppingException>(lease.ThrowIfStopping, "could not be renewed");

        await Cancelled(lease.Lost);
        That(!lease.IsHeld && lease.Remaining == TimeSpan.Zero && lease.Token > 0);
        Throws<LeaseLostException>(lease.ThrowIfLost);
        await ThrowsAsync<LeaseLostException>(() => lease.DisposeAsync().AsTask());
    }

    [Test(StoreKind.Redis)]
    private static async Task AReleaseWithoutAnAnswerIsUnconfirmed(Sandbox box)
    {
        var options = LongTtl with { AttemptTimeout = null };
        var (lease, other) = (await box.Take("one", options), await box.Take("other", options));
        await box.Server.FreezeAsync();
        var disposed = other.DisposeAsync();
        That(!await lease.ReleaseAsync());
        await disposed;
    }

    [Test(StoreKind.Redis)]
    private static async Task ALossThatOnlyTheStoreKnowsIsThrown(Sandbox box)
    {
        var broken = box.Store.Lock("broken", LongTtl);
        Task Break(Lease lease, CancellationToken stopping) => box.Store.BreakAsync("broken", lease.Token, stopping);
        Func<Lease, Task>[] endings = [lease => lease.DisposeAsync().AsTask(), lease => lease.ReleaseAsync(), lease => lease.CompleteAsync()];
        foreach (var end in endings)
        {
            await using var lease = await broken.AcquireAsync();
            await Break(lease, default);
            await ThrowsAsync<LeaseLostException>(() => end(lease), "the store no longer has it");
            That(lease.Lost.IsCancellationRequested);
        }
        await ThrowsAsync<LeaseLostException>(() => broken.RunAsync(Break));
        await ThrowsAsync<IOException>(() => broken.RunAsync(async (lease, stopping) =>
        {
            await Break(lease, stopping);
            throw new IOException();
        }));
    }

    [Test(StoreKind.Redis)]
    private static async Task RunReportsALossThatOnlyTheWorksOwnReleaseFinds(Sandbox box)
    {
        await ThrowsAsync<LeaseLostException>(() => box.Store.Lock("broken", LongTtl).RunAsync(async (lease, stopping) =>
        {
            await box.Store.BreakAsync("broken", lease.Token, stopping);
            _ = lease.ReleaseAsync();
        }));
    }

    [Test(StoreKind.Folder)]
    private static async Task LeavingAScopeReportsALossOnce(Sandbox box)
    {
        var limited = LongTtl with { AtMost = Seconds(1) };
        var (awaited, blocking, released) = (await box.Take("a", limited), await box.Take("b", limited), await box.Take("c", limited));
        await Eventually(() => !awaited.IsHeld && !blocking.IsHeld && !released.IsHeld);

        // Seeing the loss does not count as handling it.
        Throws<LeaseLostException>(awaited.ThrowIfLost);
        await ThrowsAsync<LeaseLostException>(() => awaited.DisposeAsync().AsTask());
        Throws<LeaseLostException>(blocking.Dispose);
        await ThrowsAsync<LeaseLostException>(released.ReleaseAsync);
        foreach (var lease in new[] { awaited, blocking, released })
        {
            lease.Dispose();
            await lease.DisposeAsync();
        }
    }

    [Test]
    private static async Task RunReplacesACancellationWithItsCause(Sandbox box)
    {
        static Task Hang(Lease lease, CancellationToken stopping) => Task.Delay(Timeout.Infinite, stopping);
        await ThrowsAsync<LeaseStoppingException>(() => box.Store.Lock("run", StopsSoon).RunAsync(Hang), "time limit");

        using var cancel = new CancellationTokenSource();
        var run = box.Store.Lock("run", LongTtl).RunAsync(
            (lease, stopping) => Task.WhenAll(Hang(lease, stopping), cancel.CancelAsync()), WaitLimit, cancel.Token);
        Equal(cancel.Token, (await ThrowsAsync<OperationCanceledException>(() => run)).CancellationToken);
        await PassThrough(box.Store.Lock("run"));
    }

    [Test]
    private static async Task RunReportsAStopHoweverTheWorkEnds(Sandbox box)
    {
        var wanted = box.Store.Lock("run", StopsSoon);
        await ThrowsAsync<LeaseStoppingException>(() => wanted.RunAsync((_, stopping) => Cancelled(stopping)));
        await ThrowsAsync<LeaseStoppingException>(() => wanted.RunAsync(async (lease, stopping) =>
        {
            await using (lease)
                await Task.Delay(Timeout.Infinite, stopping);
        }));
        await ThrowsAsync<LeaseLostException>(() => box.Store.Lock("run", LongTtl with { AtMost = Seconds(3) }).RunAsync(
            async (lease, stopping) =>
            {
                try
                {
                    await Cancelled(stopping);
                    lease.ThrowIfStopping();
                }
                finally
                {
                    await Cancelled(lease.Lost);
                }
            }));
    }

    [Test(StoreKind.Folder)]
    private static async Task ACallbackThatBlocksOnTheReleaseDoesNotPreventIt(Sandbox box)
    {
        var lease = await box.Take("blocked", StopsSoon);
        TaskCompletionSource<bool> released = new();
        lease.Stopping.Register(() => released.SetResult(lease.ReleaseAsync().Wait(WaitLimit / 2)));
        That(await released.Task && !await box.IsHeld("blocked"));
    }

    [Test]
    private static async Task AReleaseStopsTheWorkFirst(Sandbox box)
    {
        var lease = await box.Take("ordered");
        using ManualResetEventSlim entered = new(), finish = new();
        lease.Stopping.Register(() => throw new IOException("A callback that fails does not prevent the release."));
        lease.Stopping.Register(() =>
        {
            entered.Set();
            finish.Wait(WaitLimit);
        });
        var clock = Stopwatch.StartNew();
        var release = lease.ReleaseAsync();
        var disposed = lease.DisposeAsync().AsTask();
        await Eventually(() => entered.IsSet);
        await Task.Delay(500);
        That((await box.IsHeld("ordered") && !release.IsCompleted && !disposed.IsCompleted) || clock.Elapsed > Seconds(4.9));
        finish.Set();
        await Task.WhenAll(release, disposed);
        await PassThrough(box.Store.Lock("ordered"));
        That(!lease.Lost.IsCancellationRequested);
    }

    [Test]
    private static async Task AReleasedLeaseRefusesFurtherUse(Sandbox box)
    {
        var lease = await box.Take("released");
        That(await lease.ReleaseAsync());
        await lease.DisposeAsync();
        That(!lease.IsHeld && lease.Stopping.IsCancellationRequested && lease.Token > 0);
        Throws<ObjectDisposedException>(lease.ThrowIfStopping, "released");
        Throws<ObjectDisposedException>(lease.ThrowIfLost, "released");
        foreach (var use in new Func<Task>[] { lease.ReleaseAsync, lease.CompleteAsync, lease.DetachAsync, () => lease.CheckFenceAsync() })
            await ThrowsAsync<ObjectDisposedException>(use, "released");
    }

    [Test]
    private static async Task ALeaseOutlivesItsStore(Sandbox box)
    {
        var store = await LockStore.ConnectAsync(box.Url);
        var wanted = store.Lock("outlives", LongTtl);
        var lease = await wanted.AcquireAsync();
        await store.DisposeAsync();
        await ThrowsAsync<ObjectDisposedException>(() => wanted.AcquireAsync(), nameof(LockStore));
        await ThrowsAsync<ObjectDisposedException>(() => store.GetStatusAsync("outlives"), nameof(LockStore));
        await lease.InstallFenceAsync();
        That(await box.IsHeld("outlives") && await lease.ReleaseAsync());
    }

    [Test]
    private static async Task GarbageCollectionReleasesNoLease(Sandbox box)
    {
        var (held, heldStopping) = await Forget(box, "held", LongTtl);
        var (limited, limitedStopping) = await Forget(box, "limited", LongTtl with { AtMost = Seconds(3) });
        await Eventually(() =>
        {
            GC.Collect();
            GC.WaitForPendingFinalizers();
            return !limited.IsAlive;
        });
        That(limitedStopping.IsCancellationRequested);
        That(held.IsAlive && !heldStopping.IsCancellationRequested && await box.IsHeld("held"));
        await ((Lease)held.Target!).DisposeAsync();
    }

    [MethodImpl(MethodImplOptions.NoInlining)]
    private static async Task<(WeakReference, CancellationToken)> Forget(Sandbox box, string name, LockOptions options)
    {
        var store = await LockStore.ConnectAsync(box.Url);
        var lease = await store.Lock(name, options).AcquireAsync();
        return (new(lease), lease.Stopping);
    }

    [Test(StoreKind.Redis)]
    private static async Task ATicketExtendsAndReleasesOnlyItsOwnGrant(Sandbox box)
    {
        var lease = await box.Take("ticket");
        var text = (await lease.DetachAsync()).Expose();
        That(lease.Stopping.IsCancellationRequested && !lease.IsHeld);
        await lease.DisposeAsync();
        var ticket = Ticket.Parse(text);
        That(ticket.Token == lease.Token && await box.IsHeld("ticket"));
        Equal($"Ticket {{ Token = {lease.Token} }}", ticket.ToString());
        That((await box.Store.ExtendAsync(ticket)).TotalHours is > 0.5 and < 1);
        That((await box.Store.ExtendAsync(ticket, TimeSpan.FromHours(3))).TotalHours is > 2 and < 3);
        await box.Store.ReleaseAsync(ticket);

        await using var next = await box.Take("ticket");
        await ThrowsAsync<LeaseLostException>(() => box.Store.ExtendAsync(ticket));
        await ThrowsAsync<LeaseLostException>(() => box.Store.ReleaseAsync(ticket));
        Omits(text[..40], Throws<FormatException>(() => Ticket.Parse(text[..40]), "truncated").Message);
    }

    [Test]
    private static async Task ALeaseThatCannotBeDetachedIsUnchanged(Sandbox box)
    {
        var lease = await box.Take("attached", LongTtl with { AtMost = TimeSpan.FromHours(2) });
        await ThrowsAsync<UnsupportedFeatureException>(lease.DetachAsync);
        That(lease.IsHeld && !lease.Stopping.IsCancellationRequested && await lease.ReleaseAsync());
    }
}
