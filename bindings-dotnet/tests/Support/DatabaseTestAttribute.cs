namespace Tenure.Tests;

/// <summary>Marks a test, which runs once for each of the databases, or for all if none is given.</summary>
[AttributeUsage(AttributeTargets.Method)]
internal sealed class DatabaseTestAttribute(params DatabaseKind[] kinds) : Attribute
{
    /// <summary>Only PostgreSQL runs by default. The long suite sets TENURE_TEST_ALL_DRIVERS.</summary>
    private static readonly DatabaseKind[] Selected =
        Environment.GetEnvironmentVariable("TENURE_TEST_ALL_DRIVERS") is null ? [DatabaseKind.Postgres] : Enum.GetValues<DatabaseKind>();

    public IEnumerable<DatabaseKind> Kinds => kinds.Length > 0 ? kinds.Intersect(Selected) : Selected;
}
