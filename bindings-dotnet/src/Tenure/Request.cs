using Tenure.Interop;

namespace Tenure;

/// <summary>What an acquire or a campaign asks for.</summary>
internal sealed record Request(Connection Connection, LockMember[] Members, Schedule? Schedule = null, bool IsCampaign = false)
{
    /// <summary>Whether any member is exclusive. The members of a multi-lock can only be released together.</summary>
    public bool IsExclusive => Members.Any(member => member.IsExclusive);

    public IEnumerable<LockKey> Keys => Members.Select(member => new LockKey(Connection.Url, member.Name));

    /// <summary>Whether this cannot be granted while the other is held, even if nobody else holds anything.</summary>
    public bool WaitsFor(Request held) =>
        Connection.HasUrlOf(held.Connection) && Members.Any(member => held.Members.Any(member.WaitsFor));

    /// <summary>Whether both have the same members, in any order.</summary>
    public bool HasMembersOf(Request other) =>
        Members.Length == other.Members.Length && other.Members.All(member => Members.Any(member.IsSameAs));
}

/// <summary>A lock's name in one store. The URL may contain a secret.</summary>
internal readonly record struct LockKey(string Url, string Name)
{
    public override string ToString() => Name;
}
