using System.Data;
using System.Data.Common;
using Tenure.Fenced;

namespace Tenure;

/// <summary>
/// The transaction that takes a <see cref="TransactionLock"/>. A <see cref="DbTransaction"/> converts to it, and so does a
/// <see cref="DbConnection"/>, such as one in a <c>TransactionScope</c>. For EF Core, see
/// <see cref="TransactionFunctions{TTransaction}.Join"/>.
/// </summary>
/// <remarks>
/// The conversion tells the kind of database from the name of the connection's type, such as <c>NpgsqlConnection</c>. For another type
/// in front of PostgreSQL, such as a profiler's wrapper, use a constructor.
/// </remarks>
public sealed class OpenTransaction
{
    private const int NoCommandTimeout = 0;

    /// <summary>Names the database of a transaction.</summary>
    public OpenTransaction(DbTransaction transaction, DatabaseKind kind)
        : this(Providers.ConnectionOf(NotNull(transaction)), transaction, Providers.Checked(kind))
    {
    }

    /// <summary>Names the database of a connection that is in a transaction.</summary>
    public OpenTransaction(DbConnection connection, DatabaseKind kind)
        : this(NotNull(connection), transaction: null, Providers.Checked(kind))
    {
    }

    internal OpenTransaction(DatabaseKind kind, Func<string, CancellationToken, Task<object?>> query, object? mapper)
    {
        OtherDatabase = NameUnlessPostgres(kind);
        Query = query;
        Mapper = mapper;
        HasCommandTimeout = true;
    }

    private OpenTransaction(DbConnection? connection, DbTransaction? transaction, DatabaseKind? kind)
    {
        if (connection is null || connection.State == ConnectionState.Closed)
            return;

        kind ??= Providers.KindOf(connection.GetType());
        OtherDatabase = kind is { } known
            ? NameUnlessPostgres(known)
            : $"{connection.GetType().Name} (if that wraps PostgreSQL, pass new OpenTransaction(transaction, DatabaseKind.Postgres))";
        Query = (text, cancellationToken) => QueryAsync(connection, transaction, text, cancellationToken);
    }

    /// <summary>Runs a statement, and returns its first cell. It is null if the transaction is known to have ended.</summary>
    internal Func<string, CancellationToken, Task<object?>>? Query { get; }

    /// <summary>What messages call the database, or null for PostgreSQL.</summary>
    internal string? OtherDatabase { get; }

    /// <summary>The application's own object for the transaction, which may keep what it has read.</summary>
    internal object? Mapper { get; }

    /// <summary>Whether the client may interrupt a long statement, so that a wait needs slices.</summary>
    internal bool HasCommandTimeout { get; }

    /// <inheritdoc cref="OpenTransaction"/>
    public static implicit operator OpenTransaction(DbTransaction transaction) =>
        new(Providers.ConnectionOf(NotNull(transaction)), transaction, kind: null);

    /// <inheritdoc cref="OpenTransaction"/>
    public static implicit operator OpenTransaction(DbConnection connection) => new(NotNull(connection), transaction: null, kind: null);

    private static string? NameUnlessPostgres(DatabaseKind kind) => kind switch
    {
        DatabaseKind.Postgres => null,
        DatabaseKind.MySql => "MySQL",
        _ => "SQLite",
    };

    private static T NotNull<T>(T transaction)
    {
        ArgumentNullException.ThrowIfNull(transaction);
        return transaction;
    }

    private static async Task<object?> QueryAsync(
        DbConnection connection, DbTransaction? transaction, string text, CancellationToken cancellationToken)
    {
        using var command = connection.CreateCommand();
        command.CommandText = text;
        command.CommandTimeout = NoCommandTimeout;
        if (transaction is not null)
            command.Transaction = transaction;
        return await command.ExecuteScalarAsync(cancellationToken).ConfigureAwait(false);
    }
}
