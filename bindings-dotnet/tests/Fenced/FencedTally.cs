using static Tenure.DatabaseKind;
using static Tenure.Tests.Sql;

namespace Tenure.Tests;

/// <summary>What the errors of a lease say about its fenced transactions.</summary>
internal static class FencedTally
{
    private const string Unknown = ", and the outcome of another is unknown";

    [DatabaseTest(Postgres)]
    private static async Task EveryErrorOfTheLeaseHasTheFigures(Bank bank)
    {
        var lease = await bank.Take(Bank.Watchful);
        await lease.FencedAsync(bank.Source, Deposit);
        await ThrowsAsync<IOException>(() => lease.FencedAsync(bank.Source, (_, _) => throw new IOException()));
        await bank.Lose(lease);

        Func<Task>[] calls =
        [
            () => Task.Run(lease.ThrowIfLost),
            () => Task.Run(lease.ThrowIfStopping),
            () => lease.FencedAsync(bank.Source, MustNotRun),
            lease.DetachAsync,
            () => lease.DisposeAsync().AsTask(),
        ];
        foreach (var call in calls)
            HasFigures(await ThrowsAsync<LeaseLostException>(call), 1, false, "; 1 fenced transaction committed");
    }

    [DatabaseTest]
    private static async Task AnErrorIsBroughtUpToDateWhenItLeavesTheLock(Bank bank)
    {
        var call = bank.Store.Lock(bank.Name, Bank.Watchful).RunAsync(async (lease, _) =>
        {
            await lease.FencedAsync(bank.Source, Deposit, null, CancellationToken.None);
            var early = await lease.FencedAsync(bank.Source, LoseAndDeposit, null, CancellationToken.None);
            throw new AggregateException(early);

            async Task<LeaseLostException> LoseAndDeposit(System.Data.Common.DbTransaction transaction, CancellationToken token)
            {
                await bank.Lose(lease);
                await Deposit(transaction, token);
                return Throws<LeaseLostException>(lease.ThrowIfLost, "; 1 fenced transaction committed" + Unknown);
            }
        });
        var error = await ThrowsAsync<AggregateException>(() => call);
        HasFigures((LeaseLostException)error.InnerException!, 2, false, "; 2 fenced transactions committed");
        await bank.HasBalance(2);
    }

    [DatabaseTest(Postgres)]
    private static async Task TheErrorOfALeaseWithoutFencedTransactionsSaysNothingOfThem(Bank bank)
    {
        var other = await bank.Take(Bank.Watchful);
        await bank.Lose(other);
        var error = await ThrowsAsync<LeaseLostException>(() => bank.Lock.RunAsync(async (lease, stopping) =>
        {
            await lease.FencedAsync(bank.Source, Deposit, null, stopping);
            await lease.FencedAsync(bank.Source, (_, token) => Task.Run(other.ThrowIfLost, token), null, stopping);
        }));
        HasFigures(error, 0, false, "");
        Omits("fenced", error.Message);
    }

    [DatabaseTest]
    private static async Task ABlockThatIsStillOpenIsUnknown(Bank bank)
    {
        var lease = await bank.Take(Bank.Watchful);
        var paused = await PausedBlock.StartAsync(bank, lease);
        await bank.Lose(lease);
        var error = await ThrowsAsync<LeaseLostException>(lease.ReleaseAsync);

        await paused.ResumeAsync();
        HasFigures(error, 0, true, "; 0 fenced transactions committed" + Unknown);
        await bank.HasBalance(1);
    }

    [DatabaseTest(Postgres)]
    private static async Task ACommitWithoutAReplyStaysUnknown(Bank bank)
    {
        var call = bank.Store.Lock(bank.Name, Bank.Watchful).RunAsync(async (lease, stopping) =>
        {
            await lease.FencedAsync(bank.Source, Deposit, null, stopping);
            bank.Pool.AfterCommit = () => throw new IOException();
            await ThrowsAsync<CommitUnknownException>(() => lease.FencedAsync(bank.Source, Deposit));
            await bank.Lose(lease);
        });
        HasFigures(await ThrowsAsync<LeaseLostException>(() => call), 1, true, "; 1 fenced transaction committed" + Unknown);
    }

    [DatabaseTest(Postgres)]
    private static async Task ALeaseThatIsStoppingHasTheFiguresToo(Bank bank)
    {
        var stopsSoon = bank.Store.Lock(bank.Name, LongTtl with { Grace = Seconds(300), AtMost = Seconds(301) });
        var error = await ThrowsAsync<LeaseStoppingException>(
            async () =>
            {
                await using var lease = await stopsSoon.AcquireAsync();
                await Cancelled(lease.Stopping);
                var early = Throws<LeaseStoppingException>(lease.ThrowIfStopping);
                await lease.FencedAsync(bank.Source, Deposit);
                throw early;
            },
            "; 1 fenced transaction committed");
        Equal((1, false), (error.Committed, error.CommitUnknown));
    }

    private static void HasFigures(LeaseLostException error, int committed, bool isUnknown, string ending)
    {
        Equal((committed, isUnknown), (error.Committed, error.CommitUnknown));
        That(error.Message.EndsWith(ending, StringComparison.Ordinal), $"<{error.Message}> ends with <{ending}>");
    }
}
