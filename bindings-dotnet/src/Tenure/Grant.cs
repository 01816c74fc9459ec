using Tenure.Ambient;
using Tenure.Interop;

namespace Tenure;

/// <summary>
/// A lease of the library. One <see cref="Lease"/> at a time uses it, and transactions may keep it. The last of them releases it.
/// </summary>
internal sealed class Grant : IKept
{
    private readonly Dictionary<string, Holding> holdings = [];

    // Guards the fields below it.
    private readonly object gate = new();
    private bool isInUse = true;
    private int keepers;

    private volatile bool isDone;

    public Grant(nint id, Request request)
    {
        Handle = new(id);
        Request = request;
        for (var index = 0; index < request.Members.Length; index++)
        {
            var name = request.Members[index].Name;
            Outcome.Check(Native.tenure_client_get_holding(Handle, (nuint)index, out var holding));
            holdings[name] = new(name, holding);
        }

        if (request.Schedule is not null)
        {
            Outcome.Check(Native.tenure_client_get_period(Handle, out var start, out var end));
            Period = new(Results.Time((Int128)start * 1000), Results.Time((Int128)end * 1000));
        }
    }

    /// <summary>Is raised when a use has ended, and a transaction keeps the grant.</summary>
    public event Action<Request>? Idle;

    public LeaseHandle Handle { get; }

    public Request Request { get; }

    public Period? Period { get; }

    /// <summary>Whether the job has succeeded, so that the release records its period.</summary>
    public bool IsDone
    {
        get => isDone;
        set => isDone = value;
    }

    public bool IsKept => Volatile.Read(ref keepers) > 0;

    public Holding HoldingOf(LockMember member) => holdings[member.Name];

    public Outcome? GetLoss()
    {
        try
        {
            var status = Native.tenure_client_held(Handle, out _);
            return status == Status.LeaseLost ? Outcome.LastError(status) : null;
        }
        catch (ObjectDisposedException)
        {
            // Another thread has released or detached it.
            return null;
        }
    }

    /// <summary>Begins a further use of a kept grant. Returns false if the last one has not ended.</summary>
    public bool TryUse()
    {
        lock (gate)
        {
            if (isInUse || keepers == 0)
                return false;
            isInUse = true;
            return true;
        }
    }

    /// <summary>Returns whether the caller must release the grant.</summary>
    public bool EndUse()
    {
        lock (gate)
        {
            isInUse = false;
            if (keepers == 0)
                return true;
        }
        Idle?.Invoke(Request);
        return false;
    }

    /// <summary>Call this only during a use.</summary>
    public void AddKeeper()
    {
        lock (gate)
            keepers++;
    }

    public Task<Outcome>? Leave()
    {
        lock (gate)
        {
            keepers--;
            if (keepers > 0 || isInUse)
                return null;
        }

        // A detach that was in flight at the end of the block has closed the handle.
        if (Handle.IsClosed)
            return null;

        var released = new TaskCompletionSource<Outcome>();
        Release(released.SetResult);
        return released.Task;
    }

    /// <summary>Begins the release. The handler follows the rules of <see cref="Completions.Start"/>.</summary>
    public void Release(Action<Outcome> handler)
    {
        using (Handle)
        {
            Completions.Start(
                (completion, data) => IsDone
                    ? Native.tenure_client_done_async(Handle, completion, data)
                    : Native.tenure_client_release_async(Handle, completion, data),
                handler);
            Handle.SetHandleAsInvalid();
        }
    }
}
