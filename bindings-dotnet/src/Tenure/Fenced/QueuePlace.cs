namespace Tenure.Fenced;

/// <summary>
/// A call's place in one of the process's FIFO queues, which the stepper numbers. A queue exists only while it has calls.
/// </summary>
internal sealed class QueuePlace : IDisposable
{
    // It also guards its lists.
    private static readonly Dictionary<ulong, LinkedList<TaskCompletionSource>> Queues = [];

    private readonly ulong number;
    private readonly LinkedListNode<TaskCompletionSource> node = new(new(TaskCreationOptions.RunContinuationsAsynchronously));

    public QueuePlace(ulong number)
    {
        this.number = number;
        lock (Queues)
        {
            if (!Queues.TryGetValue(number, out var queue))
                Queues[number] = queue = new();
            queue.AddLast(node);
            queue.First!.Value.TrySetResult();
        }
    }

    /// <summary>Returns whether the call has become the first in time. If not, it keeps its place.</summary>
    public async Task<bool> WaitAsync(TimeSpan timeout, CancellationToken cancellationToken)
    {
        var first = node.Value.Task;
        await first.WaitAsync(timeout, cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        cancellationToken.ThrowIfCancellationRequested();
        return first.IsCompleted;
    }

    public void Dispose()
    {
        lock (Queues)
        {
            var queue = node.List!;
            queue.Remove(node);
            if (queue.First is { } next)
                next.Value.TrySetResult();
            else
                Queues.Remove(number);
        }
    }
}
