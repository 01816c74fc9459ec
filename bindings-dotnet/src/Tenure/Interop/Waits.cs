namespace Tenure.Interop;

/// <summary>Lets one async method serve both forms of a call.</summary>
/// <remarks>
/// With <c>blocking</c>, each wait blocks and returns a completed task. The method then stays on the caller's thread, and uses
/// neither the thread pool nor a timer, which fires on the pool.
/// </remarks>
internal static class Waits
{
    /// <summary>Waits until the task has ended or the time has passed. The task must not fail.</summary>
    public static async Task ForAsync(
        Task task, bool blocking, long timeoutMs = Timeout.Infinite, CancellationToken cancellationToken = default)
    {
        var limit = (int)Math.Min(timeoutMs, int.MaxValue);
        if (blocking)
        {
            task.Wait(limit, cancellationToken);
            return;
        }
        var ended = task.WaitAsync(TimeSpan.FromMilliseconds(limit), cancellationToken);
        await ended.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        cancellationToken.ThrowIfCancellationRequested();
    }

    public static Task<T> ResultAsync<T>(Task<T> task, bool blocking)
    {
        if (blocking)
            task.GetAwaiter().GetResult();
        return task;
    }

    public static Task DelayAsync(long delayMs, bool blocking, CancellationToken cancellationToken) =>
        ForAsync(new TaskCompletionSource().Task, blocking, delayMs, cancellationToken);
}
