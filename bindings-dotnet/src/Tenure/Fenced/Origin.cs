using Tenure.Interop;

namespace Tenure.Fenced;

/// <summary>Where the tokens of a fenced call come from: a lock that it acquires, a lease, or the service's caller.</summary>
internal sealed record Origin(FencedForm Form, LockMember[] Members)
{
    public Func<CancellationToken, Task<Lease>>? Acquire { get; private init; }

    public bool HasSchedule { get; private init; }

    public Lease? Lease { get; private init; }

    public long Token { get; private init; }

    public static Origin OfLock(LockMember[] members, bool hasSchedule, Func<CancellationToken, Task<Lease>> acquire) =>
        new(FencedForm.OnLock, members) { HasSchedule = hasSchedule, Acquire = acquire };

    public static Origin OfLease(Lease lease) => new(FencedForm.OnLease, []) { Lease = lease };

    public static Origin OfToken(string name, long token) =>
        new(FencedForm.OnToken, [LockMember.Exclusive(name)]) { Token = Arguments.Token(token) };
}
