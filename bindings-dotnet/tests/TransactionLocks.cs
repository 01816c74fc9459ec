using System.Data;
using System.Data.Common;
using System.Diagnostics;
using Shop;
using Tenure.Tests.Provider;

namespace Tenure.Tests;

/// <summary>The lock that ends with the application's own transaction.</summary>
internal static class TransactionLocks
{
    private const int Updates = 20;
    private const string NoTransaction = "no transaction is open";

    private static readonly TimeSpan Brief = Seconds(0.2);

    [DatabaseTest(DatabaseKind.Postgres)]
    private static Task EveryUpdateIsKept(Bank bank) => DepositConcurrently(bank, bank.Source);

    [DatabaseTest(DatabaseKind.Postgres)]
    private static async Task EveryUpdateIsKeptThroughPgBouncer(Bank bank)
    {
        var url = new UriBuilder(Bank.UrlIn("TENURE_TEST_PGBOUNCER_URL")) { Path = bank.Name };
        using var pooled = new Pool(bank.Kind, url.ToString(), Bank.PoolSize);
        await DepositConcurrently(bank, pooled);
    }

    [DatabaseTest(DatabaseKind.Postgres)]
    private static async Task TheTransactionIsUsableAfterTheLockWasBusy(Bank bank)
    {
        using var events = new Warnings(bank.Name, TenureLogLevel.Debug);
        var wanted = new TransactionLock(bank.Name);
        using var holder = await Begun.With(wanted, bank.Other);
        using var own = await Begun.On(bank.Source);
        await own.Transaction.QueryAsync("SET LOCAL lock_timeout = '1ms'");

        That(!await wanted.TryAcquireAsync(own.Transaction));
        var clock = Stopwatch.StartNew();
        await ThrowsAsync<LockBusyException>(() => wanted.AcquireAsync(own.Transaction, Brief), bank.Name);
        That(clock.Elapsed >= Brief);
        await events.Include("outcome=busy");

        Equal("1ms", await own.Transaction.QueryAsync("SHOW lock_timeout"));
        await holder.Transaction.CommitAsync();
        That(await wanted.TryAcquireAsync(own.Transaction));
        await Eventually(() => events.Count("outcome=granted") == 2);
    }

    [DatabaseTest(DatabaseKind.Postgres)]
    private static async Task TheTransactionIsUsableAfterACancellation(Bank bank)
    {
        using var events = new Warnings(bank.Name, TenureLogLevel.Debug);
        var wanted = new TransactionLock(bank.Name);
        using var holder = await Begun.With(wanted, bank.Other);
        using var own = await Begun.On(bank.Source);
        using var cancellation = new CancellationTokenSource();

        var waiting = wanted.AcquireAsync(own.Transaction, cancellationToken: cancellation.Token);
        await SomebodyWaits(bank);
        await cancellation.CancelAsync();
        Equal(cancellation.Token, (await ThrowsAsync<OperationCanceledException>(() => waiting)).CancellationToken);
        await events.Include("outcome=cancelled");

        // A cancelled token takes no lock, even a free one.
        var free = new TransactionLock(7);
        await ThrowsAsync<OperationCanceledException>(() => free.AcquireAsync(own.Transaction, cancellationToken: cancellation.Token));
        That(await free.TryAcquireAsync(holder.Transaction));

        await Sql.Deposit(own.Transaction);
        await own.Transaction.CommitAsync();
        await bank.HasBalance(1);
    }

    [Test(StoreKind.Folder)]
    private static async Task ACancelledWaitGivesUpOnASilentServer(Sandbox box)
    {
        using var cancellation = new CancellationTokenSource();
        var silent = new TransactionFunctions<Sandbox>(DatabaseKind.Postgres, MustNotBegin, async (_, _, _, interruption) =>
        {
            await cancellation.CancelAsync();
            await Task.Delay(Timeout.Infinite, interruption);
            return null;
        });

        var waiting = new TransactionLock(7).AcquireAsync(silent.Join(box), cancellationToken: cancellation.Token);
        Equal(cancellation.Token, (await ThrowsAsync<OperationCanceledException>(() => waiting)).CancellationToken);
    }

    [DatabaseTest(DatabaseKind.Postgres)]
    private static async Task SharedHoldersOverlapAndExcludeWriters(Bank bank)
    {
        var exclusive = new TransactionLock(bank.Name);
        var shared = new TransactionLock(bank.Name) { IsShared = true };
        using var first = await Begun.With(shared, bank.Source);
        using var second = await Begun.With(shared, bank.Source);
        using var writer = await Begun.On(bank.Other);
        That(!await exclusive.TryAcquireAsync(writer.Transaction));
        await ThrowsAsync<FenceTimeoutException>(
            () => bank.Lock.FencedAsync(bank.Source, Sql.MustNotRunUnderLock, options: Bank.Impatient));

        await first.Transaction.CommitAsync();
        await second.Transaction.CommitAsync();
        That(await exclusive.TryAcquireAsync(writer.Transaction));

        // A reader that has waited is still only a reader.
        using var reader = await Begun.On(bank.Source);
        var waiting = shared.AcquireAsync(reader.Transaction, WaitLimit);
        await SomebodyWaits(bank);
        await writer.Transaction.CommitAsync();
        await waiting;
        using var another = await Begun.With(shared, bank.Source);
    }

    [DatabaseTest(DatabaseKind.Postgres)]
    private static async Task NumbersAndPairsArePostgresOwnKeys(Bank bank)
    {
        using var holder = await Begun.On(bank.Other);
        foreach (var key in new[] { "7", $"{long.MinValue}", "1, -2" })
            await holder.Transaction.QueryAsync($"SELECT pg_advisory_xact_lock({key})");

        using var own = await Begun.On(bank.Source);
        foreach (var held in new TransactionLock[] { new(7), new(long.MinValue), new(1, -2) })
            That(!await held.TryAcquireAsync(own.Transaction, Brief));
        foreach (var free in new TransactionLock[] { new("7"), new(-2, 1) })
            That(await free.TryAcquireAsync(own.Transaction));
    }

    [DatabaseTest(DatabaseKind.Postgres)]
    private static async Task ADeadlockIsTheProvidersError(Bank bank)
    {
        using var first = await Begun.With(new(1), bank.Source);
        using var second = await Begun.With(new(2), bank.Source);
        var error = await ThrowsAsync<PostgresError>(() => Task.WhenAll(Cross(first, 2), Cross(second, 1)));
        Equal("40P01", error.SqlState);

        static async Task Cross(Begun own, long number)
        {
            using (own.Transaction)
                await new TransactionLock(number).AcquireAsync(own.Transaction, WaitLimit);
        }
    }

    [DatabaseTest(DatabaseKind.Postgres)]
    private static async Task AConnectionMustBeInATransaction(Bank bank)
    {
        using var events = new Warnings(bank.Name, TenureLogLevel.Debug);
        var wanted = new TransactionLock(bank.Name);
        await using var connection = bank.Source.CreateConnection();
        await ThrowsAsync<ArgumentException>(() => wanted.AcquireAsync(connection), NoTransaction);
        await connection.OpenAsync();
        await ThrowsAsync<ArgumentException>(() => wanted.AcquireAsync(connection), NoTransaction);
        await events.Include("outcome=failed");

        var transaction = await connection.BeginTransactionAsync();
        await wanted.AcquireAsync(connection);
        await transaction.CommitAsync();
        await ThrowsAsync<ArgumentException>(() => wanted.AcquireAsync(transaction), NoTransaction);
        await transaction.DisposeAsync();
        await ThrowsAsync<ArgumentException>(() => wanted.AcquireAsync(transaction), NoTransaction);
    }

    [DatabaseTest(DatabaseKind.Postgres)]
    private static async Task AnOldSnapshotIsRefused(Bank bank)
    {
        foreach (var level in new[] { "REPEATABLE READ", "SERIALIZABLE" })
        {
            using var own = await Begun.On(bank.Source);
            await own.Transaction.QueryAsync($"SET TRANSACTION ISOLATION LEVEL {level}");
            await ThrowsAsync<ArgumentException>(() => new TransactionLock(bank.Name).TryAcquireAsync(own.Transaction), level);
        }
    }

    [DatabaseTest(DatabaseKind.Postgres)]
    private static async Task AStandbyIsRefused(Bank bank)
    {
        using var standby = new Pool(bank.Kind, Bank.UrlIn("TENURE_TEST_STANDBY_URL"), size: 1);
        using var own = await Begun.On(standby);
        await ThrowsAsync<UnsafeSettingsException>(() => new TransactionLock(bank.Name).AcquireAsync(own.Transaction), "standby");
    }

    [Test(StoreKind.Folder)]
    private static async Task AnotherDatabaseIsRefused(Sandbox box)
    {
        using var file = new SqliteSource(Path.Combine(box.Folder, "data.db"));
        using var own = await Begun.On(file);
        await ThrowsAsync<UnsupportedFeatureException>(() => new TransactionLock(7).AcquireAsync(own.Transaction), "not SQLite");
    }

    [DatabaseTest(DatabaseKind.Postgres)]
    private static async Task AConnectionOfAnUnknownTypeMustNameItsDatabase(Bank bank)
    {
        await using var wrapper = new Connection(bank.Pool);
        await wrapper.OpenAsync();
        await using var transaction = await wrapper.BeginTransactionAsync();

        var wanted = new TransactionLock(bank.Name);
        await ThrowsAsync<UnsupportedFeatureException>(() => wanted.AcquireAsync(transaction), "new OpenTransaction");
        That(await wanted.TryAcquireAsync(new(transaction, DatabaseKind.Postgres)));
    }

    [DatabaseTest(DatabaseKind.Postgres)]
    private static async Task InvalidArgumentsAreRefused(Bank bank)
    {
        using var own = await Begun.On(bank.Source);
        foreach (var name in new[] { "", new string('n', 1 << 16) })
            await ThrowsAsync<ArgumentException>(() => new TransactionLock(name).AcquireAsync(own.Transaction), "a lock's name");
        await ThrowsAsync<ArgumentOutOfRangeException>(() => new TransactionLock(7).AcquireAsync(own.Transaction, Seconds(-2)));
        await ThrowsAsync<ArgumentNullException>(() => new TransactionLock(7).AcquireAsync((DbTransaction)null!));
    }

    [DatabaseTest(DatabaseKind.Postgres)]
    private static async Task FunctionsJoinAContextUnlessItTracksEntities(Bank bank)
    {
        var functions = new TransactionFunctions<Context>(
            bank.Kind, MustNotBegin, async (context, text, _, _) => [await context.Transaction.QueryAsync(text)]);
        var wanted = new TransactionLock(bank.Name);
        using var holder = await Begun.With(wanted, bank.Other);
        using var own = await Begun.On(bank.Source);
        var context = new Context(own.Transaction, new());

        var waiting = wanted.AcquireAsync(functions.Join(context));
        await SomebodyWaits(bank);
        await holder.Transaction.CommitAsync();
        await waiting;
        using var rival = await Begun.On(bank.Other);
        That(!await wanted.TryAcquireAsync(rival.Transaction));

        context.ChangeTracker.Add("an account");
        await ThrowsAsync<ArgumentException>(() => new TransactionLock(7).AcquireAsync(functions.Join(context)), "tracks entities");
    }

    [DatabaseTest(DatabaseKind.Postgres)]
    private static async Task ALongWaitNamesTheBackendOfTheHolder(Bank bank)
    {
        using var warnings = new Warnings("still waiting for the lock");
        var wanted = new TransactionLock(bank.Name);
        using var holder = await Begun.With(wanted, bank.Other);
        var backend = await holder.Transaction.QueryAsync("SELECT pg_backend_pid()");

        using var own = await Begun.On(bank.Source);
        var waiting = wanted.AcquireAsync(own.Transaction);
        await warnings.Include($"lock={bank.Name} holder=backend {backend}");
        await holder.Transaction.CommitAsync();
        await waiting;
    }

    [DatabaseTest(DatabaseKind.Postgres)]
    private static async Task TheExampleOfTheReadmePaysOnce(Bank bank)
    {
        await bank.Other.QueryAsync("CREATE TABLE orders AS SELECT 7 AS id, 100 AS due, 0 AS paid");
        using var holder = await Begun.With(new("order:7"), bank.Other);
        var payments = Enumerable.Range(0, Bank.PoolSize).Select(_ => Payments.PayWithoutStoreAsync(bank.Source, 7, default)).ToList();
        await SomebodyWaits(bank);
        await holder.Transaction.CommitAsync();
        Equal(100, (await Task.WhenAll(payments)).Sum());

        var section = Read("README.md").Split("## A transaction's lock")[1];
        var code = section.Split("```")[1]["csharp".Length..];
        Contains(code, Read("Payments.cs"));

        static string Read(string file) =>
            string.Join('\n', File.ReadLines(Path.Combine(AppContext.BaseDirectory, file)).Select(line => line.Trim()));
    }

    /// <summary>The updates wait behind a holder, so that they all contend.</summary>
    private static async Task DepositConcurrently(Bank bank, DbDataSource source)
    {
        var wanted = new TransactionLock(bank.Name);
        using var holder = await Begun.With(wanted, bank.Other);
        var deposits = Task.WhenAll(Enumerable.Range(0, Updates).Select(async _ =>
        {
            using var own = await Begun.On(source);
            await wanted.AcquireAsync(own.Transaction);
            await Sql.Deposit(own.Transaction);
            await own.Transaction.CommitAsync();
        }));

        await SomebodyWaits(bank);
        await holder.Transaction.CommitAsync();
        await deposits;
        await bank.HasBalance(Updates);
    }

    private static Task MustNotBegin<T>(Func<T, Task> work, IsolationLevel level, CancellationToken token) =>
        throw new AssertionException("the lock began a transaction");

    private static Task SomebodyWaits(Bank bank)
    {
        const string Waiters = """
            SELECT count(*) FROM pg_locks JOIN pg_database ON pg_database.oid = database
            WHERE locktype = 'advisory' AND NOT granted AND datname = current_database()
            """;
        return Eventually(async () => await bank.Other.QueryAsync(Waiters) != "0");
    }

    /// <summary>A transaction with its connection.</summary>
    private sealed record Begun(DbConnection Connection, DbTransaction Transaction) : IDisposable
    {
        public static async Task<Begun> On(DbDataSource source)
        {
            var connection = await source.OpenConnectionAsync();
            return new(connection, await connection.BeginTransactionAsync());
        }

        /// <summary>The lock must be free.</summary>
        public static async Task<Begun> With(TransactionLock wanted, DbDataSource source)
        {
            var begun = await On(source);
            That(await wanted.TryAcquireAsync(begun.Transaction));
            return begun;
        }

        public void Dispose()
        {
            Transaction.Dispose();
            Connection.Dispose();
        }
    }

    /// <summary>Has the members of EF Core's context that the lock reads.</summary>
    private sealed record Context(DbTransaction Transaction, Tracker ChangeTracker);

    private sealed class Tracker : List<object>
    {
        public IEnumerable<object> Entries() => Entries<object>();

        public IEnumerable<TEntity> Entries<TEntity>() => this.OfType<TEntity>();
    }
}
