using System.Collections.Immutable;

namespace Tenure;

/// <summary>Warns of an acquire that may be waiting for its own caller.</summary>
/// <remarks>It cannot be refused: a task that the work has started, and does not await, is right to wait for the lock.</remarks>
internal static class NestedLocks
{
    private const string Warning =
        "a lock is being acquired inside the work that holds it: locks are not re-entrant, so if that work awaits this acquire, it " +
        "waits for itself and blocks every other client";

    /// <summary>The leases whose work has led to the current code.</summary>
    private static readonly AsyncLocal<ImmutableList<Work>?> Enclosing = new();

    /// <summary>Marks the rest of the calling async method, and what it starts, as the work of the lease.</summary>
    public static void Enter(Lease lease) =>
        Enclosing.Value = (Enclosing.Value ?? []).RemoveAll(work => work.Lease.HasEnded).Add(new(lease));

    /// <summary>Call this before an acquire. It warns once for each enclosing lease.</summary>
    public static void Check(LockStore store, LockMember[] wanted)
    {
        foreach (var work in Enclosing.Value ?? [])
        {
            if (!work.Lease.Store.Connection.HasUrlOf(store.Connection))
                continue;

            var blocked = wanted.FirstOrDefault(member => work.Lease.Members.Any(member.WaitsFor));
            if (blocked is not null && work.Lease.IsHeld && work.TakeWarning())
                TenureLog.Warn(Warning, new() { ["lock"] = blocked.Name });
        }
    }

    private sealed class Work(Lease lease)
    {
        private int warnings;

        public Lease Lease => lease;

        /// <summary>Returns true only once.</summary>
        public bool TakeWarning() => Interlocked.Exchange(ref warnings, 1) == 0;
    }
}
