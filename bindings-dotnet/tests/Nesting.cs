namespace Tenure.Tests;

/// <summary>The warning for an acquire inside the work that holds its lock.</summary>
internal static class Nesting
{
    private const string Warning = "not re-entrant";

    [Test(StoreKind.Redis)]
    private static async Task OnlyAnAcquireThatWaitsForItsOwnWorkGetsOneWarning(Sandbox box)
    {
        await using var sameUrl = await LockStore.ConnectAsync(box.Url);
        await using var elsewhere = await LockStore.ConnectAsync(box.Folder);
        Func<string, DistributedLock> exclusive = name => box.Store.Lock(name, LongTtl);
        Func<string, DistributedLock> reader = name => box.Store.ReadLock(name, LongTtl);
        Func<string, DistributedLock> Permit(int limit, bool slotsOnly = false) =>
            name => box.Store.Semaphore(name, limit, LongTtl, slotsOnly);

        (Func<string, DistributedLock> Outer, Func<string, DistributedLock> Inner, bool Waits)[] cases =
        [
            (exclusive, exclusive, true),
            (exclusive, name => sameUrl.Lock(name), true),
            (exclusive, name => box.Store.MultiLock(["other", name]), true),
            (exclusive, reader, true),
            (reader, exclusive, true),
            (Permit(2), exclusive, true),
            (Permit(1), Permit(1), true),
            (reader, reader, false),
            (reader, Permit(1), false),
            (Permit(2), Permit(2), false),
            (exclusive, Permit(1, slotsOnly: true), false),
            (exclusive, name => exclusive($"{name}other"), false),
            (exclusive, name => elsewhere.Lock(name), false),
        ];
        foreach (var (outer, inner, waits) in cases)
        {
            var count = await CountWarnings(box.Store, name => outer(name).RunAsync(async (_, _) =>
            {
                Equal(waits, await IsBusy(inner(name)));
                await IsBusy(inner(name));
            }));
            Equal(waits ? 1 : 0, count);
        }
    }

    [Test(StoreKind.Folder)]
    private static async Task ATaskThatTheWorkHasStartedMayWait(Sandbox box)
    {
        Equal(1, await CountWarnings(box.Store, async name =>
        {
            var job = box.Store.Lock(name, LongTtl);
            await await job.RunWithResultAsync((_, _) => Task.FromResult(PassThrough(job)));
        }));

        Equal(0, await CountWarnings(box.Store, async name =>
        {
            var job = box.Store.Lock(name, LongTtl);
            var released = new TaskCompletionSource();
            var later = await job.RunWithResultAsync(
                (_, _) => Task.FromResult(released.Task.ContinueWith(_ => PassThrough(job), TaskScheduler.Default)));
            released.SetResult();
            await await later;
        }));
    }

    [Test(StoreKind.Folder)]
    private static async Task ALeaderThatCampaignsAgainIsWarned(Sandbox box) => Equal(1, await CountWarnings(box.Store, name =>
    {
        var election = box.Store.Election(name, LongTtl);
        return election.RunAsync("", async (_, token) => Equal(null, await election.TryCampaignAsync("", default, token)));
    }));

    [DatabaseTest(DatabaseKind.Postgres)]
    private static async Task SoIsTheBlockOfAFencedLock(Bank bank) => Equal(1, await CountWarnings(bank.Store, name =>
    {
        var job = bank.Store.Lock(name, LongTtl);
        return job.FencedAsync(bank.Source, async (_, _, _) => That(await IsBusy(job)));
    }));

    /// <summary>Runs the scenario with a new name. Events arrive in order, so a later warning shows that none is missing.</summary>
    private static async Task<int> CountWarnings(LockStore store, Func<string, Task> scenario)
    {
        var prefix = Guid.NewGuid().ToString();
        using var warnings = new Warnings(prefix);
        await scenario($"{prefix}-name");

        var last = store.Lock($"{prefix}-last", LongTtl);
        await last.RunAsync((_, _) => IsBusy(last));
        await warnings.Include($"{prefix}-last");
        return warnings.Count(Warning) - 1;
    }
}
