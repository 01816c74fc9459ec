using System.Collections.Concurrent;
using System.Data.Common;

namespace Tenure.Tests.Provider;

/// <summary>The data source of a small ADO.NET provider, for the servers whose own providers come only from NuGet.</summary>
internal sealed class Pool(DatabaseKind kind, string url, int size) : DbDataSource
{
    private readonly SemaphoreSlim free = new(size);
    private readonly ConcurrentBag<ISession> idle = [];

    public override string ConnectionString => $"Url={url}";

    public int InUse => size - free.CurrentCount;

    /// <summary>Runs when the server has committed. Its exception stands for a lost reply.</summary>
    public Action? AfterCommit { get; set; }

    /// <summary>Makes a transaction refuse to end, as when the application has left a reader open.</summary>
    public bool IsBusy { get; set; }

    /// <summary>Runs when a connection has been given back.</summary>
    public Action? AfterClose { get; set; }

    public async Task<ISession> TakeAsync(CancellationToken cancellationToken)
    {
        await free.WaitAsync(cancellationToken);
        if (idle.TryTake(out var session))
            return session;
        return kind == DatabaseKind.Postgres ? new PostgresSession(url) : new MariaDbSession(url);
    }

    public void GiveBack(ISession session)
    {
        if (session.IsAlive)
            idle.Add(session);
        else
            session.Dispose();
        free.Release();
        AfterClose?.Invoke();
    }

    protected override DbConnection CreateDbConnection() =>
        kind == DatabaseKind.Postgres ? new PostgresConnection(this) : new MariaDbConnection(this);

    protected override void Dispose(bool disposing)
    {
        while (idle.TryTake(out var session))
            session.Dispose();
        base.Dispose(disposing);
    }

    // Tenure tells the kind of database from these names.
    private sealed class PostgresConnection(Pool pool) : Connection(pool);

    private sealed class MariaDbConnection(Pool pool) : Connection(pool);
}
