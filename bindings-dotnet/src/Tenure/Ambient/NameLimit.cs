namespace Tenure.Ambient;

/// <summary>Limits the names that one transaction keeps on session stores, where each takes a file or the server's memory.</summary>
/// <remarks>A name counts from its request on, so that requests that run side by side cannot pass the limit together.</remarks>
internal sealed class NameLimit
{
    private const int MaxNames = 256;

    /// <summary>How many requests and grants have each name. It is also the lock.</summary>
    private readonly Dictionary<LockKey, int> claims = [];

    /// <summary>Adds the request's names, or throws if there is no room for them. Returns whether they count.</summary>
    public bool Reserve(Request request)
    {
        if (!Counts(request))
            return false;
        lock (claims)
        {
            var added = request.Keys.Count(key => !claims.ContainsKey(key));
            if (added > 0 && claims.Count + added > MaxNames)
            {
                throw new StoreOverloadedException(
                    $"A transaction keeps its exclusive locks until it ends, and at most {MaxNames} names on stores with session " +
                    "locks. Use shorter transactions, one lock for many items, or a store with a TTL.");
            }
            Add(request);
        }
        return true;
    }

    /// <summary>Adds the names of a grant, which is held already and so cannot be refused.</summary>
    public void Add(Request request)
    {
        if (!Counts(request))
            return;
        lock (claims)
        {
            foreach (var key in request.Keys)
                claims[key] = claims.GetValueOrDefault(key) + 1;
        }
    }

    /// <summary>Undoes the reservation of a request that has failed.</summary>
    public void Remove(Request request)
    {
        lock (claims)
        {
            foreach (var key in request.Keys)
            {
                claims[key]--;
                if (claims[key] == 0)
                    claims.Remove(key);
            }
        }
    }

    private static bool Counts(Request request) =>
        request is { IsExclusive: true, Connection: { IsOpen: true, Guarantees.Tenancy: Tenancy.Session } };
}
