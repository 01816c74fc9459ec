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

    internal NativeMember ToNative(nint name) => mode with { Name = name, NameLength = (nuint)Bytes.Length };
}
