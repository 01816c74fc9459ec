using System.Collections.Concurrent;

namespace Tenure.Tests;

/// <summary>Status, lists, breaking, schemas and logs.</summary>
internal static class Administration
{
    [Test]
    private static async Task TheStatusNamesTheHolder(Sandbox box)
    {
        That(await box.Store.GetStatusAsync("job") is { IsHeld: false, Holders: [], WaitingWriter: null, Warnings: [] });
        var before = DateTimeOffset.UtcNow;
        await using var lease = await box.Take("job", LongTtl with { Label = "bäckup" });
        await Eventually(async () => (await box.Store.GetStatusAsync("job")).Holders is [{ Label: "bäckup" }]);
        var status = await box.Store.GetStatusAsync("job");
        var holder = status.Holders.Single();
        Equal((lease.Token, Environment.ProcessId, false), (holder.Token, holder.ProcessId, status.IsShared));
        Contains(Environment.MachineName, holder.Host);
        That(holder.Since >= before - Seconds(2) && holder.Since <= DateTimeOffset.UtcNow);
        That(box.Port == 0 ? holder.Remaining is null : holder.Remaining > WaitLimit && holder.Remaining <= LongTtl.Ttl);
    }

    [Test]
    private static async Task TheLastAttemptSaysWhoRanAJobAndHowItEnded(Sandbox box)
    {
        var start = DateTimeOffset.UnixEpoch.AddDays(1);
        var job = box.Store.Lock("job", LongTtl with { Label = "bäckup", Schedule = Schedule.Between(start, start.AddDays(1)) });
        Task<JobAttempt?> Last() => box.Store.GetLastAttemptAsync("job");
        That(await Last() is null);

        var lease = await job.AcquireAsync(WaitLimit);
        await Eventually(async () => await Last() is { State: JobState.Running, Ended: null });
        await lease.ReleaseAsync();
        var failed = (await Last())!;
        Equal((JobState.Failed, lease.Token, Environment.ProcessId, "bäckup"), (failed.State, failed.Token, failed.ProcessId, failed.Label));
        Contains(Environment.MachineName, failed.Host);
        That(failed.Ended >= failed.Started);

        using var shutdown = new CancellationTokenSource();
        var stopped = job.RunAsync((_, _) => shutdown.CancelAsync(), WaitLimit, shutdown.Token);
        await Task.WhenAny(stopped);
        That(stopped.IsCanceled && await Last() is { State: JobState.Stopped });

        await job.RunAsync((_, _) => Task.CompletedTask, WaitLimit);
        That(await Last() is { State: JobState.Succeeded });
    }

    [Test]
    private static async Task AListHasEveryHeldLockWithThePrefix(Sandbox box)
    {
        // Redis needs several pages for this many.
        var names = Enumerable.Range(0, box.Port == 0 ? 5 : 1500).Select(index => $"shop:{index}").ToHashSet();
        var leases = await Task.WhenAll(names.Append("other").Select(name => box.Take(name)));
        HashSet<string> listed = [];
        await foreach (var status in box.Store.ListAsync("shop:"))
            listed.Add(status.Name);
        That(listed.SetEquals(names));
        await foreach (var status in box.Store.ListAsync())
            listed.Add(status.Name);
        That(listed.Contains("other"));
        await Task.WhenAll(leases.Select(lease => lease.ReleaseAsync()));
    }

    [Test(StoreKind.Redis)]
    private static async Task BreakFreesOnlyTheGivenGrant(Sandbox box)
    {
        var lease = await box.Take("stuck", new() { Ttl = Seconds(20) });
        That(!await box.Store.BreakAsync("stuck", lease.Token + 1) && await box.IsHeld("stuck"));
        That(await box.Store.BreakAsync("stuck", lease.Token) && !await box.IsHeld("stuck"));
        await Cancelled(lease.Lost);
        That(lease.Stopping.IsCancellationRequested);
        await ThrowsAsync<LeaseLostException>(lease.ReleaseAsync, "the store no longer has it");
    }

    [Test(StoreKind.Redis)]
    private static async Task WarningsAreReported(Sandbox box)
    {
        That(box.Store.Guarantees.Warnings.Any(warning => warning.Contains("appendfsync", StringComparison.Ordinal)));
        await box.Start("redis-cli", "-u", box.Url, "SET", "data", "an application's value").SucceedsAsync();
        That((await box.Store.GetStatusAsync("data")).Warnings.Count > 0);
    }

    [Test(StoreKind.Folder)]
    private static async Task AStoreCanBeInitialized(Sandbox box)
    {
        var folder = Path.Combine(box.Folder, "new");
        await LockStore.InitializeAsync(folder);
        That(Directory.Exists(folder));
        await ThrowsAsync<InvalidAddressException>(() => LockStore.InitializeAsync("nonsense://"));
        Contains("FUNCTION tenure_admit", LockStore.GetSchema("postgres"));
    }

    [Test(StoreKind.Folder)]
    private static Task EachSubscriberGetsItsLevel(Sandbox box) => box.Start(Subscribe).SucceedsAsync();

    [Test(StoreKind.Redis)]
    private static Task TheSelfChecksWarningsAreLogged(Sandbox box) => box.Start(AwaitWarning).SucceedsAsync();

    [Test(StoreKind.Redis)]
    private static async Task AnonymousOverridesALabel(Sandbox box)
    {
        await using var lease = await box.Take("a", LongTtl with { Label = "backup", Anonymous = true });
        That((await box.Store.GetStatusAsync("a")).Holders.Single().ProcessId is null);
    }

    [Test(StoreKind.Folder)]
    private static Task ALongWaitAndTheEndOfARequestAreLogged(Sandbox box) => box.Start(WaitLong).SucceedsAsync();

    private static async Task WaitLong(string url)
    {
        ConcurrentQueue<TenureLogRecord> records = [];
        using var subscription = TenureLog.Subscribe(TenureLogLevel.Debug, records.Enqueue);
        await using var store = await LockStore.ConnectAsync(url);
        await using var lease = await store.Lock("stuck", LongTtl with { Label = "backup" }).AcquireAsync();

        using CancellationTokenSource cancel = new();
        var waiting = store.Lock("stuck", new() { Ttl = Seconds(1) }).AcquireAsync(cancellationToken: cancel.Token);
        await Eventually(() => records.Any(record => record.Fields.ContainsKey("holder")));
        var warning = records.Single(record => record.Fields.ContainsKey("holder"));
        Equal((TenureLogLevel.Warning, "stuck"), (warning.Level, warning.Fields["lock"]));
        Contains("backup", warning.Fields["holder"]);

        await cancel.CancelAsync();
        await ThrowsAsync<OperationCanceledException>(() => waiting);
        await Eventually(() => records.Any(record => record.Message == "request ended"));
        var ended = records.Single(record => record.Message == "request ended").Fields;
        Equal(("stuck", "cancelled", "0"), (ended["lock"], ended["outcome"], ended["held_ms"]));
    }

    private static async Task AwaitWarning(string url)
    {
        ConcurrentQueue<TenureLogRecord> records = [];
        using var subscription = TenureLog.Subscribe(TenureLogLevel.Warning, records.Enqueue);
        await using var store = await LockStore.ConnectAsync(url);
        await Eventually(() => records.Any(record => record.Message.Contains("appendfsync", StringComparison.Ordinal)));
    }

    private static async Task Subscribe(string url)
    {
        ConcurrentQueue<TenureLogRecord> all = [], errors = [], removed = [];
        using var failing = TenureLog.Subscribe(TenureLogLevel.Error, _ => throw new IOException("This stops no other handler."));
        TenureLog.Subscribe(TenureLogLevel.Debug, removed.Enqueue).Dispose();
        using var second = TenureLog.Subscribe(TenureLogLevel.Debug, all.Enqueue);
        using var third = TenureLog.Subscribe(TenureLogLevel.Error, errors.Enqueue);
        await using var store = await LockStore.ConnectAsync(url);
        var lease = await store.Lock("logged", new() { AtMost = Seconds(1) }).AcquireAsync();
        await Eventually(() => !errors.IsEmpty);
        That(errors.All(record => record.Level == TenureLogLevel.Error) && removed.IsEmpty);
        Equal(("logged", $"{lease.Token}"), (errors.First().Fields["lock"], errors.First().Fields["token"]));
        Contains(" lock=logged", errors.First().ToString());
        That(all.Any(record => record is { Level: TenureLogLevel.Debug, Message.Length: > 0 }));
    }
}
