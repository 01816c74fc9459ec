using System.Data;
using System.Data.Common;
using static Tenure.DatabaseKind;
using static Tenure.Tests.Sql;

namespace Tenure.Tests;

/// <summary>Fenced transactions of holders that follow each other.</summary>
internal static class FencedHolders
{
    [DatabaseTest]
    private static async Task AHolderThatIsPausedBeforeOrBetweenTransactionsIsRejected(Bank bank)
    {
        var first = await bank.Take();
        var second = await bank.Succeed(first);
        await second.FencedAsync(bank.Source, Deposit);
        await ThrowsAsync<StaleTokenException>(() => first.FencedAsync(bank.Source, MustNotRun), bank.Name);

        await using var third = await bank.Succeed(second);
        await third.FencedAsync(bank.Source, Deposit);
        await ThrowsAsync<StaleTokenException>(() => second.FencedAsync(bank.Source, MustNotRun));
        await bank.HasBalance(2);
    }

    [DatabaseTest]
    private static async Task AnExceptionRollsBackAndTheTokenStaysInstalled(Bank bank)
    {
        var first = await bank.Take();
        await using var second = await bank.Succeed(first);
        var own = new IOException();
        Equal(own, await ThrowsAsync<IOException>(() => second.FencedAsync(bank.Source, async (transaction, token) =>
        {
            await Deposit(transaction, token);
            throw own;
        })));

        await ThrowsAsync<StaleTokenException>(() => first.FencedAsync(bank.Source, MustNotRun));
        await bank.HasBalance(0);
    }

    [DatabaseTest]
    private static async Task ASuccessorWaitsForAHolderThatIsPausedInside(Bank bank)
    {
        var first = await bank.Take();
        var paused = await PausedBlock.StartAsync(bank, first);
        await using var second = await bank.Succeed(first);
        await ThrowsAsync<FenceTimeoutException>(
            () => second.FencedAsync(bank.Source, MustNotRun, Bank.Impatient),
            bank.Kind == Postgres ? "that of backend" : "blocked by another");

        var waiting = second.FencedAsync(bank.Source, Deposit, new() { Timeout = WaitLimit });
        await paused.ResumeAsync();
        await waiting;
        await bank.HasBalance(2);
    }

    [DatabaseTest]
    private static async Task AWaitInTheDatabaseEndsWithACancellationOrALoss(Bank bank)
    {
        var first = await bank.Take();
        var paused = await PausedBlock.StartAsync(bank, first);
        await bank.Store.BreakAsync(bank.Name, first.Token);
        var second = await bank.Take(Bank.Watchful);
        var forever = new FencedOptions { Timeout = Timeout.InfiniteTimeSpan };

        using var cancel = new CancellationTokenSource(Seconds(0.5));
        var cancelled = await ThrowsAsync<OperationCanceledException>(
            () => second.FencedAsync(bank.Source, MustNotRun, forever, cancel.Token));
        Equal(cancel.Token, cancelled.CancellationToken);

        var waiting = second.FencedAsync(bank.Source, MustNotRun, forever);
        await bank.Lose(second);
        await ThrowsAsync<LeaseLostException>(() => waiting);
        await paused.ResumeAsync();
        await bank.HasBalance(1);
    }

    [DatabaseTest(Postgres)]
    private static async Task AWaitEndsAfterTwoTtls(Bank bank)
    {
        var paused = await PausedBlock.StartAsync(block => Fence.FencedAsync(bank.Name, 1, bank.Source, block));
        var clock = System.Diagnostics.Stopwatch.StartNew();
        await ThrowsAsync<FenceTimeoutException>(
            () => bank.Store.Lock(bank.Name, Bank.Watchful).FencedAsync(bank.Source, MustNotRunUnderLock));
        That(clock.Elapsed >= 2 * Bank.Watchful.Ttl - Seconds(0.1));
        await paused.ResumeAsync();
    }

    [DatabaseTest(Postgres, MySql)]
    private static async Task AWaitForTheLockedTableEnds(Bank bank)
    {
        await using var migration = await bank.Other.OpenConnectionAsync();
        await migration.QueryAsync("BEGIN");
        await migration.QueryAsync(bank.Kind == Postgres ? "LOCK TABLE tenure_v1_fence" : "LOCK TABLES tenure_v1_fence WRITE");
        await ThrowsAsync<FenceTimeoutException>(
            () => bank.Lock.FencedAsync(bank.Source, MustNotRunUnderLock, options: Bank.Impatient), "a lock on the table");
    }

    [DatabaseTest(Postgres)]
    private static async Task ItAndATransactionsLockExcludeEachOther(Bank bank)
    {
        var tryToLock = $"SELECT pg_try_advisory_xact_lock(('x' || left(encode(sha256('{bank.Name}'), 'hex'), 16))::bit(64)::bigint)::text";
        await using var other = await bank.Other.OpenConnectionAsync();
        await other.QueryAsync("BEGIN");

        await using var lease = await bank.Take();
        var paused = await PausedBlock.StartAsync(bank, lease);
        Equal("false", await other.QueryAsync(tryToLock));
        await paused.ResumeAsync();

        Equal("true", await other.QueryAsync(tryToLock));
        var pid = await other.QueryAsync("SELECT pg_backend_pid()");
        await ThrowsAsync<FenceTimeoutException>(() => lease.FencedAsync(bank.Source, MustNotRun, Bank.Impatient), $"backend {pid} ");

        var waiting = lease.FencedAsync(bank.Source, Deposit, new() { Timeout = WaitLimit });
        await other.QueryAsync("COMMIT");
        await waiting;
        await bank.HasBalance(2);
    }

    [DatabaseTest(Postgres)]
    private static async Task AnIdleTimeoutLetsTheSuccessorIn(Bank bank)
    {
        var first = await bank.Take();
        var paused = await PausedBlock.StartAsync(bank, first, new() { IdleTimeout = Seconds(10) });
        await using var second = await bank.Succeed(first);
        await second.FencedAsync(bank.Source, Deposit);
        await ThrowsAsync<DbException>(paused.ResumeAsync);
        await bank.HasBalance(1);
    }

    [DatabaseTest(MySql, Sqlite)]
    private static async Task AnIdleTimeoutNeedsPostgres(Bank bank) => await ThrowsAsync<UnsupportedFeatureException>(
        () => bank.Lock.FencedAsync(bank.Source, MustNotRunUnderLock, options: new() { IdleTimeout = Seconds(1) }), "PostgreSQL");

    [DatabaseTest]
    private static async Task NoUpdateIsLostAtAnyIsolationLevel(Bank bank)
    {
        IsolationLevel[] levels =
            [IsolationLevel.ReadUncommitted, IsolationLevel.ReadCommitted, IsolationLevel.RepeatableRead, IsolationLevel.Serializable];
        foreach (var level in levels)
        {
            // The successor's check begins before the holder's commit, so at the higher levels it conflicts and is repeated.
            var options = new FencedOptions { IsolationLevel = level };
            var holder = await bank.Take();
            var paused = await PausedBlock.StartAsync(bank, holder, options);
            await using var successor = await bank.Succeed(holder);
            var waiting = Task.Run(() => successor.FencedAsync(bank.Source, DepositAtLevel, options));
            await Task.Delay(100);
            await paused.ResumeAsync();
            await waiting;

            async Task DepositAtLevel(DbTransaction transaction, CancellationToken token)
            {
                await Deposit(transaction, token);
                if (bank.Kind == Sqlite)
                    return;
                var actual = await transaction.QueryAsync(bank.Kind == Postgres ? "SHOW transaction_isolation" : "SELECT @@tx_isolation");
                Equal(level, Enum.Parse<IsolationLevel>(string.Concat(actual.Where(char.IsLetter)), ignoreCase: true));
            }
        }
        await bank.HasBalance(2 * levels.Length);
    }

    [DatabaseTest]
    private static async Task EachKindOfLockChoosesItsFences(Bank bank)
    {
        DistributedLock[] kinds =
            [bank.Store.MultiLock([$"{bank.Name}z", $"{bank.Name}a"], LongTtl), bank.Store.Semaphore(bank.Name, 1, LongTtl)];
        foreach (var kind in kinds)
        {
            var earlier = await kind.RunWithResultAsync((lease, _) => Task.FromResult(lease.Holdings));
            await kind.FencedAsync(bank.Source, DepositUnderLock);
            foreach (var holding in earlier)
            {
                await ThrowsAsync<StaleTokenException>(
                    () => Fence.FencedAsync(holding.FenceName, holding.Token!.Value, bank.Source, MustNotRun));
            }
        }

        var election = bank.Store.Election($"{bank.Name}leader", LongTtl);
        await election.RunAsync("", (leader, stop) => leader.FencedAsync(bank.Source, Deposit, null, stop));
        await using var reader = await bank.Store.ReadLock(bank.Name, LongTtl).AcquireAsync();
        await ThrowsAsync<FenceRefusedException>(() => reader.FencedAsync(bank.Source, MustNotRun), "reader");
        await bank.HasBalance(3);
    }

    [DatabaseTest]
    private static async Task AReceivedTokenSharesTheFenceOfItsLock(Bank bank)
    {
        await using var lease = await bank.Take();
        await lease.FencedAsync(bank.Source, Deposit);
        Equal("1", await Fence.FencedAsync(bank.Name, lease.Token, bank.Source, (transaction, _) => transaction.QueryAsync(ReadBalance)));

        await ThrowsAsync<IOException>(() => Fence.FencedAsync(bank.Name, lease.Token + 1, bank.Source, (_, _) => throw new IOException()));
        await ThrowsAsync<StaleTokenException>(() => lease.FencedAsync(bank.Source, MustNotRun));
        await ThrowsAsync<StaleTokenException>(() => Fence.FencedAsync(bank.Name, lease.Token, bank.Source, MustNotRun));
    }

    [DatabaseTest(Postgres)]
    private static async Task TheExamplePaysAndRejectsAnOlderToken(Bank bank)
    {
        await bank.Other.QueryAsync("CREATE TABLE orders (id bigint PRIMARY KEY, due bigint, paid bigint)");
        await bank.Other.QueryAsync("INSERT INTO orders VALUES (7, 50, 20)");
        Equal(30, await Shop.Payments.PayAsync(bank.Store, bank.Source, 7, default));
        Equal(0, await Shop.Payments.PayAsync(bank.Store, bank.Source, 7, default));

        var token = await bank.Store.Lock("order:7").RunWithResultAsync((lease, _) => Task.FromResult(lease.Token));
        That(await Shop.Payments.RefundAsync(bank.Source, 7, token, default));
        Equal("0", await bank.Other.QueryAsync("SELECT paid FROM orders"));

        Equal(50, await Shop.Payments.PayAsync(bank.Store, bank.Source, 7, default));
        That(!await Shop.Payments.RefundAsync(bank.Source, 7, token, default));
        Equal("50", await bank.Other.QueryAsync("SELECT paid FROM orders"));
    }
}
