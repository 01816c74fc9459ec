using System.Data;
using System.Data.Common;
using System.Transactions;
using Tenure.Tests.Provider;
using static Tenure.DatabaseKind;
using static Tenure.Tests.Sql;

namespace Tenure.Tests;

/// <summary>What a fenced call does with the application's connections, and what it refuses.</summary>
internal static class FencedConnections
{
    [DatabaseTest]
    private static async Task AConnectionIsLeftAsItWasFound(Bank bank)
    {
        await using var lease = await bank.Take();
        await using var connection = bank.Source.CreateConnection();
        foreach (var state in new[] { ConnectionState.Closed, ConnectionState.Open })
        {
            if (state == ConnectionState.Open)
                await connection.OpenAsync();
            await lease.FencedAsync(connection, Deposit);
            Equal(state, connection.State);
            await ThrowsAsync<IOException>(() => lease.FencedAsync(connection, (_, _) => throw new IOException()));
            Equal(state, connection.State);
        }
        await bank.HasBalance(2);
    }

    [DatabaseTest(Postgres)]
    private static async Task AConnectionThatCannotRollBackIsClosed(Bank bank)
    {
        await using var connection = await bank.Source.OpenConnectionAsync();
        await ThrowsAsync<IOException>(() => bank.Lock.FencedAsync(connection, (_, _, _) =>
        {
            bank.Pool.IsBusy = true;
            throw new IOException();
        }));
        Equal(ConnectionState.Closed, connection.State);
    }

    [DatabaseTest]
    private static async Task AnOpenTransactionIsRefusedAndKept(Bank bank)
    {
        await using var lease = await bank.Take();
        await using var connection = await bank.Source.OpenConnectionAsync();
        await using (var own = await connection.BeginTransactionAsync())
        {
            await Deposit(own);
            await ThrowsAsync<FenceRefusedException>(() => lease.FencedAsync(connection, MustNotRun), "already open");
            await own.CommitAsync();
        }

        await connection.QueryAsync("BEGIN");
        await connection.QueryAsync("UPDATE accounts SET balance = 7");
        await ThrowsAsync<FenceRefusedException>(() => lease.FencedAsync(connection, MustNotRun), "already open");
        Equal("7", await connection.QueryAsync(ReadBalance));
        await connection.QueryAsync("ROLLBACK");
        await bank.HasBalance(1);
    }

    [DatabaseTest]
    private static async Task TheBlockKeepsTheTimeoutOfItsSession(Bank bank)
    {
        var (change, read) = bank.Kind switch
        {
            Postgres => ("SET lock_timeout = 7000", "SHOW lock_timeout"),
            MySql => ("SET innodb_lock_wait_timeout = 7, lock_wait_timeout = 8",
                "SELECT concat(@@innodb_lock_wait_timeout, @@lock_wait_timeout)"),
            _ => ("PRAGMA busy_timeout = 7000", "PRAGMA busy_timeout"),
        };
        await using var connection = await bank.Source.OpenConnectionAsync();
        await connection.QueryAsync(change);
        var own = await connection.QueryAsync(read);

        Equal(own, await Fence.FencedAsync(bank.Name, 2, connection, (transaction, _) => transaction.QueryAsync(read)));
        await ThrowsAsync<StaleTokenException>(() => Fence.FencedAsync(bank.Name, 1, connection, MustNotRun));
        Equal(own, await connection.QueryAsync(read));
    }

    [DatabaseTest(Postgres, MySql)]
    private static async Task TwentyTasksOnAPoolOfFourLeaveConnectionsForOtherQueries(Bank bank)
    {
        const int Tasks = 20;
        var job = bank.Store.Lock($"{bank.Name}lock", LongTtl);
        await using var lease = await bank.Take();
        Func<Func<DbTransaction, CancellationToken, Task>, Task>[] forms =
        [
            block => lease.FencedAsync(bank.Source, block),
            block => Fence.FencedAsync($"{bank.Name}token", 1, bank.Source, block),
            block => job.FencedAsync(bank.Source, (transaction, _, token) => block(transaction, token)),
        ];
        foreach (var fenced in forms)
        {
            var paused = await PausedBlock.StartAsync(fenced);
            var waiting = Enumerable.Range(1, Tasks - 1).Select(_ => fenced(Deposit)).ToList();
            Equal(1, bank.Pool.InUse);
            Equal("1", await bank.Source.QueryAsync("SELECT 1"));

            await Task.WhenAll([paused.ResumeAsync(), .. waiting]);
            Equal(0, bank.Pool.InUse);
        }
        await bank.HasBalance(Tasks * forms.Length);
    }

    [DatabaseTest]
    private static async Task WaitersKeepTheirOrderAndThoseThatGiveUpLeaveNothingBehind(Bank bank)
    {
        await using var lease = await bank.Take();
        using var cancel = new CancellationTokenSource();
        var paused = await PausedBlock.StartAsync(bank, lease);
        var cancelled = lease.FencedAsync(bank.Source, MustNotRun, null, cancel.Token);

        // The waits are out of step, and each is longer than one of the stepper's slices.
        List<int> order = [];
        List<Task> waiting = [];
        foreach (var number in Enumerable.Range(0, 5))
        {
            waiting.Add(lease.FencedAsync(bank.Source, (_, _) => Task.Run(() => order.Add(number), CancellationToken.None)));
            await ThrowsAsync<FenceTimeoutException>(() => lease.FencedAsync(bank.Source, MustNotRun, Bank.Impatient));
        }

        await cancel.CancelAsync();
        await ThrowsAsync<OperationCanceledException>(() => cancelled);
        await Task.WhenAll([paused.ResumeAsync(), .. waiting]);
        Equal("01234", string.Concat(order));
    }

    [DatabaseTest]
    private static async Task ANestedCallIsRefusedAtOnce(Bank bank)
    {
        await bank.Lock.FencedAsync(bank.Source, async (transaction, lease, token) =>
        {
            await using var another = bank.Source.CreateConnection();
            foreach (var database in new FencedDatabase[] { bank.Source, bank.Other, another, transaction.Connection! })
            {
                await ThrowsAsync<FenceRefusedException>(() => Task.Run(() => lease.FencedAsync(database, MustNotRun)), "nested");
                await ThrowsAsync<FenceRefusedException>(() => Fence.FencedAsync(bank.Name, lease.Token, database, MustNotRun), "nested");
                await ThrowsAsync<FenceRefusedException>(() => bank.Lock.FencedAsync(database, MustNotRunUnderLock), "nested");
            }
            await Deposit(transaction, token);
        });
        await bank.HasBalance(1);
    }

    [DatabaseTest]
    private static async Task ACallIsNotNestedOnAnotherDatabaseOrAfterTheBlock(Bank bank)
    {
        await using var box = new Sandbox();
        using var branch = new Bank(bank.Kind, box);
        await branch.OpenAsync();
        await using var lease = await bank.Take();
        var ended = new TaskCompletionSource();

        var later = await lease.FencedAsync(bank.Source, async (_, token) =>
        {
            await lease.FencedAsync(branch.Source, Deposit, null, token);
            return ended.Task.ContinueWith(_ => lease.FencedAsync(bank.Source, Deposit), TaskScheduler.Default);
        });
        ended.SetResult();
        await await later;
        await bank.HasBalance(1);
        await branch.HasBalance(1);
    }

    [DatabaseTest]
    private static async Task RefusalsComeBeforeTheAcquire(Bank bank)
    {
        // An acquire would wait for this lease.
        await using var lease = await bank.Take();
        var daily = bank.Store.Lock(bank.Name, LongTtl with { Schedule = Schedule.OncePer(TimeSpan.FromDays(1)) });
        await ThrowsAsync<FenceRefusedException>(() => daily.FencedAsync(bank.Source, MustNotRunUnderLock), "period");
        await ThrowsAsync<FenceRefusedException>(
            () => bank.Store.ReadLock(bank.Name).FencedAsync(bank.Source, MustNotRunUnderLock), "reader");

        FencedOptions[] bad =
        [
            new() { IsolationLevel = System.Data.IsolationLevel.Chaos },
            new() { Timeout = Seconds(-1) },
            new() { IdleTimeout = Seconds(0) },
        ];
        foreach (var options in bad)
            await ThrowsAsync<ArgumentException>(() => bank.Lock.FencedAsync(bank.Source, MustNotRunUnderLock, options: options));

        using (new TransactionScope(TransactionScopeAsyncFlowOption.Enabled))
        {
            await ThrowsAsync<FenceRefusedException>(() => bank.Lock.FencedAsync(bank.Source, MustNotRunUnderLock), "TransactionScope");
            await ThrowsAsync<FenceRefusedException>(() => lease.FencedAsync(bank.Source, MustNotRun), "TransactionScope");
            using (new TransactionScope(TransactionScopeOption.Suppress, TransactionScopeAsyncFlowOption.Enabled))
                await lease.FencedAsync(bank.Source, Deposit);
        }
    }

    [DatabaseTest]
    private static async Task BadInputIsNamed(Bank bank)
    {
        await ThrowsAsync<ArgumentException>(() => Fence.FencedAsync("", 1, bank.Source, MustNotRun));
        await ThrowsAsync<ArgumentException>(() => Fence.FencedAsync(bank.Name, 0, bank.Source, MustNotRun), "token");
        Throws<ArgumentException>(() => _ = new FencedDatabase(bank.Source, default), "kind");

        var lease = await bank.Take();
        await bank.Other.QueryAsync($"DROP TABLE {(bank.Kind == Sqlite ? "tenure_records" : "tenure_v1_fence")}");
        await ThrowsAsync<StoreNotInitializedException>(() => lease.FencedAsync(bank.Source, MustNotRun), "store init");
        await lease.ReleaseAsync();
        await ThrowsAsync<ObjectDisposedException>(() => lease.FencedAsync(bank.Source, MustNotRun));
    }

    [DatabaseTest(Postgres)]
    private static async Task AnUnknownProviderIsNotGuessed(Bank bank)
    {
        await using var unnamed = new Connection(bank.Pool);
        await ThrowsAsync<ArgumentException>(() => bank.Lock.FencedAsync(unnamed, MustNotRunUnderLock), "new FencedDatabase");
        await bank.Lock.FencedAsync(new FencedDatabase(unnamed, Postgres), DepositUnderLock);
        await bank.HasBalance(1);
    }
}
