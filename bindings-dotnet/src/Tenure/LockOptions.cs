using Tenure.Interop;

namespace Tenure;

/// <summary>The settings of a lock or an election. Null selects the default. Durations must be at least 1 ms.</summary>
public sealed record LockOptions
{
    /// <summary>How long the lock outlasts a holder that has crashed. The work may take longer. The default is 30 s.</summary>
    public TimeSpan? Ttl { get; init; }

    /// <summary>
    /// How long before the deadline <see cref="Lease.Stopping"/> is cancelled. Allow the time that the work needs to stop. The
    /// default is a tenth of the TTL, between 100 ms and 5 s.
    /// </summary>
    public TimeSpan? Grace { get; init; }

    /// <summary>Ends the lease this long after its grant, even if the work hangs. By default there is no limit.</summary>
    public TimeSpan? AtMost { get; init; }

    /// <summary>The timeout of one request. The default is a sixth of the TTL, and at most 5 s.</summary>
    public TimeSpan? AttemptTimeout { get; init; }

    /// <summary>
    /// How far the clock rates of this host and the store may differ, in parts per million. The default is 1000, and 0 is
    /// rounded up to 1.
    /// </summary>
    public int? DriftPpm { get; init; }

    /// <summary>
    /// Records the host name, the process ID and this label, which may be empty, for <see cref="LockStore.GetStatusAsync"/>.
    /// That takes one more request.
    /// </summary>
    public string? Label { get; init; }

    /// <summary>
    /// Records nothing about the holder in the store, even with a <see cref="Label"/>. By default, up to 64 leases of a process
    /// record their holder after their first renewal, on Redis and in PostgreSQL's lease table.
    /// </summary>
    public bool Anonymous { get; init; }

    /// <summary>How often the lock's job may run. The record belongs to the first lock, which must be exclusive.</summary>
    public Schedule? Schedule { get; init; }

    /// <summary>The weakest acceptable fencing. A weaker store causes <see cref="UnsupportedFeatureException"/>.</summary>
    public Fencing? RequireFencing { get; init; }

    /// <summary>The weakest acceptable tenancy.</summary>
    public Tenancy? RequireTenancy { get; init; }

    /// <summary>The weakest acceptable failover.</summary>
    public Failover? RequireFailover { get; init; }

    /// <summary>The weakest acceptable fairness.</summary>
    public Fairness? RequireFairness { get; init; }

    /// <summary>Checks the settings. The caller adds the canceller and the label's address.</summary>
    internal NativeOptions ToNative()
    {
        if (Label is not null)
            Arguments.Text(Label);
        if (DriftPpm < 0)
            throw new ArgumentOutOfRangeException(nameof(DriftPpm), DriftPpm, "The drift bound must not be negative.");
        return new()
        {
            TtlMs = Arguments.Duration(Ttl),
            GraceMs = Arguments.Duration(Grace),
            AtMostMs = Arguments.Duration(AtMost),
            AttemptTimeoutMs = Arguments.Duration(AttemptTimeout),
            // The library takes 0 for the default.
            DriftPpm = DriftPpm is { } ppm ? (uint)Math.Max(ppm, 1) : 0,
            Anonymous = Anonymous ? 1u : 0u,
            RequireFencing = (uint)RequireFencing.GetValueOrDefault(),
            RequireTenancy = (uint)RequireTenancy.GetValueOrDefault(),
            RequireFailover = (uint)RequireFailover.GetValueOrDefault(),
            RequireFairness = (uint)RequireFairness.GetValueOrDefault(),
        };
    }
}
