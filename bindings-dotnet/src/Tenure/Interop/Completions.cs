using System.Collections.Concurrent;
using System.Runtime.InteropServices;

namespace Tenure.Interop;

/// <summary>Calls the library's <c>_async</c> functions, and delivers their results without the thread pool.</summary>
/// <remarks>
/// The library's thread passes each result to a thread of this class, and must not complete a task itself. That can start a
/// pool thread, which would inherit its blocked signals, and pass them on to every child process that it starts.
/// </remarks>
internal static class Completions
{
    private static readonly BlockingCollection<(Action<Outcome> Handler, Outcome Outcome)> Results = StartThread();

    /// <summary>Calls an <c>_async</c> function with its last two arguments.</summary>
    public delegate Status Call(nint completion, nint data);

    /// <summary>Makes the call. The handler is rooted until it has run, and must not block, throw or run user code.</summary>
    public static unsafe void Start(Call call, Action<Outcome> handler)
    {
        // Starts the thread from this one, and not from the library's.
        GC.KeepAlive(Results);
        var root = GCHandle.Alloc(handler);
        try
        {
            Outcome.Check(call((nint)(delegate* unmanaged<nint, NativeResult*, void>)&Complete, GCHandle.ToIntPtr(root)));
        }
        catch
        {
            root.Free();
            throw;
        }
    }

    /// <summary>Passes a canceller to the call. It always awaits the completion, which may bring a lease.</summary>
    public static async Task<Outcome> RunAsync(Func<nint, nint, nint, Status> call, bool blocking, CancellationToken cancellationToken)
    {
        cancellationToken.ThrowIfCancellationRequested();
        Outcome.Check(Native.tenure_client_canceller_new(out var canceller));
        using (canceller)
        using (cancellationToken.UnsafeRegister(_ => Native.tenure_client_cancel(canceller), null))
        {
            var source = new TaskCompletionSource<Outcome>(TaskCreationOptions.RunContinuationsAsynchronously);
            Start((completion, data) => call(canceller.DangerousGetHandle(), completion, data), source.SetResult);
            try
            {
                return await Waits.ResultAsync(source.Task, blocking).ConfigureAwait(false);
            }
            catch (ThreadInterruptedException)
            {
                // Closing the canceller ends the wait, but a grant may come first.
                _ = source.Task.ContinueWith(late => new LeaseHandle(late.Result.Lease).Dispose(), TaskScheduler.Default);
                throw;
            }
        }
    }

    [UnmanagedCallersOnly]
    private static unsafe void Complete(nint data, NativeResult* result)
    {
        var root = GCHandle.FromIntPtr(data);
        Results.Add(((Action<Outcome>)root.Target!, Outcome.Take(*result)));
        root.Free();
    }

    private static BlockingCollection<(Action<Outcome>, Outcome)> StartThread()
    {
        BlockingCollection<(Action<Outcome>, Outcome)> results = [];
        new Thread(() =>
        {
            while (true)
                DeliverOne(results);
        })
        { IsBackground = true, Name = "Tenure results" }.UnsafeStart();
        return results;
    }

    // A method of its own, so that no local keeps the last handler alive while the thread is idle.
    private static void DeliverOne(BlockingCollection<(Action<Outcome>, Outcome)> results)
    {
        var (handler, outcome) = results.Take();
        handler(outcome);
    }
}
