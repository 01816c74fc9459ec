namespace Tenure.Tests;

/// <summary>Acquiring, in every mode.</summary>
internal static class Locks
{
    [Test]
    private static async Task OneHoldsAndTheNextHasAHigherToken(Sandbox box)
    {
        var (url, timeout, cancellation) = (box.Url, WaitLimit, CancellationToken.None);
        long first = 0;
        {
            await using var store = await LockStore.ConnectAsync(url);
            await using var lease = await store.Lock("nightly").AcquireAsync(timeout, cancellation);
            await Work(lease.Token, lease.Stopping);
        }
        await using var next = await box.Take("nightly");
        That(next.Token > first && next.IsHeld && next.Period is null);
        That(box.Store.Guarantees.Tenancy == Tenancy.Ttl ? next.Remaining > WaitLimit && next.Remaining <= LongTtl.Ttl : next.Remaining is null);

        async Task Work(long token, CancellationToken stopping)
        {
            first = token;
            That(token > 0 && !stopping.IsCancellationRequested);
            Equal(null, await box.Store.Lock("nightly").TryAcquireAsync(CancellationToken.None));
            await ThrowsAsync<LockBusyException>(() => box.Store.Lock("nightly").AcquireAsync(Seconds(3)), "held by another client");
        }
    }

    [Test]
    private static async Task TasksExcludeEachOther(Sandbox box)
    {
        var counter = box.Store.Lock("counter", LongTtl);
        var (inside, last, runs) = (0, 0L, 0);
        await Task.WhenAll(Enumerable.Range(0, 12).Select(_ => counter.RunAsync(async (lease, stopping) =>
        {
            Equal(1, Interlocked.Increment(ref inside));
            That(Interlocked.Exchange(ref last, lease.Token) < lease.Token);
            await Task.Delay(5, stopping);
            runs++;
            Interlocked.Decrement(ref inside);
        })));
        Equal(12, runs);
    }

    [Test]
    private static async Task ACancelledWaitLeavesNothingBehind(Sandbox box)
    {
        using var cancel = new CancellationTokenSource();
        var wanted = box.Store.Lock("cancelled", LongTtl);
        var holder = await wanted.AcquireAsync(cancel.Token);
        var waiter = wanted.AcquireAsync(Timeout.InfiniteTimeSpan, cancel.Token);
        await Task.Delay(200);
        await cancel.CancelAsync();
        Equal(cancel.Token, (await ThrowsAsync<OperationCanceledException>(() => waiter)).CancellationToken);
        That(waiter.IsCanceled && holder.IsHeld && !holder.Stopping.IsCancellationRequested);
        await holder.ReleaseAsync();
        await ThrowsAsync<OperationCanceledException>(() => wanted.TryAcquireAsync(cancel.Token));
        await PassThrough(wanted);
    }

    [Test]
    private static async Task ACancellationThatRacesTheGrantLeaksNoLease(Sandbox box)
    {
        var wanted = box.Store.Lock("raced", LongTtl);
        for (var round = 0; round < 50; round++)
        {
            using var cancel = new CancellationTokenSource();
            var waiter = wanted.AcquireAsync(cancel.Token);
            Thread.SpinWait(round * 500);
            cancel.Cancel();
            await Task.WhenAny(waiter);
            if (!waiter.IsCanceled)
                await (await waiter).ReleaseAsync();
        }
        await PassThrough(wanted);
    }

    [Test]
    private static async Task ExcludesTheCommand(Sandbox box)
    {
        var tenure = Environment.GetEnvironmentVariable("TENURE") ?? throw new AssertionException("TENURE is not set");
        Child Run(params string[] rest) => box.Start(tenure, ["run", "--store", box.Port == 0 ? $"file://{box.Url}" : box.Url, .. rest]);
        await using (await box.Take("nightly"))
            Equal(75, await Run("-n", "nightly", "--", "true").ExitCodeAsync());

        var command = Run("--wait", "2m", "nightly", "--", "sh", "-c", "echo started; cat");
        Equal("started", await command.ReadLineAsync());
        That(await IsBusy(box.Store.Lock("nightly")));
        command.CloseInput();
        await command.SucceedsAsync();
        await PassThrough(box.Store.Lock("nightly"));
    }

    [Test]
    private static async Task NamesAreUtf8AndMayContainNul(Sandbox box)
    {
        string[] names = ["a\0b", "a\0c", "größe 🔒"];
        await using var all = await box.Store.MultiLock(names, LongTtl).AcquireAsync(TimeSpan.MaxValue);
        foreach (var name in names)
        {
            That(await IsBusy(box.Store.Lock(name)));
            Equal(name, (await box.Store.GetStatusAsync(name)).Name);
        }
        That(!await IsBusy(box.Store.Lock("a")));
    }

    [Test]
    private static async Task ReadersShareALockAndAreFenced(Sandbox box)
    {
        var (read, fence) = (box.Store.ReadLock("orders", LongTtl), box.Store.Fence("orders"));
        var (first, second) = (await read.AcquireAsync(), await read.AcquireAsync());
        That(first.ReadToken > 0 && second.ReadToken > first.ReadToken && first.Holdings[0].Token is null);
        Throws<InvalidOperationException>(() => _ = first.Token, "ReadToken");
        await fence.InstallReadAsync(second.ReadToken);
        await ThrowsAsync<StaleTokenException>(() => fence.AdmitAsync(first.ReadToken));
        await first.InstallFenceAsync();
        await fence.AdmitReadAsync(first.ReadToken);
        That(await box.Store.GetStatusAsync("orders") is { IsShared: true, IsHeld: true });
        await first.ReleaseAsync();
        That(await IsBusy(box.Store.Lock("orders")));
        await second.ReleaseAsync();

        await using var writer = await box.Take("orders");
        Throws<InvalidOperationException>(() => _ = writer.ReadToken, "no read token");
        That(writer.Token > second.ReadToken && await IsBusy(read));
        await writer.InstallFenceAsync();
        await ThrowsAsync<StaleTokenException>(() => fence.AdmitReadAsync(second.ReadToken));
    }

    [Test]
    private static async Task AFenceRejectsEarlierHolders(Sandbox box)
    {
        await using var lease = await box.Take("fenced");
        await lease.InstallFenceAsync();
        await lease.CheckFenceAsync();
        await box.Store.Fence(lease.Holdings[0].FenceName).AdmitAsync(lease.Token + 1);
        await ThrowsAsync<StaleTokenException>(() => lease.CheckFenceAsync());
        await ThrowsAsync<StaleTokenException>(() => lease.InstallFenceAsync());
    }

    [Test]
    private static async Task ASemaphoreAdmitsItsLimit(Sandbox box)
    {
        foreach (var (name, slotsOnly) in new[] { ("exports", false), ("slots", true) })
        {
            var semaphore = box.Store.Semaphore(name, 2, LongTtl, slotsOnly);
            await using Lease first = await semaphore.AcquireAsync(), second = await semaphore.AcquireAsync();
            var permit = first.Holdings[0];
            Equal(1, permit.Slot + second.Holdings[0].Slot);
            Equal(slotsOnly, permit.ReadToken is null);
            That(await IsBusy(semaphore));
            Equal(!slotsOnly, await IsBusy(box.Store.Lock(name)));
            Equal(LockStore.GetSlotName(name, permit.Slot!.Value), permit.FenceName);
            await box.Store.Fence(permit.FenceName).AdmitAsync(first.Token + 100);
            await ThrowsAsync<StaleTokenException>(() => first.CheckFenceAsync());
        }
    }

    [Test]
    private static async Task AMultiLockTakesAllOrNothing(Sandbox box)
    {
        var all = box.Store.MultiLock([LockMember.Exclusive("to"), LockMember.Read("from"), LockMember.Permit("pool", 3)], LongTtl);
        await using (await box.Take("to"))
        {
            That(await IsBusy(all));
            await PassThrough(box.Store.Lock("from"));
        }
        await using var lease = await all.AcquireAsync(WaitLimit);
        That(lease.Holdings is [
            { Name: "to", Token: > 0, ReadToken: null, Slot: null },
            { Name: "from", Token: null, ReadToken: > 0, Slot: null },
            { Name: "pool", Token: > 0, Slot: >= 0 and < 3 }]);
        Throws<InvalidOperationException>(() => _ = lease.Token, "Holdings");
        That(await IsBusy(box.Store.Lock("from")) && !await IsBusy(box.Store.ReadLock("from")));
    }

    [Test]
    private static async Task ARequiredGuaranteeIsEnforced(Sandbox box)
    {
        var given = box.Store.Guarantees;
        That(given is { SupportsReadLocks: true, SupportsFences: true, SupportsElections: true });
        Equal((box.Port == 0 ? Tenancy.Session : Tenancy.Ttl, Failover.Impossible, Fairness.None), (given.Tenancy, given.Failover, given.Fairness));
        var met = new LockOptions
        {
            RequireFencing = given.Fencing,
            RequireTenancy = given.Tenancy,
            RequireFailover = given.Failover,
            RequireFairness = given.Fairness,
        };
        await PassThrough(box.Store.Lock("required", met));
        LockOptions[] unmet =
        [
            met with { RequireFailover = Failover.Keeps },
            met with { RequireFairness = Fairness.Fifo },
            box.Port == 0 ? met with { RequireTenancy = Tenancy.Ttl } : met with { RequireFencing = Fencing.Durable },
        ];
        foreach (var options in unmet)
            await ThrowsAsync<UnsupportedFeatureException>(() => box.Take("required", options));
    }
}
