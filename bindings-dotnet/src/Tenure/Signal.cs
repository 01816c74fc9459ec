using System.Diagnostics.CodeAnalysis;
using Tenure.Interop;

namespace Tenure;

/// <summary>A cancellation token whose callbacks need neither the thread pool nor the thread that raises it.</summary>
/// <param name="earlier">A signal that is always seen first. Its callbacks are not awaited.</param>
[SuppressMessage("Design", "CA1001", Justification = "The source has no timer, and its token must stay usable.")]
internal sealed class Signal(Signal? earlier = null)
{
    // Without a limit, so that callbacks that block delay no other token.
    private static readonly Workers Threads = new("Tenure cancel", int.MaxValue);

    private readonly CancellationTokenSource source = new();
    private readonly TaskCompletionSource callbacks = new();
    private int begun;
    private volatile Thread? caller;

    public CancellationToken Token => source.Token;

    /// <summary>Ends after the token's callbacks, on their thread and with their exceptions.</summary>
    public Task Callbacks => callbacks.Task;

    /// <summary>Whether this thread is in one of the callbacks, and so cannot wait for them.</summary>
    public bool IsInCallback => caller == Thread.CurrentThread && !Callbacks.IsCompleted;

    /// <summary>Begins to cancel the token, and returns at once.</summary>
    public void BeginRaise()
    {
        if (Interlocked.Exchange(ref begun, 1) != 0)
            return;
        try
        {
            Threads.Enqueue(() => Cancel(source.Cancel));
        }
        catch (OutOfMemoryException)
        {
            // The process may start no more threads, which leaves only the pool for the callbacks.
            earlier?.Raise();
            _ = source.CancelAsync().ContinueWith(cancelled => Cancel(cancelled.Wait), TaskScheduler.Default);
        }
    }

    /// <summary>Returns when the token is cancelled, which does not depend on any callback.</summary>
    public void Raise()
    {
        BeginRaise();
        if (!source.IsCancellationRequested)
            Token.WaitHandle.WaitOne();
    }

    private void Cancel(Action cancel)
    {
        earlier?.Raise();
        caller = Thread.CurrentThread;
        try
        {
            cancel();
            callbacks.SetResult();
        }
        catch (AggregateException errors)
        {
            callbacks.SetException(errors);
        }
    }
}
