using System.Data.Common;
using Tenure.Tests.Provider;

namespace Tenure.Tests;

/// <summary>One test's own database with one account, and a store and a name for its lock.</summary>
internal sealed class Bank(DatabaseKind kind, Sandbox box) : IDisposable
{
    public const int PoolSize = 4;

    /// <summary>Options with which a holder soon notices that its lock was broken.</summary>
    public static readonly LockOptions Watchful = new() { Ttl = Seconds(15) };

    public static readonly FencedOptions Impatient = new() { Timeout = Seconds(0.3) };

    public DatabaseKind Kind => kind;

    public Sandbox Box => box;

    public LockStore Store { get; private set; } = null!;

    /// <summary>The name of the lock and of the database. It is unique, because the log and the queues belong to the process.</summary>
    public string Name { get; } = $"bank{Guid.NewGuid():N}";

    public DistributedLock Lock => Store.Lock(Name, LongTtl);

    /// <summary>What the code under test uses.</summary>
    public DbDataSource Source { get; private set; } = null!;

    public Pool Pool => (Pool)Source;

    /// <summary>Further connections, for the test itself.</summary>
    public DbDataSource Other { get; private set; } = null!;

    public static string UrlIn(string variable) =>
        Environment.GetEnvironmentVariable(variable) ?? throw new AssertionException($"{variable} is not set");

    public async Task OpenAsync()
    {
        Store = await LockStore.ConnectAsync($"memory://{Name}");
        if (kind == DatabaseKind.Sqlite)
            await CreateFileAsync();
        else
            await CreateOnServerAsync();

        await Other.QueryAsync("CREATE TABLE accounts (id int PRIMARY KEY, balance int)");
        await Other.QueryAsync("INSERT INTO accounts VALUES (1, 0)");
    }

    public Task<Lease> Take(LockOptions? options = null) => Store.Lock(Name, options ?? LongTtl).AcquireAsync(WaitLimit);

    /// <summary>Takes the lock from a holder that does not notice, as if that were paused.</summary>
    public async Task<Lease> Succeed(Lease holder)
    {
        That(await Store.BreakAsync(Name, holder.Token));
        return await Take();
    }

    /// <summary>Returns when a lease with the options <see cref="Watchful"/> knows that it is lost.</summary>
    public async Task Lose(Lease lease)
    {
        await Store.BreakAsync(Name, lease.Token);
        await Cancelled(lease.Lost);
        await Task.Yield();
    }

    public async Task HasBalance(int expected) => Equal($"{expected}", await Other.QueryAsync(Sql.ReadBalance));

    public async Task IsUnlocked() => That(!(await Store.GetStatusAsync(Name)).IsHeld);

    public void Dispose()
    {
        Store?.Dispose();
        Source?.Dispose();
        Other?.Dispose();
    }

    private async Task CreateFileAsync()
    {
        var file = Path.Combine(box.Folder, "bank.db");
        await LockStore.InitializeAsync($"sqlite://{file}");
        Source = new SqliteSource(file);
        Other = new SqliteSource(file);
    }

    private async Task CreateOnServerAsync()
    {
        var server = UrlIn(kind == DatabaseKind.Postgres ? "TENURE_TEST_POSTGRES_URL" : "TENURE_TEST_MYSQL_URL");
        using (var admin = new Pool(kind, server, size: 1))
            await admin.QueryAsync($"CREATE DATABASE {Name}");

        var url = new UriBuilder(server) { Path = Name }.ToString();
        await LockStore.InitializeAsync(url);
        Source = new Pool(kind, url, PoolSize);
        Other = new Pool(kind, url, PoolSize);
    }
}
