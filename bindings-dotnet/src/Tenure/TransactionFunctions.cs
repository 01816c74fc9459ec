using System.Data;
using Tenure.Fenced;

namespace Tenure;

/// <summary>The database of a fenced transaction, for a client that manages its own transactions, such as EF Core.</summary>
/// <typeparam name="TTransaction">What the block and <c>runQuery</c> receive.</typeparam>
public sealed class TransactionFunctions<TTransaction>
{
    private readonly DatabaseKind kind;
    private readonly Func<Func<TTransaction, Task>, IsolationLevel, CancellationToken, Task> runTransaction;
    private readonly Func<TTransaction, string, IReadOnlyList<string>, CancellationToken, Task<object?[]?>> runQuery;

    /// <summary>Both functions must let the client's exceptions pass, which may be wrapped in others.</summary>
    /// <param name="kind">The kind of database.</param>
    /// <param name="runTransaction">
    /// Begins a transaction at the given level, awaits the work, and commits. If the work throws, it rolls back. It must send
    /// nothing after the commit, and its token is never cancelled once the work has begun. It may run under a retrying execution
    /// strategy: the work then refuses to run again, so a commit that the strategy would repeat has an unknown outcome.
    /// </param>
    /// <param name="runQuery">
    /// Sends a statement in the transaction, with the values as the text parameters <c>@p1</c>, <c>@p2</c> and so on. It returns
    /// the cells of the first row, or null if there is none.
    /// </param>
    public TransactionFunctions(
        DatabaseKind kind,
        Func<Func<TTransaction, Task>, IsolationLevel, CancellationToken, Task> runTransaction,
        Func<TTransaction, string, IReadOnlyList<string>, CancellationToken, Task<object?[]?>> runQuery)
    {
        ArgumentNullException.ThrowIfNull(runTransaction);
        ArgumentNullException.ThrowIfNull(runQuery);
        this.kind = Providers.Checked(kind);
        this.runTransaction = runTransaction;
        this.runQuery = runQuery;
    }

    /// <summary>Returns a transaction that the application has begun, for a <see cref="TransactionLock"/>.</summary>
    /// <remarks>
    /// Only <c>runQuery</c> is used. The lock waits in slices, so that the client's command timeout does not end it. It refuses a context
    /// of EF Core that tracks entities.
    /// </remarks>
    /// <param name="transaction">What <c>runQuery</c> receives, such as the context.</param>
    public OpenTransaction Join(TTransaction transaction)
    {
        ArgumentNullException.ThrowIfNull(transaction);
        return new(kind, FirstCellAsync, transaction);

        async Task<object?> FirstCellAsync(string text, CancellationToken cancellationToken) =>
            (await runQuery(transaction, text, [], cancellationToken).ConfigureAwait(false))?.FirstOrDefault();
    }

    internal static IClient<TTransaction> Client(TransactionFunctions<TTransaction> database)
    {
        ArgumentNullException.ThrowIfNull(database);
        return new DelegateClient<TTransaction>(database.kind, DatabaseNumbers.Of(database), database.runTransaction, database.runQuery);
    }
}
