namespace Tenure.Interop;

/// <summary>
/// Runs blocking calls on threads outside the thread pool. Each store has its own, so a server that does not answer delays no
/// other store.
/// </summary>
internal sealed class Workers(string name = "Tenure call", int maxThreads = 16)
{
    private static readonly TimeSpan IdleTimeout = TimeSpan.FromSeconds(5);

    private readonly Queue<Action> queue = new();
    private int threads;
    private int idle;

    /// <summary>Cancelling ends the task at once. A call that has begun goes on, and its result is disposed of.</summary>
    public Task<T> RunAsync<T>(Func<T> call, CancellationToken cancellationToken)
    {
        var source = new TaskCompletionSource<T>(TaskCreationOptions.RunContinuationsAsynchronously);
        var registration = cancellationToken.UnsafeRegister((_, token) => source.TrySetCanceled(token), null);
        Enqueue(() =>
        {
            try
            {
                if (source.Task.IsCompleted)
                    return;
                var result = call();
                if (!source.TrySetResult(result))
                    (result as IDisposable)?.Dispose();
            }
            catch (Exception error)
            {
                source.TrySetException(error);
            }
            finally
            {
                registration.Dispose();
            }
        });
        return source.Task;
    }

    /// <summary>Runs a call whose only result is its status.</summary>
    public Task CheckAsync(Func<Status> call, CancellationToken cancellationToken) => RunAsync(
        () =>
        {
            Outcome.Check(call());
            return true;
        },
        cancellationToken);

    /// <summary>Runs work that does not throw. Below the limit of threads, it never waits for other work.</summary>
    public void Enqueue(Action work)
    {
        lock (queue)
        {
            if (queue.Count >= idle && threads < maxThreads)
            {
                new Thread(Work) { IsBackground = true, Name = name }.UnsafeStart();
                threads++;
            }
            queue.Enqueue(work);
            Monitor.Pulse(queue);
        }
    }

    private void Work()
    {
        while (Dequeue() is { } work)
            work();
    }

    private Action? Dequeue()
    {
        lock (queue)
        {
            while (queue.Count == 0)
            {
                idle++;
                var woken = Monitor.Wait(queue, IdleTimeout);
                idle--;
                if (!woken && queue.Count == 0)
                {
                    threads--;
                    return null;
                }
            }
            return queue.Dequeue();
        }
    }
}
