using Tenure.Interop;
using Tenure.Joined;

namespace Tenure;

/// <summary>An advisory lock of PostgreSQL that ends with the application's own transaction.</summary>
/// <remarks>
/// It needs no store and no tables, and works through PgBouncer. There is nothing to release: the server frees the lock at the commit
/// or rollback, and at a rollback to an earlier savepoint. The object only names the lock, so it can serve any number of transactions.
/// </remarks>
public sealed class TransactionLock
{
    private readonly byte[] name = [];
    private readonly long[] numbers = [];

    /// <summary>The same lock as this name on <c>postgres+advisory://</c>. It also excludes the name's fenced transactions.</summary>
    public TransactionLock(string name) => this.name = Arguments.Bytes(name);

    /// <summary>The same lock as <c>pg_advisory_lock(number)</c>. 7 and "7" are different locks.</summary>
    public TransactionLock(long number) => numbers = [number];

    /// <summary>The same lock as <c>pg_advisory_lock(first, second)</c>.</summary>
    public TransactionLock(int first, int second) => numbers = [first, second];

    /// <summary>Whether other shared holders are admitted. They exclude an exclusive holder and a fenced transaction.</summary>
    public bool IsShared { get; init; }

    /// <summary>Waits until the transaction holds the lock. Read the data after this call.</summary>
    /// <remarks>
    /// The transaction's <c>lock_timeout</c> and <c>statement_timeout</c> do not limit the wait. A deadlock throws the provider's own
    /// exception. Do not use the connection during the call.
    /// </remarks>
    /// <param name="transaction">A <c>DbTransaction</c>, or a <c>DbConnection</c> that is in a transaction.</param>
    /// <param name="timeout">How long to wait. The default is no limit.</param>
    /// <param name="cancellationToken">
    /// Makes the call wait in slices, and takes effect after the current one: within the server's <c>deadlock_timeout</c> and 3 s. The
    /// transaction stays usable, unless the server has not answered after 5 s. Other waiters can overtake such a call, so give it a
    /// timeout.
    /// </param>
    /// <exception cref="LockBusyException">The lock was still held after the timeout. The transaction is still usable.</exception>
    /// <exception cref="ArgumentException">
    /// The name is empty or too long, no transaction is open, an EF Core context tracks entities, or the level is REPEATABLE READ or
    /// SERIALIZABLE, where the snapshot is older than the lock.
    /// </exception>
    /// <exception cref="UnsafeSettingsException">The server is a standby or YugabyteDB.</exception>
    /// <exception cref="UnsupportedFeatureException">The database is not PostgreSQL.</exception>
    public Task AcquireAsync(OpenTransaction transaction, TimeSpan? timeout = null, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(transaction);
        return new LockCall(transaction, cancellationToken).RunAsync(new(name, numbers, IsShared, Arguments.Wait(timeout)));
    }

    /// <summary>Like <see cref="AcquireAsync"/>, but returns false if the lock stays held. The transaction is then still usable.</summary>
    /// <param name="transaction">A <c>DbTransaction</c>, or a <c>DbConnection</c> that is in a transaction.</param>
    /// <param name="timeout">How long to wait. The default is to try once.</param>
    /// <param name="cancellationToken">As for <see cref="AcquireAsync"/>.</param>
    public async Task<bool> TryAcquireAsync(
        OpenTransaction transaction, TimeSpan timeout = default, CancellationToken cancellationToken = default)
    {
        try
        {
            await AcquireAsync(transaction, timeout, cancellationToken).ConfigureAwait(false);
            return true;
        }
        catch (LockBusyException)
        {
            return false;
        }
    }
}
