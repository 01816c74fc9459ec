using System.Runtime.CompilerServices;

namespace Tenure.Fenced;

/// <summary>
/// Counts the fenced transactions of one lease, and writes the figures into the errors that say that it is lost or stopping.
/// </summary>
internal sealed class Tally
{
    // It also guards the fields below it.
    private readonly ConditionalWeakTable<TenureException, object?> errors = [];
    private bool hasAny, hasUnknown;
    private int calls, open, committed;

    /// <summary>Whether the lease's own <c>FencedAsync</c> was called, and each call has committed.</summary>
    public bool HasOnlyCommits
    {
        get
        {
            lock (errors)
                return calls > 0 && committed == calls;
        }
    }

    public void RecordCall()
    {
        lock (errors)
            calls++;
    }

    /// <summary>A block is about to run. Its transaction is unknown until <see cref="Close"/>.</summary>
    public void Open()
    {
        lock (errors)
        {
            hasAny = true;
            open++;
        }
    }

    public void Close(bool hasCommitted, bool isUnknown)
    {
        lock (errors)
        {
            open--;
            hasUnknown |= isUnknown;
            if (hasCommitted)
                committed++;
        }
    }

    /// <summary>Takes an error that this lease has raised, and returns it with the current figures.</summary>
    public Exception Add(Exception error)
    {
        if (error is TenureException ofLease and (LeaseLostException or LeaseStoppingException))
        {
            errors.TryAdd(ofLease, null);
            Update(ofLease);
        }
        return error;
    }

    /// <summary>Brings an error up to date, unless it is another lease's.</summary>
    public void Update(TenureException error)
    {
        lock (errors)
        {
            if (hasAny && errors.TryGetValue(error, out _))
                error.Commits = new(committed, hasUnknown || open > 0);
        }
    }

    /// <summary>Brings all errors up to date, because any of them may be on its way out of the lock, also inside another one.</summary>
    public void UpdateAll()
    {
        foreach (var (error, _) in errors)
            Update(error);
    }
}
