using System.Data.Common;
using static Tenure.DatabaseKind;
using static Tenure.Tests.Sql;

namespace Tenure.Tests;

/// <summary>A fenced call returns normally if and only if it is known to have committed.</summary>
internal static class FencedOutcomes
{
    [DatabaseTest]
    private static async Task ASwallowedErrorIsNoSuccessIfItHasEndedTheTransaction(Bank bank)
    {
        var call = bank.Lock.FencedAsync(bank.Source, async (transaction, _, token) =>
        {
            await Deposit(transaction, token);
            await ThrowsAsync<DbException>(() => transaction.QueryAsync(Duplicate));
        });

        // The other servers undo only the statement.
        if (bank.Kind == Postgres)
            await ThrowsAsync<NotCommittedException>(() => call, "savepoint");
        else
            await call;
        await bank.HasBalance(bank.Kind == Postgres ? 0 : 1);
    }

    [DatabaseTest]
    private static async Task AnErrorInASavepointDoesNoHarm(Bank bank)
    {
        await bank.Lock.FencedAsync(bank.Source, async (transaction, _, token) =>
        {
            await transaction.QueryAsync("SAVEPOINT attempt");
            await ThrowsAsync<DbException>(() => transaction.QueryAsync(Duplicate));
            await transaction.QueryAsync("ROLLBACK TO SAVEPOINT attempt");
            await Deposit(transaction, token);
        });
        await bank.HasBalance(1);
    }

    [DatabaseTest]
    private static async Task ABlockThatEndsItsTransactionIsNoSuccess(Bank bank)
    {
        Func<DbTransaction, Task>[] endings =
        [
            transaction => transaction.CommitAsync(),
            transaction => transaction.RollbackAsync(),
            transaction => transaction.DisposeAsync().AsTask(),
            transaction => transaction.QueryAsync("COMMIT"),
            transaction => transaction.QueryAsync("ROLLBACK"),
        ];
        await using var lease = await bank.Take();
        await using var connection = await bank.Source.OpenConnectionAsync();
        foreach (var end in endings)
        {
            await ThrowsAsync<NotCommittedException>(
                () => lease.FencedAsync(connection, (transaction, _) => end(transaction)), "ended before");
            await lease.FencedAsync(connection, Deposit);
        }
        await bank.HasBalance(endings.Length);
    }

    [DatabaseTest]
    private static async Task TheLockIsReleasedAfterEveryEnding(Bank bank)
    {
        var token = await bank.Lock.FencedAsync(bank.Source, (_, lease, _) => Task.FromResult(lease.Token));
        await bank.IsUnlocked();
        await ThrowsAsync<DbException>(() => bank.Lock.FencedAsync(bank.Source, (transaction, _, _) => transaction.QueryAsync(Duplicate)));
        await bank.IsUnlocked();

        await using (await bank.Take())
            await ThrowsAsync<LockBusyException>(() => bank.Lock.FencedAsync(bank.Source, MustNotRunUnderLock, TimeSpan.Zero));

        await Fence.FencedAsync(bank.Name, token + uint.MaxValue, bank.Source, Deposit);
        await ThrowsAsync<StaleTokenException>(() => bank.Lock.FencedAsync(bank.Source, MustNotRunUnderLock));
        await bank.IsUnlocked();
    }

    [DatabaseTest]
    private static async Task ACancellationRollsBackUnlessTheBlockReturns(Bank bank)
    {
        using CancellationTokenSource heeded = new(), ignored = new();
        await ThrowsAsync<OperationCanceledException>(() => bank.Lock.FencedAsync(bank.Source, Heed, cancellationToken: heeded.Token));
        await ThrowsAsync<OperationCanceledException>(
            () => bank.Lock.FencedAsync(bank.Source, MustNotRunUnderLock, cancellationToken: heeded.Token));
        await bank.HasBalance(0);

        await bank.Lock.FencedAsync(bank.Source, Ignore, cancellationToken: ignored.Token);
        await bank.HasBalance(1);

        async Task Heed(DbTransaction transaction, Lease _, CancellationToken token)
        {
            await Deposit(transaction, token);
            await heeded.CancelAsync();
            await Task.Delay(Timeout.Infinite, token);
        }

        async Task Ignore(DbTransaction transaction, Lease _, CancellationToken token)
        {
            await Deposit(transaction, token);
            await ignored.CancelAsync();
        }
    }

    [DatabaseTest]
    private static async Task ALossInsideTheBlockOnlySignalsAndIsLogged(Bank bank)
    {
        using var warnings = new Warnings(bank.Name);
        await bank.Store.Lock(bank.Name, Bank.Watchful).FencedAsync(bank.Source, async (transaction, lease, token) =>
        {
            await bank.Lose(lease);
            That(lease.Stopping.IsCancellationRequested && !token.IsCancellationRequested);
            await Deposit(transaction, token);
        });
        await bank.HasBalance(1);
        await warnings.Include("does not change the outcome");
    }

    [DatabaseTest(Postgres)]
    private static async Task ALossEndsTheWaitForAConnection(Bank bank)
    {
        var lease = await bank.Take(Bank.Watchful);
        var all = await Task.WhenAll(Enumerable.Range(0, Bank.PoolSize).Select(_ => bank.Source.OpenConnectionAsync().AsTask()));
        var waiting = lease.FencedAsync(bank.Source, MustNotRun);
        await bank.Lose(lease);
        await ThrowsAsync<LeaseLostException>(() => waiting);
        Array.ForEach(all, connection => connection.Dispose());
    }

    [DatabaseTest]
    private static async Task AtMostCancelsTheBlockAndNothingCommitsAfterIt(Bank bank)
    {
        var limited = bank.Store.Lock(bank.Name, LongTtl with { AtMost = Seconds(3) });
        Func<CancellationToken, Task>[] waits = [token => Task.Delay(Timeout.Infinite, token), Cancelled];
        foreach (var wait in waits)
        {
            var call = limited.FencedAsync(bank.Source, async (transaction, _, token) =>
            {
                await Deposit(transaction, token);
                await wait(token);
            });
            That(!(await ThrowsAsync<LeaseLostException>(() => call, "time limit")).CommitUnknown);
        }
        await bank.HasBalance(0);
    }

    [DatabaseTest(Postgres)]
    private static async Task NothingInterruptsASlowCommit(Bank bank)
    {
        using var cancel = new CancellationTokenSource();
        Lease? held = null;
        Task<int> call;
        await using (var commits = await HeldCommits.StartAsync(bank))
        {
            var limited = bank.Store.Lock(bank.Name, LongTtl with { AtMost = Seconds(15) });
            call = limited.FencedAsync(bank.Source, Pay, cancellationToken: cancel.Token);
            await commits.HasWaiter();
            That(await IsBusy(bank.Lock));

            await cancel.CancelAsync();
            await Cancelled(held!.Lost);
            await commits.HasWaiter();
            That(!call.IsCompleted);
        }
        Equal(7, await call);
        await bank.HasBalance(1);

        async Task<int> Pay(DbTransaction transaction, Lease lease, CancellationToken token)
        {
            held = lease;
            await Deposit(transaction, token);
            return 7;
        }
    }

    [DatabaseTest(Postgres)]
    private static async Task ASessionThatEndsDuringTheCommitLeavesItUnknown(Bank bank)
    {
        using var cancel = new CancellationTokenSource();
        await using var commits = await HeldCommits.StartAsync(bank);
        var call = bank.Lock.FencedAsync(bank.Source, DepositUnderLock, cancellationToken: cancel.Token);
        await commits.HasWaiter();
        await cancel.CancelAsync();
        await commits.EndWaiter();

        var unknown = await ThrowsAsync<CommitUnknownException>(() => call, "read the data");
        That(unknown.InnerException is DbException);
        Equal(0, bank.Pool.InUse);
        await bank.IsUnlocked();
    }

    [DatabaseTest(Postgres, MySql)]
    private static async Task ASessionThatEndsBeforeTheCommitIsAnOrdinaryError(Bank bank)
    {
        await ThrowsAsync<DbException>(() => bank.Lock.FencedAsync(bank.Source, async (transaction, _, token) =>
        {
            await Deposit(transaction, token);
            var end = bank.Kind == Postgres ? "SELECT pg_terminate_backend(pg_backend_pid())" : "KILL connection_id()";
            await ThrowsAsync<DbException>(() => transaction.QueryAsync(end));
        }));
        await bank.HasBalance(0);
        Equal(0, bank.Pool.InUse);
    }

    [DatabaseTest(Postgres)]
    private static async Task ARefusedCommitIsTheServersError(Bank bank)
    {
        await HeldCommits.RunAtCommitAsync(bank, "RAISE 'overdrawn'");
        await ThrowsAsync<DbException>(() => bank.Lock.FencedAsync(bank.Source, DepositUnderLock), "overdrawn");
        await bank.HasBalance(0);
    }

    [DatabaseTest(Postgres, MySql)]
    private static async Task AnyFailureOfTheDriversCommitIsUnknown(Bank bank)
    {
        Exception[] failures =
            [new IOException(), new OperationCanceledException(), new InvalidOperationException("The transaction has completed.")];
        foreach (var failure in failures)
        {
            var call = bank.Lock.FencedAsync(bank.Source, (transaction, _, token) =>
            {
                bank.Pool.AfterCommit = () => throw failure;
                return Deposit(transaction, token);
            });
            Equal(failure, (await ThrowsAsync<CommitUnknownException>(() => call)).InnerException);
            bank.Pool.AfterCommit = null;
        }
        await bank.HasBalance(failures.Length);
    }

    [DatabaseTest(Postgres)]
    private static async Task AFailureToGiveTheConnectionBackIsOnlyLogged(Bank bank)
    {
        using var warnings = new Warnings(bank.Name);
        bank.Pool.AfterClose = () => throw new IOException(bank.Name);
        await bank.Lock.FencedAsync(bank.Source, DepositUnderLock);
        await bank.HasBalance(1);
        await warnings.Include("give back");
    }

    [DatabaseTest(Postgres)]
    private static async Task AReleaseWithoutAnAnswerChangesNoOutcome(Bank bank)
    {
        var (server, port) = await bank.Box.StartRedisAsync();
        await using var store = await LockStore.ConnectAsync($"redis://127.0.0.1:{port}");
        await store.Lock(bank.Name, new() { Ttl = TimeSpan.FromHours(1) }).FencedAsync(bank.Source, async (transaction, _, token) =>
        {
            await Deposit(transaction, token);
            await server.FreezeAsync();
        });
        server.Thaw();
        await bank.HasBalance(1);
    }
}
