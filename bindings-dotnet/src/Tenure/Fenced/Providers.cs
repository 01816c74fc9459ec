using System.Data.Common;
using System.Globalization;
using System.Runtime.CompilerServices;

namespace Tenure.Fenced;

/// <summary>Recognises ADO.NET's providers and their errors, without a reference to any of them.</summary>
internal static class Providers
{
    private const string MySqlReadOnly = "1290";

    /// <summary>Such as a refused login, setting or database, a standby, or a server that takes no connections.</summary>
    private static readonly string[] PostgresClassesBeforeWork = ["0A", "22", "25", "28", "3D", "3F", "42", "54", "55", "57", "F0"];

    private static readonly (string Part, DatabaseKind Kind)[] TypeNames =
    [
        ("PgSql", DatabaseKind.Postgres),
        ("Postgres", DatabaseKind.Postgres),
        ("MySql", DatabaseKind.MySql),
        ("MariaDb", DatabaseKind.MySql),
        ("Sqlite", DatabaseKind.Sqlite),
    ];

    private static readonly ConditionalWeakTable<DbDataSource, Type> ConnectionTypes = [];

    public static DatabaseKind Checked(DatabaseKind kind) =>
        Enum.IsDefined(kind) ? kind : throw new ArgumentOutOfRangeException(nameof(kind), kind, "The kind of database is not defined.");

    public static DatabaseKind KindOf(DbDataSource source)
    {
        ArgumentNullException.ThrowIfNull(source);
        return KindOf(source.GetType()) ?? RequireKindOf(ConnectionTypes.GetValue(source, ConnectionTypeOf));
    }

    public static DatabaseKind KindOf(DbConnection connection)
    {
        ArgumentNullException.ThrowIfNull(connection);
        return RequireKindOf(connection.GetType());
    }

    public static DatabaseKind? KindOf(Type? type)
    {
        for (; type is not null; type = type.BaseType)
        {
            foreach (var (part, kind) in TypeNames)
            {
                if (type.Name.Contains(part, StringComparison.OrdinalIgnoreCase))
                    return kind;
            }
        }
        return null;
    }

    /// <summary>Returns null if the provider tells that the transaction has ended.</summary>
    public static DbConnection? ConnectionOf(DbTransaction? transaction)
    {
        try
        {
            return transaction?.Connection;
        }
        catch (InvalidOperationException)
        {
            // Npgsql throws for a transaction that was disposed of.
            return null;
        }
    }

    /// <summary>Returns PostgreSQL's SQLSTATE, MySQL's error number or SQLite's message, or null if the server sent none.</summary>
    public static string? CodeOf(Exception? error, DatabaseKind kind)
    {
        // A mapper such as EF Core wraps the provider's exception.
        for (; error is not null; error = error.InnerException)
        {
            var code = kind switch
            {
                DatabaseKind.Postgres => SqlStateOf(error),
                DatabaseKind.MySql => Property(error, "Number"),
                _ => error is DbException || KindOf(error.GetType()) == kind ? error.Message : null,
            };
            if (code is not null)
                return code;
        }
        return null;
    }

    /// <summary>Whether a transaction did not begin because one is open. Each provider has its own words for that.</summary>
    public static bool SaysAlreadyOpen(Exception error, DatabaseKind kind)
    {
        const string MySqlInTransaction = "1568", SqliteInTransaction = "within a transaction";

        return CodeOf(error, kind) is { } code
            ? code == MySqlInTransaction || code.Contains(SqliteInTransaction, StringComparison.Ordinal)
            : error is InvalidOperationException && Mentions(error, "transaction");
    }

    /// <summary>Whether a server can give this code when a client connects or begins a transaction.</summary>
    public static bool CanPrecedeWork(string code, DatabaseKind kind) => kind switch
    {
        DatabaseKind.Postgres => PostgresClassesBeforeWork.Any(prefix => code.StartsWith(prefix, StringComparison.Ordinal)),
        DatabaseKind.MySql => code == MySqlReadOnly,
        _ => false,
    };

    /// <summary>Whether the provider did not send a statement, as in "This SqliteTransaction has completed".</summary>
    public static bool SaysEnded(Exception error) =>
        error is InvalidOperationException && Mentions(error, "transaction") && (Mentions(error, "completed") || Mentions(error, "active"));

    private static bool Mentions(Exception error, string word) => error.Message.Contains(word, StringComparison.OrdinalIgnoreCase);

    /// <summary>
    /// Trimming can remove a property that only reflection reads. That is still needed for a provider that is built for .NET
    /// Standard, which hides <see cref="DbException.SqlState"/>.
    /// </summary>
    private static string? SqlStateOf(Exception error) =>
        error is DbException { SqlState: { Length: > 0 } state } ? state : Property(error, "SqlState");

    /// <summary>A name occurs twice if one property hides another.</summary>
    private static string? Property(Exception error, string name) => error.GetType().GetProperties()
        .Where(property => property.Name == name)
        .Select(property => Convert.ToString(property.GetValue(error), CultureInfo.InvariantCulture))
        .FirstOrDefault(value => !string.IsNullOrEmpty(value));

    private static Type ConnectionTypeOf(DbDataSource source)
    {
        using var unopened = source.CreateConnection();
        return unopened.GetType();
    }

    private static DatabaseKind RequireKindOf(Type connection) => KindOf(connection) ?? throw new ArgumentException(
        $"The kind of database behind {connection.Name} is not known. If it is PostgreSQL, MySQL or SQLite, say which, as in " +
        "new FencedDatabase(database, DatabaseKind.Postgres). Fenced transactions work on no other database.");
}
