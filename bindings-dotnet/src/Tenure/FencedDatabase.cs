using System.Data.Common;
using Tenure.Fenced;

namespace Tenure;

/// <summary>The database of a fenced transaction. A <see cref="DbDataSource"/> or a <see cref="DbConnection"/> converts to it.</summary>
/// <remarks>
/// The conversion tells the kind of database from the name of the provider's type, such as <c>NpgsqlConnection</c>,
/// <c>MySqlConnection</c> or <c>SqliteConnection</c>. For another type, such as a profiler's wrapper, it throws
/// <see cref="ArgumentException"/>: use a constructor instead.
/// </remarks>
public sealed class FencedDatabase
{
    private readonly DbDataSource? source;
    private readonly DbConnection? connection;
    private readonly DatabaseKind kind;

    /// <summary>Each transaction takes a connection from the source, and gives it back.</summary>
    public FencedDatabase(DbDataSource source, DatabaseKind kind)
    {
        ArgumentNullException.ThrowIfNull(source);
        this.source = source;
        this.kind = Providers.Checked(kind);
    }

    /// <summary>The connection must have no transaction. If it is closed, it is opened for each transaction and closed again.</summary>
    public FencedDatabase(DbConnection connection, DatabaseKind kind)
    {
        ArgumentNullException.ThrowIfNull(connection);
        this.connection = connection;
        this.kind = Providers.Checked(kind);
    }

    /// <inheritdoc cref="FencedDatabase(DbDataSource, DatabaseKind)"/>
    public static implicit operator FencedDatabase(DbDataSource source) => new(source, Providers.KindOf(source));

    /// <inheritdoc cref="FencedDatabase(DbConnection, DatabaseKind)"/>
    public static implicit operator FencedDatabase(DbConnection connection) => new(connection, Providers.KindOf(connection));

    internal static IClient<DbTransaction> Client(FencedDatabase database)
    {
        ArgumentNullException.ThrowIfNull(database);
        return new AdoClient(database.kind, database.source, database.connection);
    }
}
