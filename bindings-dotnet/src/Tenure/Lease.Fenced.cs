using System.Data.Common;
using Tenure.Fenced;

namespace Tenure;

public partial class Lease
{
    /// <summary>
    /// Runs the block in a transaction that has checked the lease's token, and leaves the lock held. It returns normally only if it
    /// has committed. A loss during the block does not roll it back, because the successor waits for this transaction.
    /// </summary>
    /// <remarks>
    /// The calls of one lease run one at a time, and wait before they take a connection. The release can still report a loss, so read
    /// <see cref="LeaseLostException.Committed"/> before you repeat the work.
    /// </remarks>
    /// <param name="database">A <see cref="DbDataSource"/>, or a <see cref="DbConnection"/> without a transaction.</param>
    /// <param name="block">
    /// Runs at most once, with the caller's token, and its exception is rethrown after a rollback. It must read and write through
    /// the transaction, and not end it.
    /// </param>
    /// <param name="options">The settings of the transaction.</param>
    /// <param name="cancellationToken">Cancels the waits and the block. Once the block has returned, it has no effect.</param>
    /// <exception cref="LeaseLostException">The lease was lost. The block did not run.</exception>
    /// <exception cref="StaleTokenException">The fence has seen a higher token. The block did not run.</exception>
    /// <exception cref="FenceTimeoutException">Another transaction kept the fence locked. The block did not run.</exception>
    /// <exception cref="FenceRefusedException">
    /// The call is nested, a transaction or a <c>TransactionScope</c> is open, or the lock cannot be fenced. The block did not run.
    /// </exception>
    /// <exception cref="NotCommittedException">The block returned, but its transaction had failed or ended.</exception>
    /// <exception cref="CommitUnknownException">The commit failed, and may have taken effect.</exception>
    public Task FencedAsync(
        FencedDatabase database,
        Func<DbTransaction, CancellationToken, Task> block,
        FencedOptions? options = null,
        CancellationToken cancellationToken = default) =>
        RunFencedAsync(FencedDatabase.Client(database), block, options, cancellationToken);

    /// <summary>Runs a fenced transaction, and returns the block's result once it has committed.</summary>
    /// <inheritdoc cref="FencedAsync(FencedDatabase, Func{DbTransaction, CancellationToken, Task}, FencedOptions?, CancellationToken)"/>
    public async Task<TResult> FencedAsync<TResult>(
        FencedDatabase database,
        Func<DbTransaction, CancellationToken, Task<TResult>> block,
        FencedOptions? options = null,
        CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(block);
        TResult result = default!;
        await FencedAsync(database, KeepResult, options, cancellationToken).ConfigureAwait(false);
        return result;

        async Task KeepResult(DbTransaction transaction, CancellationToken token) =>
            result = await block(transaction, token).ConfigureAwait(false);
    }

    /// <summary>Runs a fenced transaction on a client that manages its own transactions.</summary>
    /// <inheritdoc cref="FencedAsync(FencedDatabase, Func{DbTransaction, CancellationToken, Task}, FencedOptions?, CancellationToken)"/>
    public Task FencedAsync<TTransaction>(
        TransactionFunctions<TTransaction> database,
        Func<TTransaction, CancellationToken, Task> block,
        FencedOptions? options = null,
        CancellationToken cancellationToken = default) =>
        RunFencedAsync(TransactionFunctions<TTransaction>.Client(database), block, options, cancellationToken);

    /// <summary>Runs a fenced transaction on such a client, and returns the block's result once it has committed.</summary>
    /// <inheritdoc cref="FencedAsync(FencedDatabase, Func{DbTransaction, CancellationToken, Task}, FencedOptions?, CancellationToken)"/>
    public async Task<TResult> FencedAsync<TTransaction, TResult>(
        TransactionFunctions<TTransaction> database,
        Func<TTransaction, CancellationToken, Task<TResult>> block,
        FencedOptions? options = null,
        CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(block);
        TResult result = default!;
        await FencedAsync(database, KeepResult, options, cancellationToken).ConfigureAwait(false);
        return result;

        async Task KeepResult(TTransaction transaction, CancellationToken token) =>
            result = await block(transaction, token).ConfigureAwait(false);
    }

    private Task RunFencedAsync<TTransaction>(
        IClient<TTransaction> client,
        Func<TTransaction, CancellationToken, Task> block,
        FencedOptions? options,
        CancellationToken cancellationToken)
    {
        ArgumentNullException.ThrowIfNull(block);
        Tally.RecordCall();
        var call = new FencedCall<TTransaction>(
            Origin.OfLease(this), client, (transaction, _, token) => block(transaction, token), cancellationToken);
        return call.RunAsync(options);
    }
}
