using Tenure.Interop;

namespace Tenure;

/// <summary>One lock of a multi-lock, and the mode in which it is acquired.</summary>
public sealed class LockMember
{
    private readonly NativeMember mode;

    private LockMember(string name, NativeMember mode)
    {
        Bytes = Arguments.Bytes(name);
        Name = name;
        this.mode = mode;
    }

    /// <summary>The lock's name.</summary>
    public string Name { get; }

    internal byte[] Bytes { get; }

    internal bool IsExclusive => mode.Shared == 0 && !IsPermit;

    private bool IsPermit => mode.Limit != 0;

    /// <summary>An exclusive lock, as from <see cref="LockStore.Lock"/>.</summary>
    public static LockMember Exclusive(string name) => new(name, default);

    /// <summary>A read lock, as from <see cref="LockStore.ReadLock"/>.</summary>
    public static LockMember Read(string name) => new(name, new() { Shared = 1 });

    /// <summary>A permit, as from <see cref="LockStore.Semaphore"/>.</summary>
    public static LockMember Permit(string name, int limit, bool slotsOnly = false)
    {
        ArgumentOutOfRangeException.ThrowIfNegativeOrZero(limit);
        return new(name, new() { Limit = (uint)limit, SlotsOnly = slotsOnly ? 1u : 0u });
    }

    /// <summary>Returns the names without separators. An extra byte gives an empty name an address.</summary>
    internal static byte[] JoinNames(LockMember[] members) => [.. members.SelectMany(member => member.Bytes), 0];

    /// <summary>Takes the address of the pinned result of <see cref="JoinNames"/>.</summary>
    internal static NativeMember[] ToNative(LockMember[] members, nint names)
    {
        var native = new NativeMember[members.Length];
        for (var index = 0; index < members.Length; index++)
        {
            var length = members[index].Bytes.Length;
            native[index] = members[index].mode with { Name = names, NameLength = (nuint)length };
            names += length;
        }
        return native;
    }

    internal bool IsSameAs(LockMember other) => Name == other.Name && mode.Equals(other.mode);

    /// <summary>Whether this cannot be acquired while the other is held, even if nobody else holds anything.</summary>
    internal bool WaitsFor(LockMember held)
    {
        if (Name != held.Name)
            return false;
        if (IsPermit && held.IsPermit)
            return mode.Limit == 1;
        if (mode.SlotsOnly != 0 || held.mode.SlotsOnly != 0)
            return false;
        return IsExclusive || held.IsExclusive;
    }
}
