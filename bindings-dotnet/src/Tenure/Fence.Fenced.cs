using System.Data.Common;
using Tenure.Fenced;

namespace Tenure;

public sealed partial class Fence
{
    /// <summary>
    /// Runs the block in a transaction that has checked a token which this service has received. It needs no store, and returns
    /// normally only if it has committed.
    /// </summary>
    /// <remarks>The calls for one name run one at a time, and wait before they take a connection.</remarks>
    /// <param name="name">The name of the lock, or the holder's <see cref="Holding.FenceName"/>.</param>
    /// <param name="token">The holder's token. Accept it only from a caller that you trust: a huge one locks every holder out.</param>
    /// <param name="database">A <see cref="DbDataSource"/>, or a <see cref="DbConnection"/> without a transaction.</param>
    /// <param name="block">
    /// Runs at most once, with the caller's token, and its exception is rethrown after a rollback. It must read and write through
    /// the transaction, and not end it.
    /// </param>
    /// <param name="options">The settings of the transaction.</param>
    /// <param name="cancellationToken">Cancels the waits and the block. Once the block has returned, it has no effect.</param>
    /// <exception cref="StaleTokenException">The fence has seen a higher token. The block did not run.</exception>
    /// <exception cref="FenceTimeoutException">Another transaction kept the fence locked. The block did not run.</exception>
    /// <exception cref="FenceRefusedException">
    /// The call is nested, a transaction or a <c>TransactionScope</c> is open, or the lock cannot be fenced. The block did not run.
    /// </exception>
    /// <exception cref="NotCommittedException">The block returned, but its transaction had failed or ended.</exception>
    /// <exception cref="CommitUnknownException">The commit failed, and may have taken effect.</exception>
    public static Task FencedAsync(
        string name,
        long token,
        FencedDatabase database,
        Func<DbTransaction, CancellationToken, Task> block,
        FencedOptions? options = null,
        CancellationToken cancellationToken = default) =>
        RunFencedAsync(name, token, FencedDatabase.Client(database), block, options, cancellationToken);

    /// <summary>Runs a fenced transaction, and returns the block's result once it has committed.</summary>
    /// <inheritdoc cref="FencedAsync(string, long, FencedDatabase, Func{DbTransaction, CancellationToken, Task}, FencedOptions?, CancellationToken)"/>
    public static async Task<TResult> FencedAsync<TResult>(
        string name,
        long token,
        FencedDatabase database,
        Func<DbTransaction, CancellationToken, Task<TResult>> block,
        FencedOptions? options = null,
        CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(block);
        TResult result = default!;
        await FencedAsync(name, token, database, KeepResult, options, cancellationToken).ConfigureAwait(false);
        return result;

        async Task KeepResult(DbTransaction transaction, CancellationToken blocksToken) =>
            result = await block(transaction, blocksToken).ConfigureAwait(false);
    }

    /// <summary>Runs a fenced transaction on a client that manages its own transactions.</summary>
    /// <inheritdoc cref="FencedAsync(string, long, FencedDatabase, Func{DbTransaction, CancellationToken, Task}, FencedOptions?, CancellationToken)"/>
    public static Task FencedAsync<TTransaction>(
        string name,
        long token,
        TransactionFunctions<TTransaction> database,
        Func<TTransaction, CancellationToken, Task> block,
        FencedOptions? options = null,
        CancellationToken cancellationToken = default) =>
        RunFencedAsync(name, token, TransactionFunctions<TTransaction>.Client(database), block, options, cancellationToken);

    /// <summary>Runs a fenced transaction on such a client, and returns the block's result once it has committed.</summary>
    /// <inheritdoc cref="FencedAsync(string, long, FencedDatabase, Func{DbTransaction, CancellationToken, Task}, FencedOptions?, CancellationToken)"/>
    public static async Task<TResult> FencedAsync<TTransaction, TResult>(
        string name,
        long token,
        TransactionFunctions<TTransaction> database,
        Func<TTransaction, CancellationToken, Task<TResult>> block,
        FencedOptions? options = null,
        CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(block);
        TResult result = default!;
        await FencedAsync(name, token, database, KeepResult, options, cancellationToken).ConfigureAwait(false);
        return result;

        async Task KeepResult(TTransaction transaction, CancellationToken blocksToken) =>
            result = await block(transaction, blocksToken).ConfigureAwait(false);
    }

    private static Task RunFencedAsync<TTransaction>(
        string name,
        long token,
        IClient<TTransaction> client,
        Func<TTransaction, CancellationToken, Task> block,
        FencedOptions? options,
        CancellationToken cancellationToken)
    {
        ArgumentNullException.ThrowIfNull(block);
        var call = new FencedCall<TTransaction>(
            Origin.OfToken(name, token), client, (transaction, _, blocksToken) => block(transaction, blocksToken), cancellationToken);
        return call.RunAsync(options);
    }
}
