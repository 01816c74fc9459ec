using System.Data;

namespace Tenure.Fenced;

/// <summary>The application's database client during one fenced call, which runs its transactions one after another.</summary>
internal interface IClient<TTransaction>
{
    DatabaseKind Kind { get; }

    /// <summary>A number that two clients share only if they use the same database.</summary>
    ulong Database { get; }

    /// <summary>Whether the client knows that the application has ended the transaction.</summary>
    bool HasEnded { get; }

    /// <summary>Whether the error of a commit may really be that of an attempt to repeat the transaction.</summary>
    bool MayRetry { get; }

    /// <summary>Takes a connection, and begins a transaction. After a failure it holds nothing.</summary>
    Task BeginAsync(IsolationLevel level, CancellationToken cancellationToken);

    /// <summary>Returns the first row, if the statement needs it and there is one.</summary>
    Task<object?[]?> SendAsync(string text, string[] values, bool needsRow, CancellationToken cancellationToken);

    Task RunAsync(Func<TTransaction, Task> block);

    /// <summary>Commits, and gives the connection back. After a failure, the caller must roll back.</summary>
    Task CommitAsync();

    /// <summary>Rolls back whatever is open, and gives the connection back. It never throws.</summary>
    Task RollBackAsync();
}
