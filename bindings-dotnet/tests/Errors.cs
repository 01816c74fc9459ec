namespace Tenure.Tests;

/// <summary>Bad arguments, and servers that refuse.</summary>
internal static class Errors
{
    [Test(StoreKind.Folder)]
    private static async Task BadDurationsAreRefused(Sandbox box)
    {
        var store = box.Store;
        foreach (var bad in new[] { TimeSpan.Zero, TimeSpan.FromTicks(9999), Seconds(-1), Timeout.InfiniteTimeSpan })
        {
            Throws<ArgumentOutOfRangeException>(() => store.Lock("a", new() { Ttl = bad }), "Ttl");
            Throws<ArgumentOutOfRangeException>(() => store.Lock("a", new() { Grace = bad }), "Grace");
            Throws<ArgumentOutOfRangeException>(() => store.Lock("a", new() { AtMost = bad }), "AtMost");
            Throws<ArgumentOutOfRangeException>(() => store.Election("a", new() { AttemptTimeout = bad }), "AttemptTimeout");
            Throws<ArgumentOutOfRangeException>(() => Schedule.OncePer(bad), "length");
            Throws<ArgumentOutOfRangeException>(() => Schedule.AtLeast(bad), "interval");
        }
        await ThrowsAsync<ArgumentOutOfRangeException>(() => store.Lock("a").AcquireAsync(Seconds(-1)), "timeout");
        await ThrowsAsync<ArgumentOutOfRangeException>(() => store.Lock("a").TryAcquireAsync(TimeSpan.FromTicks(-1)), "timeout");
        await ThrowsAsync<ArgumentException>(() => box.Take("a", new() { Ttl = TimeSpan.MaxValue }));
        await ThrowsAsync<ArgumentException>(() => box.Take("a", new() { Ttl = Seconds(5), AttemptTimeout = Seconds(60) }));
        await ThrowsAsync<ArgumentException>(() => box.Take("a", new() { Schedule = Schedule.OncePer(Seconds(1.5)) }), "second");
        var atEpoch = Schedule.OncePer(Seconds(60)) with { Due = DateTimeOffset.UnixEpoch };
        Throws<ArgumentOutOfRangeException>(() => store.Lock("a", new() { Schedule = atEpoch }), "Due");
    }

    [Test(StoreKind.Folder)]
    private static async Task ADriftThatLeavesNoRoomIsRefused(Sandbox box)
    {
        Throws<ArgumentOutOfRangeException>(() => box.Store.Lock("a", new() { DriftPpm = -1 }), "DriftPpm");
        await ThrowsAsync<ArgumentException>(() => box.Take("a", new() { DriftPpm = 900_000 }), "of the TTL is usable");
        await ThrowsAsync<ArgumentException>(
            () => box.Take("a", new() { DriftPpm = 1_000_000 }), "a drift bound of 1000000 ppm is too large");
    }

    [Test(StoreKind.Folder)]
    private static async Task OtherBadArgumentsAreRefused(Sandbox box)
    {
        var store = box.Store;
        await ThrowsAsync<ArgumentException>(() => LockStore.ConnectAsync($"{box.Url}\0more"), "NUL");
        await ThrowsAsync<ArgumentNullException>(() => LockStore.ConnectAsync(null!), "url");
        await ThrowsAsync<InvalidAddressException>(() => LockStore.ConnectAsync("nonsense://"));
        Throws<ArgumentException>(() => store.Lock("a", new() { Label = "a\0b" }), "NUL");
        Throws<ArgumentNullException>(() => store.Lock(null!), "name");
        Throws<ArgumentException>(() => store.Lock("\ud800"), "surrogate");
        await ThrowsAsync<ArgumentException>(() => box.Take(""), "name");
        Throws<ArgumentOutOfRangeException>(() => store.Semaphore("a", 0), "limit");
        await ThrowsAsync<ArgumentException>(() => store.Semaphore("a", 129).AcquireAsync(), "128");
        Throws<ArgumentException>(() => store.MultiLock(Array.Empty<string>()), "at least one");
        await ThrowsAsync<ArgumentException>(() => store.MultiLock(["a", "a"]).AcquireAsync());
        await ThrowsAsync<ArgumentException>(() => box.Take("a", new() { RequireFencing = (Fencing)9 }), "fencing");
        Throws<ArgumentException>(() => store.Election("a", new() { Schedule = Schedule.AtLeast(Seconds(1)) }), "schedule");
        await ThrowsAsync<ArgumentOutOfRangeException>(() => store.Fence("a").AdmitAsync(0), "token");
        await ThrowsAsync<ArgumentOutOfRangeException>(() => store.BreakAsync("a", -1), "token");
        Throws<ArgumentOutOfRangeException>(() => LockStore.GetSlotName("a", -1), "slot");
        Throws<ArgumentOutOfRangeException>(() => TenureLog.Subscribe(0, _ => { }), "level");
    }

    [Test(StoreKind.Folder)]
    private static async Task EachRefusalHasItsType(Sandbox box)
    {
        var (_, port) = await box.StartRedisAsync(
            "--requirepass", "right", "--user", "limited", "on", ">right", "+@all", "~allowed", "--maxmemory-policy", "noeviction");
        var refused = await ThrowsAsync<StoreAuthenticationException>(() => LockStore.ConnectAsync($"redis://:s3cret@127.0.0.1:{port}"));
        Equal("WRONGPASS", refused.Code);
        Omits("s3cret", refused.ToString());
        await ThrowsAsync<StorePermissionException>(async () =>
        {
            await using var store = await LockStore.ConnectAsync($"redis://limited:right@127.0.0.1:{port}");
            await store.Lock("forbidden").TryAcquireAsync();
        });

        (_, port) = await box.StartRedisAsync("--maxmemory", "100mb", "--maxmemory-policy", "allkeys-lru");
        await ThrowsAsync<UnsafeSettingsException>(() => LockStore.ConnectAsync($"redis://127.0.0.1:{port}"), "allkeys-lru");
    }

    [Test(StoreKind.Redis)]
    private static async Task RedisRefusesTheNamesOfTenuresOwnKeys(Sandbox box)
    {
        await ThrowsAsync<ArgumentException>(() => box.Store.Lock("__tenure:x").AcquireAsync(), "are reserved");
    }

    [Test(StoreKind.Redis)]
    private static async Task AnUnreachableStoreIsNotAHeldLock(Sandbox box)
    {
        await box.Server.FreezeAsync();
        using var cancel = new CancellationTokenSource();
        var connecting = LockStore.ConnectAsync(box.Url, cancel.Token);
        cancel.Cancel();
        That(connecting.IsCompleted);
        await Task.WhenAll(
            ThrowsAsync<StoreUnreachableException>(() => box.Store.Lock("a", new() { Ttl = Seconds(6) }).TryAcquireAsync()),
            ThrowsAsync<StoreUnreachableException>(() => LockStore.ConnectAsync(box.Url)));
    }
}
