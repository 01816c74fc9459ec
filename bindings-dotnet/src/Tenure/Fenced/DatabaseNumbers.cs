using System.Data.Common;
using System.Runtime.CompilerServices;

namespace Tenure.Fenced;

/// <summary>Gives two clients the same number only if they use the same database, so that nested calls can be refused.</summary>
internal static class DatabaseNumbers
{
    private const ulong FnvOffsetBasis = 0xcbf29ce484222325, FnvPrime = 0x100000001b3;

    private static readonly ConditionalWeakTable<object, StrongBox<ulong>> OfObjects = [];
    private static ulong last;

    public static ulong Of(object client) => OfObjects.GetValue(client, _ => new(Interlocked.Increment(ref last))).Value;

    /// <summary>Goes by the connection string, unless that may name a private database, as SQLite's ":memory:" does.</summary>
    public static ulong Of(object client, string? connectionString)
    {
        var settings = Settings(connectionString);
        if (settings.Length == 0 || settings.Contains("memory", StringComparison.OrdinalIgnoreCase))
            return Of(client);
        return settings.Aggregate(FnvOffsetBasis, (hash, character) => (hash ^ character) * FnvPrime);
    }

    /// <summary>Leaves the password out, because a connection hides it once it is open.</summary>
    private static string Settings(string? connectionString)
    {
        try
        {
            var settings = new DbConnectionStringBuilder { ConnectionString = connectionString };
            settings.Remove("password");
            settings.Remove("pwd");
            return settings.ConnectionString ?? "";
        }
        catch (ArgumentException)
        {
            // The provider has a syntax of its own.
            return "";
        }
    }
}
