namespace Tenure.Tests;

/// <summary>The store for users' own tests.</summary>
internal static class MemoryStores
{
    [Test(StoreKind.Folder)]
    private static async Task EachNameIsOneStoreWhoseLeasesCanBeBroken(Sandbox _)
    {
        var url = $"memory://{Guid.NewGuid()}";
        using LockStore store = LockStore.Connect(url), same = LockStore.Connect(url), other = LockStore.Connect($"{url}-other");
        var lease = store.Lock("a", LongTtl).Acquire();
        That(await IsBusy(same.Lock("a", LongTtl)) && !await IsBusy(other.Lock("a", LongTtl)));
        That(await same.BreakAsync("a", lease.Token));
        Throws<LeaseLostException>(lease.Dispose);
        using var next = same.Lock("a", LongTtl).Acquire();
        That(next.Token > lease.Token);
    }
}
