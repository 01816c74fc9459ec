using Tenure.Interop;

namespace Tenure;

/// <summary>What a store guarantees, as determined when it was connected.</summary>
public sealed class Guarantees
{
    internal Guarantees(in NativeGuarantees native)
    {
        Fencing = (Fencing)native.Fencing;
        Tenancy = (Tenancy)native.Tenancy;
        Failover = (Failover)native.Failover;
        Fairness = (Fairness)native.Fairness;
        SupportsReadLocks = native.Shared != 0;
        SupportsFences = native.Fences != 0;
        SupportsElections = native.Elections != 0;
        Warnings = Results.Lines(native.Warnings);
    }

    /// <summary>How durable the fencing tokens are.</summary>
    public Fencing Fencing { get; }

    /// <summary>What ends a lock whose holder has failed.</summary>
    public Tenancy Tenancy { get; }

    /// <summary>What a failover does to held locks.</summary>
    public Failover Failover { get; }

    /// <summary>The order in which waiters acquire a lock.</summary>
    public Fairness Fairness { get; }

    /// <summary>Whether readers can share a lock.</summary>
    public bool SupportsReadLocks { get; }

    /// <summary>Whether the store keeps fences, which schedules also need.</summary>
    public bool SupportsFences { get; }

    /// <summary>Whether the store supports elections.</summary>
    public bool SupportsElections { get; }

    /// <summary>Warnings about the server's settings.</summary>
    public IReadOnlyList<string> Warnings { get; }
}

/// <summary>How durable a store's fencing tokens are. Higher is stronger.</summary>
public enum Fencing
{
    /// <summary>The store has no increasing token.</summary>
    None = 1,

    /// <summary>Tokens increase until the store loses its data.</summary>
    LostWithData = 2,

    /// <summary>Tokens increase as long as the store's disk is intact.</summary>
    Durable = 3,
}

/// <summary>What ends a lock whose holder has failed. Higher is stronger.</summary>
public enum Tenancy
{
    /// <summary>The end of a session, which the holder learns of later than the store.</summary>
    Session = 1,

    /// <summary>A TTL. The holder is told to stop before it passes.</summary>
    Ttl = 2,
}

/// <summary>What a failover does to held locks. Higher is stronger.</summary>
public enum Failover
{
    /// <summary>It may lose a held lock.</summary>
    MayLose = 1,

    /// <summary>There is no failover: the store is a single server, or local.</summary>
    Impossible = 2,

    /// <summary>It keeps every lease.</summary>
    Keeps = 3,
}

/// <summary>The order in which waiters acquire a lock. Higher is stronger.</summary>
public enum Fairness
{
    /// <summary>No particular order.</summary>
    None = 1,

    /// <summary>The order of arrival.</summary>
    Fifo = 2,
}
