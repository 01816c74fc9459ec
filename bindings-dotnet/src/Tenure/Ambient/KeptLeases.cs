using System.Collections.Concurrent;
using System.Transactions;
using Tenure.Interop;

namespace Tenure.Ambient;

/// <summary>The exclusive leases that have ended inside one transaction, and stay held until it ends.</summary>
internal sealed class KeptLeases
{
    private const int MaxListedNames = 16;

    private static readonly ConcurrentDictionary<Transaction, KeptLeases> Open = [];

    [ThreadStatic]
    private static List<KeptLeases>? decidedOnThisThread;

    private readonly OutcomeWatch? watch;

    // Guards the fields below it.
    private readonly object gate = new();
    private readonly HashSet<IKept> leases = [];
    private readonly Dictionary<LockKey, IKept> byName = [];
    private bool hasFailed;
    private volatile bool hasEnded;

    private KeptLeases(Transaction transaction) => watch = new(transaction, FindLoss, Decide, () => End(transaction));

    private KeptLeases()
    {
        hasFailed = true;
        hasEnded = true;
    }

    /// <summary>Is raised with the request of a kept lease whose block has ended.</summary>
    public event Action<Request>? Idle;

    /// <summary>Stands for a transaction that has rolled back, and that its scope does not reveal.</summary>
    public static KeptLeases RolledBack => new();

    /// <summary>
    /// The transactions that this thread is ending. It runs the application's earlier handlers of <c>TransactionCompleted</c>
    /// before the release, so they must not wait for it.
    /// </summary>
    public static IEnumerable<KeptLeases> Ending => decidedOnThisThread?.Where(decided => !decided.hasEnded) ?? [];

    public NameLimit Limit { get; } = new();

    public static KeptLeases Of(Transaction transaction)
    {
        if (Open.TryGetValue(transaction, out var known))
            return known;

        var created = new KeptLeases(transaction);
        var stored = Open.GetOrAdd(transaction, created);
        if (stored == created)
            created.watch!.Start();
        return stored;
    }

    /// <summary>Whether any transaction of this process keeps a lease that blocks the request.</summary>
    public static bool AnyBlocks(Request request) => Open.Any(open => open.Value.FindBlocker(request) is not null);

    /// <summary>Keeps a grant that is in use, unless the transaction has ended. Returns false if it has failed to commit.</summary>
    public bool Keep(Grant grant)
    {
        watch?.Enlist();
        lock (gate)
        {
            if (TryAdd(grant))
            {
                grant.AddKeeper();
                grant.Idle += OnIdle;
                Limit.Add(grant.Request);
            }
            return !hasFailed;
        }
    }

    /// <summary>Keeps a ticket's lease, or releases it if the transaction has ended. Returns the result for the caller's release.</summary>
    public Outcome KeepOrRelease(KeptTicket ticket)
    {
        watch?.Enlist();
        bool isKept;
        lock (gate)
        {
            if (FindBlocker(ticket.Request) is KeptTicket)
                return new(Status.LeaseLost, "the ticket's lease had already been released in this transaction", Code: null);
            isKept = TryAdd(ticket);
        }
        if (!isKept)
            return ticket.Release();

        OnIdle(ticket.Request);
        return Outcome.Ok;
    }

    /// <summary>Returns a kept lease that blocks the request.</summary>
    public IKept? FindBlocker(Request request)
    {
        lock (gate)
        {
            var candidates = request.Keys.Select(key => byName.GetValueOrDefault(key)).OfType<IKept>().Distinct();
            return candidates.FirstOrDefault(kept => request.WaitsFor(kept.Request));
        }
    }

    /// <summary>Lists the kept names for an error, or returns null if there are none.</summary>
    public string? ListNames()
    {
        lock (gate)
        {
            if (byName.Count == 0)
                return null;
            var listed = string.Join(", ", byName.Keys.Take(MaxListedNames).Select(key => Quoting.Quote(key.Name)));
            return byName.Count > MaxListedNames ? $"{listed} and {byName.Count - MaxListedNames} more" : listed;
        }
    }

    /// <summary>Call this under the gate. Returns false if the lease is kept already, or the transaction has ended.</summary>
    private bool TryAdd(IKept lease)
    {
        if (hasEnded || !leases.Add(lease))
            return false;
        foreach (var key in lease.Request.Keys)
            byName.TryAdd(key, lease);
        return true;
    }

    private void OnIdle(Request kept) => Idle?.Invoke(kept);

    private LeaseLostException? FindLoss()
    {
        IKept[] kept;
        lock (gate)
            kept = [.. leases];

        // The stores may have dropped a lease unnoticed. A handle is only a number, so one that is closed meanwhile is refused.
        var grants = kept.OfType<Grant>().Where(grant => !grant.Handle.IsClosed).ToArray();
        var ids = Array.ConvertAll(grants, grant => (ulong)grant.Handle.DangerousGetHandle());
        var status = Native.tenure_client_confirm(ids, (nuint)ids.Length, out var index);
        if (status == Status.LeaseLost)
            return Describe(grants[index], Outcome.LastError(status));

        foreach (var lease in kept)
        {
            if (lease.GetLoss() is { } loss)
                return Describe(lease, loss);
        }
        return null;
    }

    private static LeaseLostException Describe(IKept lease, Outcome loss) =>
        new($"the transaction kept the lock {Quoting.Quote(lease.Request.Members[0].Name)}, but {loss.Message}", loss.Code);

    private void Decide(bool commits)
    {
        decidedOnThisThread = [.. Ending, this];
        if (commits)
            return;

        lock (gate)
        {
            hasFailed = true;
            foreach (var grant in leases.OfType<Grant>())
                grant.IsDone = false;
        }
    }

    /// <summary>Waits for the releases, so that the locks are free and the periods recorded when the scope has ended.</summary>
    private void End(Transaction transaction)
    {
        IKept[] kept;
        lock (gate)
        {
            hasEnded = true;
            kept = [.. leases];
            leases.Clear();
            byName.Clear();
        }
        Open.TryRemove(transaction, out _);

        Dictionary<IKept, Task<Outcome>> releases = [];
        foreach (var lease in kept)
        {
            if (lease.Leave() is { } release)
                releases[lease] = release;
        }

        foreach (var (lease, release) in releases)
        {
            var outcome = release.GetAwaiter().GetResult();

            // An exception would make a transaction that has committed look as if it had not.
            if (outcome.Status != Status.Ok)
            {
                TenureLog.Warn(
                    "a lock that a transaction kept was lost, or its record or release failed, which does not change the outcome",
                    new() { ["lock"] = lease.Request.Members[0].Name, ["error"] = outcome.Message });
            }
        }
    }
}
