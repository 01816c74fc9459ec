using Tenure.Interop;

namespace Tenure;

/// <summary>
/// A lock, read lock, semaphore or multi-lock in a store. Any number of tasks can use one object at once. It is not
/// re-entrant: two tasks exclude each other just as two processes do.
/// </summary>
public sealed partial class DistributedLock
{
    private readonly LockStore store;
    private readonly LockMember[] members;
    private readonly Requester requester;
    private readonly NativeSchedule[]? schedule;

    internal DistributedLock(LockStore store, LockMember[] members, LockOptions? options)
    {
        this.store = store;
        this.members = members;
        requester = new(new(store.Connection, members, options?.Schedule), options);
        schedule = options?.Schedule is { } given ? [given.ToNative()] : null;
    }

    /// <summary>Waits for the lock with the default timeout, even while the store is unreachable.</summary>
    /// <inheritdoc cref="AcquireAsync(TimeSpan?, CancellationToken)"/>
    public Task<Lease> AcquireAsync(CancellationToken cancellationToken) => AcquireAsync(null, cancellationToken);

    /// <summary>Waits for the lock, without holding a thread.</summary>
    /// <param name="timeout">
    /// How long to wait. <see cref="Timeout.InfiniteTimeSpan"/> sets no limit. Nor does null, except that it is one TTL inside a
    /// <c>TransactionScope</c>.
    /// </param>
    /// <param name="cancellationToken">Cancels the wait. It has no effect on a lease that was granted.</param>
    /// <returns>The lease, which the caller must dispose of.</returns>
    /// <exception cref="LockBusyException">
    /// The lock was still held after the timeout, or the caller's transaction keeps another lease that blocks it.
    /// </exception>
    /// <exception cref="AlreadyDoneException">The lock has a schedule, and its job is not due.</exception>
    /// <exception cref="JobSkippedException">The job is not due, but may not have run in this period.</exception>
    public async Task<Lease> AcquireAsync(TimeSpan? timeout = null, CancellationToken cancellationToken = default) =>
        Hold(await WaitAsync(timeout, blocking: false, cancellationToken).ConfigureAwait(false), cancellationToken);

    /// <summary>Acquires the lock if it is free, and returns null if it is held. Errors are thrown.</summary>
    public Task<Lease?> TryAcquireAsync(CancellationToken cancellationToken) => TryAcquireAsync(TimeSpan.Zero, cancellationToken);

    /// <summary>
    /// Like <see cref="AcquireAsync(TimeSpan?, CancellationToken)"/>, but returns null if the lock is held, and by default
    /// does not wait.
    /// </summary>
    public async Task<Lease?> TryAcquireAsync(TimeSpan timeout = default, CancellationToken cancellationToken = default)
    {
        var acquisition = await WaitAsync(timeout, blocking: false, cancellationToken).ConfigureAwait(false);
        return acquisition.IsBusy ? null : Hold(acquisition, cancellationToken);
    }

    /// <summary>
    /// Acquires the lock, runs the work, and releases the lock when the work has ended. A scheduled job is recorded if the work
    /// returns and was not told to stop.
    /// </summary>
    /// <param name="work">
    /// Receives the lease and its <see cref="Lease.Stopping"/>. Its exception is rethrown, except that a cancellation through
    /// that token is replaced by the cause.
    /// </param>
    /// <param name="timeout">How long to wait for the lock. By default there is no limit, or one TTL in a <c>TransactionScope</c>.</param>
    /// <param name="cancellationToken">Cancels the wait, or tells the work to stop.</param>
    /// <exception cref="LeaseStoppingException">The grace period began before the work ended, even if it returned.</exception>
    /// <exception cref="LeaseLostException">The lease was lost before the work ended.</exception>
    public async Task RunAsync(
        Func<Lease, CancellationToken, Task> work, TimeSpan? timeout = null, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(work);
        var lease = await AcquireAsync(timeout, cancellationToken).ConfigureAwait(false);
        await Scope.RunAsync(lease, work, cancellationToken).ConfigureAwait(false);
    }

    // An overload of RunAsync would capture the calls whose work happens to return a Task<T>.
    /// <summary>Like <see cref="RunAsync"/>, and returns the work's result. Where that throws, the result is dropped.</summary>
    /// <inheritdoc cref="RunAsync"/>
    public Task<T> RunWithResultAsync<T>(
        Func<Lease, CancellationToken, Task<T>> work, TimeSpan? timeout = null, CancellationToken cancellationToken = default) =>
        Scope.WithResultAsync(work, plain => RunAsync(plain, timeout, cancellationToken));

    /// <summary>The blocking form of <see cref="AcquireAsync(CancellationToken)"/>. It needs no pool thread.</summary>
    /// <inheritdoc cref="AcquireAsync(CancellationToken)"/>
    public Lease Acquire(CancellationToken cancellationToken) => Acquire(null, cancellationToken);

    /// <summary>The blocking form of <see cref="AcquireAsync(TimeSpan?, CancellationToken)"/>. It needs no pool thread.</summary>
    /// <inheritdoc cref="AcquireAsync(TimeSpan?, CancellationToken)"/>
    public Lease Acquire(TimeSpan? timeout = null, CancellationToken cancellationToken = default) =>
        Hold(Wait(timeout, cancellationToken), cancellationToken);

    /// <summary>The blocking form of <see cref="TryAcquireAsync(CancellationToken)"/>. It needs no pool thread.</summary>
    /// <inheritdoc cref="TryAcquireAsync(CancellationToken)"/>
    public Lease? TryAcquire(CancellationToken cancellationToken) => TryAcquire(TimeSpan.Zero, cancellationToken);

    /// <summary>The blocking form of <see cref="TryAcquireAsync(TimeSpan, CancellationToken)"/>. It needs no pool thread.</summary>
    /// <inheritdoc cref="TryAcquireAsync(TimeSpan, CancellationToken)"/>
    public Lease? TryAcquire(TimeSpan timeout = default, CancellationToken cancellationToken = default)
    {
        var acquisition = Wait(timeout, cancellationToken);
        return acquisition.IsBusy ? null : Hold(acquisition, cancellationToken);
    }

    private Acquisition Wait(TimeSpan? timeout, CancellationToken cancellationToken) =>
        WaitAsync(timeout, blocking: true, cancellationToken).GetAwaiter().GetResult();

    private Task<Acquisition> WaitAsync(TimeSpan? timeout, bool blocking, CancellationToken cancellationToken)
    {
        NestedLocks.Check(store, members);
        return requester.WaitAsync(Start, timeout, blocking, cancellationToken);
    }

    private Lease Hold(Acquisition acquisition, CancellationToken cancellationToken) => new(acquisition.OrThrow(cancellationToken), store);

    private unsafe Status Start(NativeOptions options, long timeoutMs, nint completion, nint data)
    {
        fixed (byte* names = LockMember.JoinNames(members))
        {
            var native = LockMember.ToNative(members, (nint)names);
            return Native.tenure_client_acquire_async(
                store.Handle, native, (nuint)native.Length, schedule, options, timeoutMs, completion, data);
        }
    }
}
