using System.Data.Common;
using Tenure.Fenced;

namespace Tenure;

public sealed partial class DistributedLock
{
    /// <summary>
    /// Acquires the lock, runs the block in a transaction that has checked the lease's token, commits, and releases the lock. It
    /// returns normally only if it has committed. A loss or a failed release after that is only logged.
    /// </summary>
    /// <param name="database">A <see cref="DbDataSource"/>, or a <see cref="DbConnection"/> without a transaction.</param>
    /// <param name="block">
    /// Runs at most once, and its exception is rethrown after a rollback. It must read and write through the transaction, and not
    /// end it. Only the caller's token and <see cref="LockOptions.AtMost"/> cancel its token. A loss does not, because the successor
    /// waits for this transaction: use <see cref="Lease.Stopping"/> for work outside the database.
    /// </param>
    /// <param name="acquireTimeout">How long to wait for the lock. By default there is no limit.</param>
    /// <param name="options">The settings of the transaction.</param>
    /// <param name="cancellationToken">Cancels the waits and the block. Once the block has returned, it has no effect.</param>
    /// <exception cref="LockBusyException">The lock was still held after the timeout.</exception>
    /// <exception cref="LeaseLostException">The lease was lost before the block, or its time limit passed during it.</exception>
    /// <exception cref="StaleTokenException">The fence has seen a higher token. The block did not run.</exception>
    /// <exception cref="FenceTimeoutException">Another transaction kept the fence locked. The block did not run.</exception>
    /// <exception cref="FenceRefusedException">
    /// The call is nested, a transaction or a <c>TransactionScope</c> is open, or the lock cannot be fenced. The block did not run.
    /// </exception>
    /// <exception cref="NotCommittedException">The block returned, but its transaction had failed or ended.</exception>
    /// <exception cref="CommitUnknownException">The commit failed, and may have taken effect.</exception>
    public Task FencedAsync(
        FencedDatabase database,
        Func<DbTransaction, Lease, CancellationToken, Task> block,
        TimeSpan? acquireTimeout = null,
        FencedOptions? options = null,
        CancellationToken cancellationToken = default) =>
        RunFencedAsync(FencedDatabase.Client(database), block, acquireTimeout, options, cancellationToken);

    /// <summary>Runs a fenced transaction, and returns the block's result once it has committed.</summary>
    /// <inheritdoc cref="FencedAsync(FencedDatabase, Func{DbTransaction, Lease, CancellationToken, Task}, TimeSpan?, FencedOptions?, CancellationToken)"/>
    public async Task<TResult> FencedAsync<TResult>(
        FencedDatabase database,
        Func<DbTransaction, Lease, CancellationToken, Task<TResult>> block,
        TimeSpan? acquireTimeout = null,
        FencedOptions? options = null,
        CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(block);
        TResult result = default!;
        await FencedAsync(database, KeepResult, acquireTimeout, options, cancellationToken).ConfigureAwait(false);
        return result;

        async Task KeepResult(DbTransaction transaction, Lease lease, CancellationToken token) =>
            result = await block(transaction, lease, token).ConfigureAwait(false);
    }

    /// <summary>Runs a fenced transaction on a client that manages its own transactions.</summary>
    /// <inheritdoc cref="FencedAsync(FencedDatabase, Func{DbTransaction, Lease, CancellationToken, Task}, TimeSpan?, FencedOptions?, CancellationToken)"/>
    public Task FencedAsync<TTransaction>(
        TransactionFunctions<TTransaction> database,
        Func<TTransaction, Lease, CancellationToken, Task> block,
        TimeSpan? acquireTimeout = null,
        FencedOptions? options = null,
        CancellationToken cancellationToken = default) =>
        RunFencedAsync(TransactionFunctions<TTransaction>.Client(database), block, acquireTimeout, options, cancellationToken);

    /// <summary>Runs a fenced transaction on such a client, and returns the block's result once it has committed.</summary>
    /// <inheritdoc cref="FencedAsync(FencedDatabase, Func{DbTransaction, Lease, CancellationToken, Task}, TimeSpan?, FencedOptions?, CancellationToken)"/>
    public async Task<TResult> FencedAsync<TTransaction, TResult>(
        TransactionFunctions<TTransaction> database,
        Func<TTransaction, Lease, CancellationToken, Task<TResult>> block,
        TimeSpan? acquireTimeout = null,
        FencedOptions? options = null,
        CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(block);
        TResult result = default!;
        await FencedAsync(database, KeepResult, acquireTimeout, options, cancellationToken).ConfigureAwait(false);
        return result;

        async Task KeepResult(TTransaction transaction, Lease lease, CancellationToken token) =>
            result = await block(transaction, lease, token).ConfigureAwait(false);
    }

    private Task RunFencedAsync<TTransaction>(
        IClient<TTransaction> client,
        Func<TTransaction, Lease, CancellationToken, Task> block,
        TimeSpan? acquireTimeout,
        FencedOptions? options,
        CancellationToken cancellationToken)
    {
        ArgumentNullException.ThrowIfNull(block);
        var origin = Origin.OfLock(members, schedule is not null, token => AcquireAsync(acquireTimeout, token));
        var call = new FencedCall<TTransaction>(
            origin, client, (transaction, lease, token) => block(transaction, lease!, token), cancellationToken);
        return call.RunAsync(options);
    }
}
