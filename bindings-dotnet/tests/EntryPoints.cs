using System.Diagnostics;

namespace Tenure.Tests;

/// <summary>The cases that every entry point of Tenure must pass.</summary>
internal static class EntryPoints
{
    private static readonly TimeSpan Day = TimeSpan.FromDays(1);
    private static readonly DateTimeOffset Epoch = DateTimeOffset.UnixEpoch;
    private static readonly LockOptions FirstDay = LongTtl with { Schedule = Schedule.Between(Epoch + Day, Epoch + 2 * Day) };

    [Test]
    private static async Task ReadersDoNotStarveAWriter(Sandbox box)
    {
        var read = box.Store.ReadLock("read", LongTtl);
        foreach (var write in new[] { box.Store.Lock("read"), box.Store.MultiLock(["also", "read"]) })
        {
            var reader = await read.AcquireAsync(WaitLimit);
            var writer = PassThrough(write);
            await Eventually(() => IsBusy(read));
            await Eventually(async () => (await box.Store.GetStatusAsync("read")).WaitingWriter is not null);
            That(!writer.IsCompleted);
            await reader.ReleaseAsync();
            await writer;
        }
    }

    [Test(StoreKind.Redis)]
    private static async Task APausedWriterIsNotStarved(Sandbox box)
    {
        var read = box.Store.ReadLock("paused", LongTtl);
        var reader = await read.AcquireAsync(WaitLimit);
        var writer = box.Start(WaitToWrite);
        await Eventually(() => IsBusy(read));
        await writer.FreezeAsync();
        await Eventually(async () => !await IsBusy(read));
        writer.Thaw();
        await Eventually(() => IsBusy(read));
        await reader.ReleaseAsync();
        await writer.SucceedsAsync();
    }

    private static async Task WaitToWrite(string url)
    {
        await using var store = await LockStore.ConnectAsync(url);
        await using var lease = await store.Lock("paused", new() { Ttl = Seconds(12) }).AcquireAsync(2 * WaitLimit);
    }

    [Test]
    private static async Task NoTurnstileWithoutReaders(Sandbox box)
    {
        var holder = await box.Take("waited");
        var waiter = PassThrough(box.Store.Lock("waited"));
        for (var round = 0; round < 10; round++)
        {
            await Task.Delay(100);
            That(!await box.IsHeld("waited~turnstile") && !waiter.IsCompleted);
        }
        await holder.ReleaseAsync();
        await waiter;
    }

    // Where waiters poll, a release does not wake them, so only the semaphore's queue protects them.
    [Test(StoreKind.Folder)]
    private static async Task ANewcomerDoesNotOvertakeWaiters(Sandbox box)
    {
        var semaphore = box.Store.Semaphore("full", 1, LongTtl);
        var holder = await semaphore.AcquireAsync(WaitLimit);
        var waiter = box.Start(WaitForAPermit);
        await Eventually(() => box.IsHeld("full~queue~1"));
        await waiter.FreezeAsync();
        await holder.ReleaseAsync();
        Equal(null, await semaphore.TryAcquireAsync(Seconds(3)));
        waiter.Thaw();
        await waiter.SucceedsAsync();
    }

    private static async Task WaitForAPermit(string url)
    {
        await using var store = await LockStore.ConnectAsync(url);
        await PassThrough(store.Semaphore("full", 1, LongTtl));
    }

    [Test]
    private static async Task AtMostStartsAtTheLastGrant(Sandbox box)
    {
        var holder = await box.Take("late");
        var options = LongTtl with { AtMost = Seconds(4), Grace = Seconds(0.5) };
        var waiter = box.Store.MultiLock(["early", "late"], options).AcquireAsync(WaitLimit);
        await Eventually(() => box.IsHeld("early"));
        await Task.Delay(Seconds(3));
        var sinceFreed = Stopwatch.StartNew();
        await holder.ReleaseAsync();
        var both = await waiter;
        await Cancelled(both.Lost);
        That(sinceFreed.Elapsed >= Seconds(3.99));
        await ThrowsAsync<LeaseLostException>(both.ReleaseAsync);
    }

    [Test]
    private static Task AtMostWarnsOneGraceBefore(Sandbox box) =>
        ExpectWarningAfter(Seconds(7), box, new() { Ttl = Seconds(300), AtMost = Seconds(12) });

    [Test]
    private static async Task AtMostWithinTheGrace(Sandbox box)
    {
        await ThrowsAsync<ArgumentException>(() => box.Take("short", new() { AtMost = Seconds(2), Grace = Seconds(2) }), "grace");
        await ExpectWarningAfter(Seconds(1.5), box, LongTtl with { AtMost = Seconds(3) });
    }

    [Test]
    private static async Task ALeaseThatIsNotHeldIsLost(Sandbox box)
    {
        var lease = await box.Take("limited", LongTtl with { AtMost = Seconds(0.2) });

        // Without a pause, so that the lease's last millisecond is seen.
        while (lease.IsHeld)
            Thread.SpinWait(1);
        Throws<LeaseLostException>(lease.ThrowIfLost);
        Throws<LeaseLostException>(lease.Dispose);
    }

    // A slow machine can only lengthen the time from before the acquire to the warning, and shorten that from after it.
    private static async Task ExpectWarningAfter(TimeSpan delay, Sandbox box, LockOptions options)
    {
        var clock = Stopwatch.StartNew();
        var lease = await box.Take("limited", options);
        var due = Task.Delay(delay + Seconds(0.2));
        await Task.WhenAny(due, Cancelled(lease.Stopping));
        That(clock.Elapsed >= delay - Seconds(0.01));
        await due;
        Throws<TenureException>(lease.ThrowIfStopping, "time limit");
        await Cancelled(lease.Stopping);
        await Cancelled(lease.Lost);
        await ThrowsAsync<LeaseLostException>(lease.ReleaseAsync, "time limit");
    }

    [Test]
    private static async Task AJobRunsUntilItHasSucceededInItsPeriod(Sandbox box)
    {
        var daily = Schedule.OncePer(Day, offset: Seconds(60)) with { Due = Epoch + 10 * Day + Seconds(90) };
        DistributedLock Job(Schedule schedule) => box.Store.Lock("daily", LongTtl with { Schedule = schedule });

        await (await Job(daily).AcquireAsync(WaitLimit)).DisposeAsync();
        await ThrowsAsync<IOException>(() => Job(daily).RunAsync((_, _) => throw new IOException()));
        var lease = await Job(daily).AcquireAsync(WaitLimit);
        var (start, end) = lease.Period!;
        Equal((Epoch + 10 * Day + Seconds(60), Epoch + 11 * Day + Seconds(60)), (start, end));
        That(await box.IsHeld("daily"));
        await lease.CompleteAsync();

        await ThrowsAsync<AlreadyDoneException>(() => PassThrough(Job(daily)));
        await ThrowsAsync<AlreadyDoneException>(() => Job(Schedule.Between(start, end)).TryAcquireAsync(WaitLimit));
        await PassThrough(Job(Schedule.Between(end, Epoch + 40 * Day)));
        await ThrowsAsync<JobSkippedException>(() => PassThrough(Job(daily)), "may not have run");
        await Eventually(async () => !await box.IsHeld("daily"));
    }

    [Test(StoreKind.Redis)]
    private static async Task TheCancellerAndTheTimeoutCoverTheCheck(Sandbox box)
    {
        // Without them, the check would be retried for longer than the test may take.
        using var proxy = new RedisProxy(box.Port, "blocked~done");
        await using var store = await LockStore.ConnectAsync(proxy.Url);
        using var cancel = new CancellationTokenSource();
        var waiter = store.Lock("blocked", FirstDay).AcquireAsync(cancel.Token);
        await proxy.Refused;
        await cancel.CancelAsync();
        await ThrowsAsync<OperationCanceledException>(() => waiter);
        await PassThrough(box.Store.Lock("blocked"));

        await ThrowsAsync<StoreUnreachableException>(() => store.Lock("blocked", FirstDay).AcquireAsync(Seconds(5)), "period");
        await PassThrough(box.Store.Lock("blocked", FirstDay));
    }

    [Test]
    private static async Task AJobThatWasToldToStopIsNotRecorded(Sandbox box)
    {
        var stopsSoon = FirstDay with { Grace = Seconds(300), AtMost = Seconds(302) };
        var lease = await box.Take("stopped", stopsSoon);
        await Cancelled(lease.Stopping);
        await ThrowsAsync<LeaseStoppingException>(lease.CompleteAsync, "not recorded");
        await ThrowsAsync<LeaseStoppingException>(() => box.Store.Lock("stopped", stopsSoon).RunAsync((_, stop) => Cancelled(stop)));

        using var cancel = new CancellationTokenSource();
        var job = box.Store.Lock("stopped", FirstDay);
        await ThrowsAsync<OperationCanceledException>(() => job.RunAsync((_, _) => cancel.CancelAsync(), WaitLimit, cancel.Token));
        await PassThrough(job);
        await ThrowsAsync<AlreadyDoneException>(() => PassThrough(job));
    }

    [Test]
    private static async Task APeriodOnSeveralLocksIsRecordedForTheFirst(Sandbox box)
    {
        await box.Store.MultiLock(["report", "data"], FirstDay).RunAsync(async (_, _) => That(await box.IsHeld("data")));
        await ThrowsAsync<AlreadyDoneException>(() => PassThrough(box.Store.Lock("report", FirstDay)));
        await PassThrough(box.Store.Lock("data", FirstDay));
    }

    [Test]
    private static async Task AFailedRunCanCount(Sandbox box)
    {
        foreach (var (name, schedule) in new[] { ("once", FirstDay.Schedule! with { Retry = false }), ("rare", Schedule.AtLeast(Day)) })
        {
            var job = box.Store.Lock(name, LongTtl with { Schedule = schedule });
            await (await job.AcquireAsync(WaitLimit)).ReleaseAsync();
            await ThrowsAsync<AlreadyDoneException>(() => PassThrough(job));
        }
    }
}
