using System.Transactions;
using static Tenure.Tests.Scopes;

namespace Tenure.Tests;

/// <summary>Scheduled jobs inside a transaction.</summary>
internal static class ScopeJobs
{
    private static readonly TimeSpan Century = TimeSpan.FromDays(36_500);
    private static readonly LockOptions Once = LongTtl with { Schedule = Schedule.OncePer(Century) };

    [Test]
    private static async Task OnlyACommitRecordsThePeriod(Sandbox box)
    {
        var job = box.Store.Lock("job", Once);
        using (Flowing())
            await PassThrough(job);

        var inDoubt = Flowing();
        Resource.Enlist(Enlisting.SinglePhase, _ => throw new IOException());
        await PassThrough(job);
        inDoubt.Complete();
        Throws<TransactionInDoubtException>(inDoubt.Dispose);

        using (var scope = Flowing())
        {
            await PassThrough(job);
            await ThrowsAsync<AlreadyDoneException>(() => PassThrough(job), "this transaction");
            await PassThrough(box.Store.Lock("job", LongTtl));
            scope.Complete();
        }
        await ThrowsAsync<AlreadyDoneException>(() => job.TryAcquireAsync());
    }

    [Test(StoreKind.Folder)]
    private static async Task AnUnfinishedJobIsNotRecordedByTheCommit(Sandbox box)
    {
        var job = box.Store.Lock("job", Once);
        var stopped = box.Store.Lock("stopped", Once with { Grace = Seconds(300), AtMost = Seconds(301) });
        using var cancel = new CancellationTokenSource();
        using (var scope = Flowing())
        {
            await ThrowsAsync<IOException>(() => job.RunAsync((_, _) => throw new IOException()));
            await ThrowsAsync<OperationCanceledException>(() => job.RunAsync((_, _) => cancel.CancelAsync(), WaitLimit, cancel.Token));
            await (await job.AcquireAsync()).DisposeAsync();

            // The signal comes only during the second use.
            await (await stopped.AcquireAsync()).DisposeAsync();
            await ThrowsAsync<LeaseStoppingException>(() => stopped.RunAsync((_, stopping) => Cancelled(stopping)));
            scope.Complete();
        }
        await PassThrough(job);
        await PassThrough(box.Store.Lock("stopped", Once));
    }

    [Test(StoreKind.Folder)]
    private static async Task AJobCanBeRetriedInItsTransaction(Sandbox box)
    {
        var job = box.Store.Lock("job", Once);
        using (var scope = Flowing())
        {
            await ThrowsAsync<IOException>(() => job.RunAsync((_, _) => throw new IOException()));
            await PassThrough(job);
            scope.Complete();
        }
        await ThrowsAsync<AlreadyDoneException>(() => PassThrough(job));
    }

    [Test(StoreKind.Folder)]
    private static async Task ARunThatCountsFromItsStartIsNotRetried(Sandbox box)
    {
        using var scope = Flowing();
        foreach (var schedule in new[] { Once.Schedule! with { Retry = false }, Schedule.AtLeast(TimeSpan.FromHours(1)) })
        {
            var job = box.Store.Lock($"{schedule.Retry}", LongTtl with { Schedule = schedule });
            await ThrowsAsync<IOException>(() => job.RunAsync((_, _) => throw new IOException()));
            await ThrowsAsync<AlreadyDoneException>(() => PassThrough(job));
        }
    }

    [Test(StoreKind.Folder)]
    private static async Task AnotherPeriodIsNeitherRunNorReportedAsDone(Sandbox box)
    {
        var daily = Schedule.OncePer(TimeSpan.FromDays(1));
        var now = DateTimeOffset.UtcNow;
        using var scope = Flowing();
        await PassThrough(box.Store.Lock("job", LongTtl with { Schedule = daily with { Due = now.AddDays(-1) } }));
        await ThrowsAsync<LockBusyException>(() => PassThrough(box.Store.Lock("job", LongTtl with { Schedule = daily })), "period");

        await PassThrough(box.Store.Lock("plain", LongTtl));
        await ThrowsAsync<LockBusyException>(() => PassThrough(box.Store.Lock("plain", Once)), "period");
    }

    [Test(StoreKind.Folder)]
    private static async Task AJobWhoseTransactionRollsBackDuringItIsNotRecorded(Sandbox box)
    {
        var job = box.Store.Lock("job", Once);
        using (Flowing())
        {
            await ThrowsAsync<TransactionAbortedException>(() => job.RunAsync((_, _) =>
            {
                Transaction.Current!.Rollback();
                return Task.CompletedTask;
            }));
        }
        await PassThrough(job);
    }

    [Test(StoreKind.Folder)]
    private static async Task AWarningAfterTheJobDoesNotPreventItsRecord(Sandbox box)
    {
        var name = $"{Guid.NewGuid()}";
        using var warnings = new Warnings(name);
        using (var scope = Flowing())
        {
            await PassThrough(box.Store.Lock(name, Once with { Grace = Seconds(300), AtMost = Seconds(305) }));
            await warnings.Include("about to end");
            scope.Complete();
        }
        await ThrowsAsync<AlreadyDoneException>(() => PassThrough(box.Store.Lock(name, Once)));
    }
}
