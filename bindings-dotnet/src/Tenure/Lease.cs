using System.Transactions;
using Tenure.Ambient;
using Tenure.Fenced;
using Tenure.Interop;

namespace Tenure;

/// <summary>An acquired lock, which is renewed in the background until it is released or lost. It is thread-safe.</summary>
/// <remarks>
/// Garbage collection never releases a lease, because work that has only its tokens may still be running. A lease that is not
/// disposed of is held until the process ends, and then expires. An exit waits briefly for releases that have begun.
/// An exclusive lease that ends inside a <see cref="TransactionScope"/> stays held until that transaction has ended.
/// </remarks>
public partial class Lease : IAsyncDisposable, IDisposable
{
    private const int CallbackTimeoutMs = 5000, QuickCallbacksMs = 10;

    private readonly Signal stopping = new();
    private readonly Signal lost;
    private readonly Grant grant;
    private readonly LeaseHandle handle;
    private readonly bool isExclusive;

    /// <summary>The transaction of the acquire. The lease may end on a thread that does not see it.</summary>
    private readonly KeptLeases? origin;

    /// <summary>Whether anything but fenced transactions may depend on the lease, and so must learn of a loss.</summary>
    private volatile bool isReliedOn;

    // Guards the fields below it.
    private readonly object gate = new();
    private readonly HashSet<Task> blockingCalls = [];
    private CancellationToken callersToken;
    private Task? ended;
    private Exception? causeAtEnd;

    internal Lease(Acquisition acquisition, LockStore store)
    {
        grant = acquisition.Grant!;
        handle = grant.Handle;
        isExclusive = acquisition.Request.IsExclusive;
        origin = acquisition.Transaction;
        isReliedOn = origin is not null || acquisition.Request.Schedule is not null || acquisition.HasTimeLimit;
        lost = new(stopping);
        Store = store;
        Members = acquisition.Request.Members;
        Holdings = Array.AsReadOnly(Array.ConvertAll(Members, grant.HoldingOf));
        Period = acquisition.Request.Schedule is null ? null : grant.Period;

        Completions.Start(
            (completion, data) => Native.tenure_client_wait_stopping_async(handle, completion, data), _ => stopping.BeginRaise());
        Completions.Start((completion, data) => Native.tenure_client_wait_lost_async(handle, completion, data), OnEnd);

        // The grant may have waited long for a thread of the pool.
        if (GetStopCause() is not null)
            stopping.Raise();
    }

    /// <summary>The fencing token, which stays the same after the lease has ended. Send it with every write.</summary>
    /// <exception cref="InvalidOperationException">This is a read lock or a multi-lock.</exception>
    public long Token => Only.Token ?? throw new InvalidOperationException("A read lock has no token for writes: use ReadToken.");

    /// <summary>The token of a read lock or a permit, for the read functions of a fence.</summary>
    /// <exception cref="InvalidOperationException">This is an exclusive lock, a slots-only permit or a multi-lock.</exception>
    public long ReadToken => Only.ReadToken ?? throw new InvalidOperationException("This lease has no read token: use Token.");

    /// <summary>The name, tokens and slot of each lock, in the order in which the locks were given.</summary>
    public IReadOnlyList<Holding> Holdings { get; }

    /// <summary>The period for which the job runs, or null if the lock has no schedule.</summary>
    public Period? Period { get; }

    /// <summary>Is cancelled when the work must stop: in the grace period, at a loss, or before a release.</summary>
    /// <remarks>
    /// Its callbacks, and those of linked tokens, run one after another on a thread of their own, even if the thread pool is
    /// starved. A release waits up to 5 s for them, so they should not block. Code after an await that it cancelled can run as
    /// one of them and delay the others, so await there instead of blocking. Usually such code still needs the pool. A callback's
    /// exception goes to <see cref="TaskScheduler.UnobservedTaskException"/>.
    /// </remarks>
    public CancellationToken Stopping => ReliedOn().stopping.Token;

    /// <summary>Is cancelled when the lease is lost, and not by the grace period or a release.</summary>
    /// <remarks>Its callbacks run like those of <see cref="Stopping"/>, on another thread, so neither delays the other.</remarks>
    public CancellationToken Lost => ReliedOn().LostToken;

    /// <summary>Whether the lease is valid now, which it is in its grace period. This only reads the clock.</summary>
    public bool IsHeld => ReliedOn().IsValid;

    /// <summary>The time until the deadline: zero if the lease has ended, and null for a held session lock.</summary>
    public TimeSpan? Remaining
    {
        get
        {
            isReliedOn = true;
            lock (gate)
            {
                if (HasEnded || Native.tenure_client_held(handle, out var remainingMs) != Status.Ok)
                    return TimeSpan.Zero;
                return remainingMs == Arguments.Forever ? null : Results.Duration(remainingMs);
            }
        }
    }

    internal CancellationToken LostToken => lost.Token;

    internal bool IsValid
    {
        get
        {
            // Remaining is rounded down, and so is zero in the last millisecond.
            lock (gate)
                return !HasEnded && Native.tenure_client_held(handle, out _) == Status.Ok;
        }
    }

    internal LockStore Store { get; }

    internal LockMember[] Members { get; }

    internal Tally Tally { get; } = new();

    /// <summary>The number of the handle. The library rejects it once the lease is released.</summary>
    internal nint Id => Handle.DangerousGetHandle();

    internal bool HasEnded => Volatile.Read(ref ended) is not null;

    private protected LeaseHandle Handle => HasEnded ? throw Ended() : handle;

    private Holding Only => Holdings.Count == 1
        ? Holdings[0]
        : throw new InvalidOperationException("A multi-lock has tokens for each member: use Holdings.");

    /// <summary>Reads the clock, and throws the cause if the work must stop. <see cref="Stopping"/> is then cancelled.</summary>
    /// <exception cref="LeaseStoppingException">The grace period has begun.</exception>
    /// <exception cref="LeaseLostException">The lease was lost.</exception>
    /// <exception cref="ObjectDisposedException">The lease was released or detached.</exception>
    /// <exception cref="OperationCanceledException">
    /// The token that was passed to <c>RunAsync</c> is cancelled, or the host is stopping. The lease is still held.
    /// </exception>
    public void ThrowIfStopping()
    {
        isReliedOn = true;
        Exception? cause;
        lock (gate)
            cause = HasEnded ? Ended() : GetStopCause() ?? GetCancellation();
        if (cause is null)
            return;
        stopping.Raise();
        throw cause;
    }

    /// <summary>Like <see cref="ThrowIfStopping"/>, but does not throw in the grace period or for a cancellation.</summary>
    public void ThrowIfLost()
    {
        lock (gate)
            Check(Native.tenure_client_held(Handle, out _));
    }

    /// <summary>
    /// Installs the lease's tokens at its fences in the lock's store, so that earlier holders are rejected. Call it once, before
    /// reading the protected data.
    /// </summary>
    /// <exception cref="StaleTokenException">A later holder has installed its own.</exception>
    public Task InstallFenceAsync(CancellationToken cancellationToken = default) =>
        AskAsync(Native.tenure_client_install_fence, cancellationToken);

    /// <summary>
    /// Checks the same fences. A later holder can still get in between this check and a write; only a check in the write's own
    /// transaction prevents that.
    /// </summary>
    /// <exception cref="StaleTokenException">A fence has seen a later holder.</exception>
    public Task CheckFenceAsync(CancellationToken cancellationToken = default) =>
        AskAsync(Native.tenure_client_check_fence, cancellationToken);

    /// <summary>
    /// Stops renewing the lease, and leaves it in the store for the owner of the ticket. After an exception the lease is
    /// unchanged. The call cannot be cancelled, because the ticket would be lost.
    /// </summary>
    /// <exception cref="UnsupportedFeatureException">
    /// This is not a plain exclusive lock on a store with tickets, or a transaction keeps it.
    /// </exception>
    /// <exception cref="StoreUnreachableException">The last renewal failed or was not answered.</exception>
    public Task<Ticket> DetachAsync() => Store.Workers.RunAsync(() => Block(Detach), CancellationToken.None);

    /// <summary>
    /// Cancels <see cref="Stopping"/>, releases the lease, and waits for the store for at most 5 s, or the timeout of one request
    /// if that is longer. It does not record a scheduled job.
    /// </summary>
    /// <returns>
    /// Whether the store confirmed the release, or a transaction keeps the lease. If not, the lock may stay taken until its TTL has
    /// passed.
    /// </returns>
    /// <exception cref="LeaseLostException">The lease was lost, so the work may have overlapped with another holder's.</exception>
    /// <exception cref="ObjectDisposedException">The lease was already released or detached.</exception>
    public Task<bool> ReleaseAsync() => TryEnd(complete: false) ?? Task.FromException<bool>(Ended());

    /// <summary>
    /// Records that a scheduled job has succeeded, and then does what <see cref="ReleaseAsync"/> does. A record that fails is
    /// retried for the longer of 30 s and one TTL, and then its error is thrown. The lease ends in every case. Inside a
    /// transaction, the job is recorded after the commit, and a failure of that is logged.
    /// </summary>
    /// <exception cref="LeaseStoppingException">The job was told to stop, so it is not recorded.</exception>
    /// <exception cref="OperationCanceledException">The same, by the token that was passed to <c>RunAsync</c>.</exception>
    /// <exception cref="TransactionAbortedException">The job's transaction has rolled back, so it is not recorded.</exception>
    /// <inheritdoc cref="ReleaseAsync"/>
    public Task<bool> CompleteAsync() => TryEnd(complete: true) ?? Task.FromException<bool>(Ended());

    /// <summary>Does what <see cref="ReleaseAsync"/> does. If the lease was already released, it only waits for that.</summary>
    /// <exception cref="LeaseLostException">
    /// The lease was lost, so the work may have overlapped with another holder's. That is only logged if the lease was used for
    /// nothing but its tokens and calls of <c>FencedAsync</c> that have all committed, and has no schedule and no time limit.
    /// </exception>
    public ValueTask DisposeAsync()
    {
        GC.SuppressFinalize(this);
        return new(TryEnd(complete: false, disposes: true) ?? ended!);
    }

    /// <summary>Like <see cref="ReleaseAsync"/>, but blocks this thread, and needs none from the pool.</summary>
    /// <inheritdoc cref="ReleaseAsync"/>
    public bool Release() => (TryEnd(complete: false, blocking: true) ?? throw Ended()).GetAwaiter().GetResult();

    /// <summary>Like <see cref="CompleteAsync"/>, but blocks this thread, and needs none from the pool.</summary>
    /// <inheritdoc cref="CompleteAsync"/>
    public bool Complete() => (TryEnd(complete: true, blocking: true) ?? throw Ended()).GetAwaiter().GetResult();

    /// <summary>Like <see cref="DisposeAsync"/>, but blocks this thread, and needs none from the pool.</summary>
    /// <inheritdoc cref="DisposeAsync"/>
    public void Dispose()
    {
        GC.SuppressFinalize(this);
        if (TryEnd(complete: false, blocking: true, disposes: true) is { } ending)
            ending.GetAwaiter().GetResult();
        else if (!stopping.IsInCallback)
            ended!.Wait();
    }

    /// <summary>Ends the lease of <c>RunAsync</c>. The work may have ended on a thread whose scope is another's.</summary>
    internal Task EndWorkAsync(bool complete) => TryEnd(new Ending(complete, Blocks: false, Ambient: null)) ?? ended!;

    /// <summary>Makes the caller's token one more reason to stop.</summary>
    internal CancellationTokenRegistration StopOn(CancellationToken cancellationToken)
    {
        lock (gate)
            callersToken = cancellationToken;
        return cancellationToken.UnsafeRegister(_ => stopping.Raise(), null);
    }

    /// <summary>Returns why the work must stop, or had to when the lease was released.</summary>
    internal Exception? GetStopCause()
    {
        lock (gate)
        {
            if (HasEnded)
                return causeAtEnd;
            var status = Native.tenure_client_wait_stopping(handle, 0);
            return status == Status.Ok ? null : Tally.Add(Outcome.LastError(status).ToException());
        }
    }

    /// <summary>Like <see cref="Outcome.Check"/>, for a call that can report the loss of this lease.</summary>
    private protected Status Check(Status status)
    {
        isReliedOn = true;
        return status == Status.Ok ? status : throw Tally.Add(Outcome.LastError(status).ToException());
    }

    private static ObjectDisposedException Ended() => new(nameof(Lease), "The lease was released or detached.");

    private Lease ReliedOn()
    {
        isReliedOn = true;
        return this;
    }

    private OperationCanceledException? GetCancellation() => callersToken.IsCancellationRequested ? new(Stopping) : null;

    private void OnEnd(Outcome outcome) => (outcome.Status == Status.LeaseLost ? lost : stopping).BeginRaise();

    private Task AskAsync(Func<LeaseHandle, Status> ask, CancellationToken cancellationToken) =>
        Store.Workers.CheckAsync(() => Check(Block(ask)), cancellationToken);

    /// <summary>Makes a call that a release must await, because the library would block the releasing thread for it.</summary>
    private T Block<T>(Func<LeaseHandle, T> call)
    {
        var finished = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        lock (gate)
        {
            if (HasEnded)
                throw Ended();
            blockingCalls.Add(finished.Task);
        }
        try
        {
            return call(handle);
        }
        finally
        {
            lock (gate)
                blockingCalls.Remove(finished.Task);
            finished.SetResult();
        }
    }

    private Ticket Detach(LeaseHandle lease)
    {
        if (grant.IsKept)
            throw new UnsupportedFeatureException("A transaction keeps this lease, so it cannot be detached: acquire it after the transaction.");

        Check(Native.tenure_client_detach(lease, out var ticket));
        lock (gate)
            ended ??= Task.CompletedTask;
        lease.SetHandleAsInvalid();
        stopping.Raise();
        return Ticket.Parse(Results.TakeText(ticket));
    }

    private Task<bool>? TryEnd(bool complete, bool blocking = false, bool disposes = false) =>
        HasEnded ? null : TryEnd(new Ending(complete, blocking, isExclusive ? AmbientTransaction.Find() : null, disposes));

    /// <summary>Begins to end the lease. Returns null if another call has done so.</summary>
    private Task<bool>? TryEnd(Ending ending)
    {
        var finished = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        Task[] calls;
        Exception? cancellation;
        lock (gate)
        {
            if (HasEnded)
                return null;
            causeAtEnd = GetStopCause();
            cancellation = GetCancellation();

            // A warning during the waits below comes after the job.
            if (Period is not null)
                _ = cancellation is null ? Native.tenure_client_end_job(handle) : Native.tenure_client_stop_job(handle);
            ended = finished.Task;
            calls = [.. blockingCalls];
        }
        return EndAsync(ending, cancellation, calls, finished);
    }

    /// <summary>
    /// The wait has a limit, because code after a cancelled await can run as a callback, and may block on the release. WhenAny
    /// leaves a callback's exception to TaskScheduler.UnobservedTaskException.
    /// </summary>
    private Task StopWorkAsync(bool blocking)
    {
        stopping.Raise();
        if (blocking && stopping.IsInCallback)
            return Task.CompletedTask;

        // Unless a callback is slow, the release begins before the caller gets its task, so that an exit waits for it.
        if (!blocking)
            SpinWait.SpinUntil(() => stopping.Callbacks.IsCompleted, QuickCallbacksMs);
        return Waits.ForAsync(Task.WhenAny(stopping.Callbacks), blocking, CallbackTimeoutMs);
    }

    /// <summary>
    /// Leaves the grant to the lease's transactions, and notes whether its release records the job. Returns why it does not.
    /// </summary>
    private Exception? Settle(Ending ending, Exception? cancellation)
    {
        var transactions = isExclusive ? new[] { origin, ending.Ambient }.OfType<KeptLeases>().ToArray() : [];
        var succeeds = ending.Completes && Period is not null;

        // The library would report a stop signal only at the release, and it does not know of a reused grant's later blocks.
        var refusal = transactions.Length > 0 || grant.IsKept ? causeAtEnd ?? cancellation : cancellation;
        if (succeeds && refusal is null)
            grant.IsDone = true;

        foreach (var transaction in transactions)
        {
            var canCommit = transaction.Keep(grant);
            if (succeeds && !canCommit)
            {
                grant.IsDone = false;
                refusal ??= new TransactionAbortedException("The job does not count as a success, because its transaction has not committed.");
            }
        }
        return succeeds ? refusal : null;
    }

    private async Task<bool> EndAsync(Ending ending, Exception? cancellation, Task[] calls, TaskCompletionSource finished)
    {
        Task<Outcome>? left = null;
        try
        {
            var refusal = Settle(ending, cancellation);
            await StopWorkAsync(ending.Blocks).ConfigureAwait(false);
            foreach (var call in calls)
                await Waits.ForAsync(call, ending.Blocks).ConfigureAwait(false);
            if (handle.IsClosed)
                return false; // A detach was in flight, and succeeded.

            left = LeaveGrantAsync(finished);
            var outcome = await Waits.ResultAsync(left, ending.Blocks).ConfigureAwait(false);
            if (outcome.Status == Status.LeaseLost && IsLossHarmless(ending))
            {
                TenureLog.Warn(
                    "the fenced transactions have committed, but their lease was lost",
                    new() { ["lock"] = Holdings[0].Name, ["error"] = outcome.Message });
                return false;
            }
            if (outcome.Status is not (Status.Ok or Status.Unconfirmed))
                throw Tally.Add(outcome.ToException());
            return refusal is null ? outcome.Status == Status.Ok : throw refusal;
        }
        finally
        {
            Tally.UpdateAll();

            // A blocking wait can be interrupted.
            if (left is null && grant.EndUse())
                handle.Dispose();
            finished.TrySetResult();
        }
    }

    /// <summary>Whether a scope has used the lease only for fenced transactions that have committed.</summary>
    private bool IsLossHarmless(Ending ending) => ending is { Disposes: true, Ambient: null } && Tally.HasOnlyCommits && !isReliedOn;

    /// <summary>Releases the grant, unless a transaction keeps it.</summary>
    private Task<Outcome> LeaveGrantAsync(TaskCompletionSource finished)
    {
        var left = new TaskCompletionSource<Outcome>(TaskCreationOptions.RunContinuationsAsynchronously);
        var knownLoss = grant.GetLoss();
        if (grant.EndUse())
            grant.Release(Report);
        else
            Report(knownLoss ?? Outcome.Ok);
        return left.Task;

        void Report(Outcome outcome)
        {
            if (outcome.Status == Status.LeaseLost)
            {
                lock (gate)
                    causeAtEnd = Tally.Add(outcome.ToException());
                lost.Raise();
            }
            left.SetResult(outcome);

            // A Dispose may be waiting, and the rest of the ending may need the pool.
            finished.TrySetResult();
        }
    }

    /// <summary>How a lease is ended.</summary>
    /// <param name="Completes">Whether a scheduled job has succeeded.</param>
    /// <param name="Blocks">Whether the caller's thread does the waiting.</param>
    /// <param name="Ambient">The caller's transaction.</param>
    /// <param name="Disposes">Whether this is the end of a <c>using</c> scope.</param>
    private readonly record struct Ending(bool Completes, bool Blocks, KeptLeases? Ambient, bool Disposes = false);
}
