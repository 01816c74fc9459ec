namespace Tenure.Tests;

/// <summary>The tokens that stop the work arrive, and every other way to ask agrees with them.</summary>
internal static class StopSignals
{
    [Test(StoreKind.Folder)]
    private static Task CallbacksRunWhenThePoolIsStarved(Sandbox box) => box.Start(StarveCallbacks).SucceedsAsync();

    // This blocks instead of awaiting, to stay off the pool.
    private static Task StarveCallbacks(string url)
    {
        That(ThreadPool.SetMaxThreads(2, 2));
        using var store = LockStore.ConnectAsync(url).Result;
        using var cancel = new CancellationTokenSource();
        TaskCompletionSource<CancellationToken> leading = new();
        _ = store.Election("led", LongTtl).RunAsync("", Lead, WaitLimit, cancel.Token);
        var released = store.Lock("released", LongTtl).AcquireAsync().Result;
        var limited = store.Lock("limited", new() { AtMost = Seconds(3) }).AcquireAsync().Result;
        var linked = new[] { leading.Task.Result, released.Stopping, limited.Stopping, limited.Lost }
            .Select(token => CancellationTokenSource.CreateLinkedTokenSource(token)).ToList();
        for (var index = 0; index < 10; index++)
            ThreadPool.QueueUserWorkItem(_ => Thread.Sleep(Timeout.Infinite));

        cancel.Cancel();
        _ = released.ReleaseAsync();
        That(linked.All(source => source.Token.WaitHandle.WaitOne(WaitLimit)));
        That(SpinWait.SpinUntil(() => !store.GetStatusAsync("released").Result.IsHeld, WaitLimit));
        That(ThreadPool.PendingWorkItemCount > 0);
        return Task.CompletedTask;

        Task Lead(Leadership leadership, CancellationToken stopping)
        {
            leading.SetResult(stopping);
            return Cancelled(stopping);
        }
    }

    [Test(StoreKind.Redis)]
    private static Task BlockedCallbacksAndLoggersDelayNoOtherToken(Sandbox box) => box.Start(BlockCallbacks).SucceedsAsync();

    private static Task BlockCallbacks(string url)
    {
        const int Count = 40;
        That(ThreadPool.SetMaxThreads(2, 2));
        TenureLog.Subscribe(TenureLogLevel.Debug, _ => Thread.Sleep(Timeout.Infinite));
        using var store = LockStore.ConnectAsync(url).Result;
        CountdownEvent entered = new(2 * Count);
        var main = Thread.CurrentThread;
        var leases = Task.WhenAll(
            Enumerable.Range(0, Count).Select(index => store.Lock($"{index}", LongTtl with { AtMost = Seconds(3) }).AcquireAsync()));
        foreach (var token in leases.Result.SelectMany(lease => new[] { lease.Stopping, lease.Lost }))
        {
            token.Register(() =>
            {
                entered.Signal();

                // On a slow machine the token is already cancelled, and Register makes this call.
                if (Thread.CurrentThread != main)
                    Thread.Sleep(Timeout.Infinite);
            });
        }
        That(entered.Wait(WaitLimit));
        return Task.CompletedTask;
    }

    [Test(StoreKind.Folder)]
    private static async Task ThrowIfStoppingFollowsTheCallersToken(Sandbox box)
    {
        using var cancel = new CancellationTokenSource();
        await box.Store.Lock("run", LongTtl).RunAsync(
            (lease, stopping) =>
            {
                // Later callbacks run first, so the lease's own has not run yet.
                cancel.Token.Register(() =>
                {
                    Equal(stopping, Throws<OperationCanceledException>(lease.ThrowIfStopping).CancellationToken);
                    That(stopping.IsCancellationRequested && lease.IsHeld && !lease.Lost.IsCancellationRequested);
                    lease.ThrowIfLost();
                });
                return cancel.CancelAsync();
            },
            WaitLimit,
            cancel.Token);
    }

    [Test(StoreKind.Folder)]
    private static async Task StoppingIsCancelledOnceThrowIfStoppingHasThrown(Sandbox box)
    {
        for (var round = 0; round < 10; round++)
        {
            await using var lease = await box.Take("polled", LongTtl with { Grace = Seconds(300), AtMost = Seconds(300.05) });
            try
            {
                while (true)
                    lease.ThrowIfStopping();
            }
            catch (LeaseStoppingException)
            {
                That(lease.Stopping.IsCancellationRequested);
            }
        }
    }

    [Test(StoreKind.Folder)]
    private static async Task AJobThatEndedBeforeTheWarningIsRecorded(Sandbox box)
    {
        var schedule = Schedule.OncePer(TimeSpan.FromDays(36_500));
        var job = box.Store.Lock("job", LongTtl with { Schedule = schedule, Grace = Seconds(300), AtMost = Seconds(304) });
        var lease = await job.AcquireAsync(WaitLimit);

        // The record waits for this callback, and the warning comes meanwhile.
        lease.Stopping.Register(() => Thread.Sleep(Seconds(4.5)));
        await lease.CompleteAsync();
        await ThrowsAsync<AlreadyDoneException>(() => PassThrough(job));
    }

    [Test(StoreKind.Folder)]
    private static async Task ACancelledJobThatReturnsIsNotRecorded(Sandbox box)
    {
        var job = box.Store.Lock("job", LongTtl with { Schedule = Schedule.OncePer(TimeSpan.FromDays(36_500)) });
        using var cancel = new CancellationTokenSource();
        await ThrowsAsync<OperationCanceledException>(() => job.RunAsync((_, _) => cancel.CancelAsync(), WaitLimit, cancel.Token));
        await PassThrough(job);
    }

    [Test(StoreKind.Folder)]
    private static async Task ACancelledJobCannotRecordItself(Sandbox box)
    {
        var job = box.Store.Lock("job", LongTtl with { Schedule = Schedule.OncePer(TimeSpan.FromDays(1)) });
        using var cancel = new CancellationTokenSource();
        await ThrowsAsync<OperationCanceledException>(() => job.RunAsync(
            async (lease, _) =>
            {
                await cancel.CancelAsync();
                await lease.CompleteAsync();
            },
            WaitLimit,
            cancel.Token));
        await PassThrough(job);
    }
}
