namespace Tenure.Interop;

/// <summary>
/// Owns a store's handle, and connects when a call needs it. Only a connect that passed the self-check yields a handle, and
/// from then on the library reconnects by itself.
/// </summary>
/// <param name="url">The store's URL.</param>
/// <param name="report">Receives each error that differs from the one before it.</param>
internal sealed class Connection(string url, Action<TenureException>? report = null) : IDisposable
{
    private const int RetryMs = 500;

    private readonly Workers worker = new("Tenure connect", maxThreads: 1);
    private readonly object gate = new();
    private Task? attempt;
    private volatile Opened? opened;
    private volatile Outcome? failure;
    private volatile bool disposed;

    public bool IsOpen => opened is not null;

    /// <summary>Unless the store is open, this blocks for one attempt to connect.</summary>
    public StoreHandle Handle => disposed ? throw Disposed() : Require().Handle;

    /// <inheritdoc cref="Handle"/>
    public Guarantees Guarantees => Require().Guarantees;

    /// <summary>It may contain a secret.</summary>
    public string Url => url;

    public bool HasUrlOf(Connection other) => url == other.Url;

    public void ThrowIfDisposed()
    {
        if (disposed)
            throw Disposed();
    }

    /// <summary>Connects on this thread, or throws.</summary>
    public void Open()
    {
        if (!TryOpen())
            throw Error();
    }

    /// <summary>Waits until the store is open. Like an acquire, it retries only while the store is unavailable.</summary>
    public async Task WaitAsync(long timeoutMs, bool retry, bool blocking, CancellationToken cancellationToken)
    {
        var deadline = timeoutMs == Arguments.Forever ? long.MaxValue : Environment.TickCount64 + timeoutMs;
        while (!IsOpen)
        {
            cancellationToken.ThrowIfCancellationRequested();
            await Waits.ForAsync(Attempt(), blocking, Left(), cancellationToken).ConfigureAwait(false);
            if (IsOpen)
                return;
            if (!retry || Left() == 0 || failure?.Status is not (Status.Unreachable or Status.Overloaded))
                throw Error();

            // All waiters wake together, and so share the next attempt.
            var pause = RetryMs - Environment.TickCount64 % RetryMs;
            await Waits.DelayAsync(Math.Min(pause, Left()), blocking, cancellationToken).ConfigureAwait(false);
        }

        long Left() => Math.Max(0, deadline - Environment.TickCount64);
    }

    public void Dispose()
    {
        lock (gate)
            disposed = true;
        opened?.Handle.Dispose();
    }

    private static ObjectDisposedException Disposed() => new(nameof(LockStore));

    private Exception Error() =>
        failure?.ToException() ?? new StoreUnreachableException("The store has not yet answered the first attempt to connect.");

    private Opened Require()
    {
        if (!IsOpen)
            Attempt().GetAwaiter().GetResult();
        return opened ?? throw Error();
    }

    /// <summary>Joins the attempt that is running, or begins one.</summary>
    private Task Attempt()
    {
        lock (gate)
        {
            ThrowIfDisposed();
            if (attempt is not { IsCompleted: false })
                attempt = worker.RunAsync(() => IsOpen || TryOpen(), CancellationToken.None);
            return attempt;
        }
    }

    private bool TryOpen()
    {
        var status = Native.tenure_client_connect(url, out var handle);
        if (status != Status.Ok)
        {
            (var earlier, failure) = (failure, Outcome.LastError(status));
            handle.Dispose();
            if (!disposed && failure != earlier && Error() is TenureException error)
                report?.Invoke(error);
            return false;
        }
        Outcome.Check(Native.tenure_client_get_guarantees(handle, out var guarantees));
        lock (gate)
        {
            opened = new(handle, new(guarantees));
            if (disposed)
                handle.Dispose();
        }
        return true;
    }

    private sealed record Opened(StoreHandle Handle, Guarantees Guarantees);
}
