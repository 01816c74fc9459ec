using System.Transactions;
using static Tenure.Tests.Scopes;

namespace Tenure.Tests;

/// <summary>Requests inside a transaction.</summary>
internal static class ScopeRequests
{
    private static readonly LockOptions ShortTtl = LongTtl with { Ttl = Seconds(1), AttemptTimeout = null };

    [Test]
    private static async Task TheSameLockReusesTheKeptLease(Sandbox box)
    {
        await using var sameUrl = await LockStore.ConnectAsync(box.Url);
        using var scope = Flowing();
        var first = await box.Take("a");
        await first.DisposeAsync();
        await using (var second = await sameUrl.Lock("a").AcquireAsync(TimeSpan.Zero))
        {
            That(second.Token == first.Token && second.IsHeld && !second.Stopping.IsCancellationRequested);
            That(!first.IsHeld && first.Stopping.IsCancellationRequested);
            await first.DisposeAsync();
            That(await IsBusy(box.Store.Lock("a")));
            await ThrowsAsync<UnsupportedFeatureException>(second.DetachAsync, "transaction");
        }

        var both = await box.Store.MultiLock(["b", "c"], LongTtl).AcquireAsync();
        await both.DisposeAsync();
        await using var reversed = await box.Store.MultiLock(["c", "b"]).AcquireAsync(TimeSpan.Zero);
        That(reversed.Holdings.Select(held => (held.Name, held.Token)).SequenceEqual(both.Holdings.Reverse().Select(held => (held.Name, held.Token))));
    }

    [Test(StoreKind.Redis)]
    private static async Task ASecondCampaignPublishesItsOwnValue(Sandbox box)
    {
        var election = box.Store.Election("a", LongTtl);
        using var scope = Flowing();
        election.Campaign("first").Dispose();
        await using var leadership = await election.CampaignAsync("second", TimeSpan.Zero);
        await Eventually(async () => (await election.GetLeaderAsync())?.Value == "second");
    }

    [Test]
    private static async Task TasksOfOneTransactionTakeTurns(Sandbox box)
    {
        const int Tasks = 8;
        var count = 0;
        using var scope = Flowing();
        var tokens = await Task.WhenAll(Enumerable.Range(0, Tasks).Select(_ => box.Store.Lock("a", LongTtl).RunWithResultAsync(
            async (lease, stopping) =>
            {
                var read = count;
                await Task.Delay(20, stopping);
                count = read + 1;
                return lease.Token;
            })));
        That(count == Tasks && tokens.Distinct().Count() == 1);
    }

    [Test]
    private static async Task AnotherRequestThatAKeptLeaseBlocksFailsAtOnce(Sandbox box)
    {
        using var scope = Flowing();
        var writer = await box.Take("a");
        var waiting = box.Store.ReadLock("a", LongTtl).AcquireAsync(Timeout.InfiniteTimeSpan);
        await writer.DisposeAsync();
        await ThrowsAsync<LockBusyException>(() => waiting, "its own transaction");

        await PassThrough(box.Store.MultiLock(["b", "c"], LongTtl));
        DistributedLock[] blocked = [box.Store.ReadLock("a"), box.Store.Semaphore("a", 2), box.Store.MultiLock(["a", "d"]), box.Store.Lock("b")];
        foreach (var wanted in blocked)
        {
            await ThrowsAsync<LockBusyException>(() => wanted.AcquireAsync(Timeout.InfiniteTimeSpan), "keeps \"a\", \"b\", \"c\"");
            That(await IsBusy(wanted));
        }

        await using var elsewhere = await LockStore.ConnectAsync(box.Folder);
        That(!await IsBusy(elsewhere.ReadLock("a", LongTtl)));
    }

    [Test(StoreKind.Folder)]
    private static async Task OppositeOrdersEndWithAnErrorThatNamesTheKeptLease(Sandbox box)
    {
        TaskCompletionSource hasA = new(), hasB = new();
        var errors = await Task.WhenAll(Cross("a", hasA, "b", hasB), Cross("b", hasB, "a", hasA));
        That(errors.Any(failed => failed));

        async Task<bool> Cross(string first, TaskCompletionSource own, string second, TaskCompletionSource other)
        {
            using var scope = Flowing();
            await PassThrough(box.Store.Lock(first, LongTtl));
            own.SetResult();
            await other.Task.ConfigureAwait(ConfigureAwaitOptions.ForceYielding);
            try
            {
                await using var lease = await box.Store.Lock(second, ShortTtl).AcquireAsync();
                return false;
            }
            catch (LockBusyException error)
            {
                Contains($"this transaction keeps \"{first}\"", error.Message);
                return true;
            }
        }
    }

    [Test(StoreKind.Folder)]
    private static async Task EveryWaitLastsOneTtlByDefault(Sandbox box)
    {
        var holder = await box.Take("a");
        using var scope = Flowing();
        var unlimited = box.Store.ReadLock("a", ShortTtl).AcquireAsync(Timeout.InfiniteTimeSpan);
        await Task.WhenAll(
            ThrowsAsync<LockBusyException>(() => box.Store.Lock("a", ShortTtl).AcquireAsync()),
            ThrowsAsync<LockBusyException>(() => box.Store.ReadLock("a", ShortTtl).RunAsync((_, _) => Task.CompletedTask)));

        using var cancel = new CancellationTokenSource(100);
        var cancelled = await ThrowsAsync<OperationCanceledException>(() => box.Store.Lock("a", LongTtl).AcquireAsync(cancel.Token));
        Equal(cancel.Token, cancelled.CancellationToken);

        await OnOwnThread(holder.Dispose);
        await (await unlimited).DisposeAsync();
    }

    [Test(StoreKind.Folder)]
    private static async Task ANewTransactionIsAnotherClient(Sandbox box)
    {
        using var outer = Flowing();
        await PassThrough(box.Store.Lock("a", LongTtl));
        using (Flowing(TransactionScopeOption.RequiresNew))
            await ThrowsAsync<LockBusyException>(() => box.Store.Lock("a", ShortTtl).AcquireAsync(), "another transaction of this process");
        using (Flowing(TransactionScopeOption.Suppress))
            That(await IsBusy(box.Store.Lock("a", LongTtl)));
    }

    [Test]
    private static async Task ATransactionKeeps256NamesOnASessionStore(Sandbox box)
    {
        const int Limit = 256;
        await using var busy = await box.Take("busy");
        using (Flowing())
        {
            That(await IsBusy(box.Store.Lock("busy", LongTtl)));
            await PassThrough(box.Store.MultiLock(Enumerable.Range(1, Limit - 1).Select(number => $"{number}"), LongTtl));
            await using (await box.Take("last"))
            {
                if (box.Store.Guarantees.Tenancy == Tenancy.Session)
                    await ThrowsAsync<StoreOverloadedException>(() => box.Store.Lock("next").TryAcquireAsync(), $"{Limit}");
                else
                    await PassThrough(box.Store.Lock("next", LongTtl));
            }
            await PassThrough(box.Store.Lock("last", LongTtl));
            await PassThrough(box.Store.ReadLock("reader", LongTtl));
        }
        That(!box.IsTaken("1") && !box.IsTaken("next"));
    }
}
