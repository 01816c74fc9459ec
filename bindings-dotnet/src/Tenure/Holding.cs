using Tenure.Interop;

namespace Tenure;

/// <summary>What a lease holds of one lock.</summary>
public sealed class Holding
{
    internal Holding(string name, in NativeHolding native)
    {
        Name = name;
        Token = native.Token == 0 ? null : native.Token;
        ReadToken = native.ReadToken == 0 ? null : native.ReadToken;
        Slot = native.Slot < 0 ? null : (int)native.Slot;
    }

    /// <summary>The lock's name.</summary>
    public string Name { get; }

    /// <summary>The fencing token for writes, or null for a read lock. A permit's token is that of its slot.</summary>
    public long? Token { get; }

    /// <summary>The token for reads, or null for an exclusive lock or a slots-only permit. Never use it for a write.</summary>
    public long? ReadToken { get; }

    /// <summary>A permit's slot, from 0 and below the limit. Otherwise null.</summary>
    public int? Slot { get; }

    /// <summary>The fence at which to check <see cref="Token"/>: the lock's name, or that of a permit's slot.</summary>
    public string FenceName => Slot is { } slot ? LockStore.GetSlotName(Name, slot) : Name;
}
