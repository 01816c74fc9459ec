using System.Data;
using System.Data.Common;
using System.Diagnostics.CodeAnalysis;

namespace Tenure.Tests.Provider;

/// <summary>A connection of a <see cref="Pool"/>.</summary>
internal class Connection(Pool pool) : DbConnection
{
    private ISession? session;

    [AllowNull]
    public override string ConnectionString { get; set; } = pool.ConnectionString;

    public override string Database => "";

    public override string DataSource => "";

    public override string ServerVersion => "";

    public override ConnectionState State => session is null ? ConnectionState.Closed : ConnectionState.Open;

    private ISession Session => session ?? throw new InvalidOperationException("Connection is not open");

    public override void ChangeDatabase(string databaseName) => throw new NotSupportedException();

    public override void Open() => OpenAsync().GetAwaiter().GetResult();

    public override async Task OpenAsync(CancellationToken cancellationToken) => session = await pool.TakeAsync(cancellationToken);

    public override void Close()
    {
        if (Interlocked.Exchange(ref session, null) is { } taken)
            pool.GiveBack(taken);
    }

    /// <summary>Sends the statement from a thread of its own. A cancellation interrupts it on the server.</summary>
    public async Task<DataTable> ExecuteAsync(string text, string[] values, CancellationToken cancellationToken)
    {
        cancellationToken.ThrowIfCancellationRequested();
        using var interruption = cancellationToken.Register(Session.Cancel);
        return await Task.Factory.StartNew(
            () => Session.Execute(text, values), CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default);
    }

    protected override DbTransaction BeginDbTransaction(IsolationLevel isolationLevel)
    {
        Session.Begin(isolationLevel);
        return new Transaction(this, pool, isolationLevel);
    }

    protected override DbCommand CreateDbCommand() => new Command { Connection = this };

    protected override void Dispose(bool disposing)
    {
        if (disposing)
            Close();
        base.Dispose(disposing);
    }

    /// <summary>Like Npgsql's, it keeps its connection after it has ended, and its commit succeeds after a failed statement.</summary>
    private sealed class Transaction(Connection connection, Pool pool, IsolationLevel level) : DbTransaction
    {
        private bool hasEnded, isDisposed;

        public override IsolationLevel IsolationLevel => level;

        protected override DbConnection DbConnection => isDisposed ? throw new ObjectDisposedException(nameof(Transaction)) : connection;

        public override void Commit() => CommitAsync().GetAwaiter().GetResult();

        public override async Task CommitAsync(CancellationToken cancellationToken = default)
        {
            await EndAsync("COMMIT", cancellationToken);
            pool.AfterCommit?.Invoke();
        }

        public override void Rollback() => RollbackAsync().GetAwaiter().GetResult();

        public override Task RollbackAsync(CancellationToken cancellationToken = default) => EndAsync("ROLLBACK", cancellationToken);

        protected override void Dispose(bool disposing)
        {
            isDisposed = true;
            if (!hasEnded && connection.session is { IsAlive: true })
                Rollback();
            base.Dispose(disposing);
        }

        private async Task EndAsync(string statement, CancellationToken cancellationToken)
        {
            if (hasEnded)
                throw new InvalidOperationException("This transaction has completed; it is no longer usable.");
            if (pool.IsBusy)
                throw new InvalidOperationException("This connection is already in use.");
            hasEnded = true;
            await connection.ExecuteAsync(statement, [], cancellationToken);
        }
    }
}
