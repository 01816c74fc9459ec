using System.Data;
using System.Data.Common;
using System.Runtime.InteropServices;
using System.Text.RegularExpressions;

namespace Tenure.Tests.Provider;

/// <summary>Has the error's number in a property of its own, as MySql.Data and MySqlConnector do.</summary>
internal sealed class MariaDbError(string message, int number) : DbException(message)
{
    public int Number => number;
}

/// <summary>A connection of libmariadb.</summary>
internal sealed partial class MariaDbSession : ISession
{
    private const string Library = "libmariadb.so.3";

    // The library's first initialisation is not thread-safe.
    private static readonly object Starting = new();

    private readonly Uri url;
    private readonly nint connection;

    public MariaDbSession(string address)
    {
        url = new(address);
        lock (Starting)
            connection = mysql_init(0);

        var user = url.UserInfo.Split(':');
        if (mysql_real_connect(connection, url.Host, user[0], user.ElementAtOrDefault(1), url.AbsolutePath[1..], url.Port, null, 0) == 0)
            throw LastError();
    }

    public bool IsAlive => mysql_ping(connection) == 0;

    public DataTable Execute(string text, string[] values)
    {
        for (var index = 0; index < values.Length; index++)
        {
            That(values[index].All(char.IsAsciiLetterOrDigit));
            text = text.Replace($"@p{index + 1}", $"'{values[index]}'", StringComparison.Ordinal);
        }
        That(!UserVariable().IsMatch(text), $"<{text}> has no user variable, which the providers take for a parameter");

        if (mysql_query(connection, text) != 0)
            throw LastError();
        return ReadResult();
    }

    /// <summary>Like MySqlConnector, this commits a transaction that the application has begun with a statement.</summary>
    public void Begin(IsolationLevel level)
    {
        var words = level switch
        {
            IsolationLevel.ReadUncommitted => "READ UNCOMMITTED",
            IsolationLevel.ReadCommitted => "READ COMMITTED",
            IsolationLevel.Serializable => "SERIALIZABLE",
            _ => "REPEATABLE READ",
        };
        Execute($"SET SESSION TRANSACTION ISOLATION LEVEL {words}", []);
        Execute("START TRANSACTION", []);
    }

    public void Cancel()
    {
        using var other = new MariaDbSession(url.OriginalString);
        other.Execute($"KILL QUERY {mysql_thread_id(connection)}", []);
    }

    public void Dispose() => mysql_close(connection);

    private DataTable ReadResult()
    {
        var table = new DataTable();
        var result = mysql_store_result(connection);
        if (result == 0)
            return mysql_errno(connection) == 0 ? table : throw LastError();

        var columns = Enumerable.Range(0, mysql_num_fields(result)).ToList();
        columns.ForEach(_ => table.Columns.Add());
        while (mysql_fetch_row(result) is not 0 and var row)
            table.Rows.Add([.. columns.Select(column => Marshal.PtrToStringUTF8(Marshal.ReadIntPtr(row, column * nint.Size)))]);
        mysql_free_result(result);
        return table;
    }

    private MariaDbError LastError() => new(Marshal.PtrToStringUTF8(mysql_error(connection))!, mysql_errno(connection));

    [GeneratedRegex(@"(?<!@)@\w")]
    private static partial Regex UserVariable();

    [LibraryImport(Library)]
    private static partial nint mysql_init(nint memory);

    [LibraryImport(Library, StringMarshalling = StringMarshalling.Utf8)]
    private static partial nint mysql_real_connect(
        nint connection, string host, string user, string? password, string database, int port, string? socket, nuint flags);

    [LibraryImport(Library)]
    private static partial int mysql_ping(nint connection);

    [LibraryImport(Library)]
    private static partial nuint mysql_thread_id(nint connection);

    [LibraryImport(Library)]
    private static partial int mysql_errno(nint connection);

    [LibraryImport(Library)]
    private static partial nint mysql_error(nint connection);

    [LibraryImport(Library)]
    private static partial void mysql_close(nint connection);

    [LibraryImport(Library, StringMarshalling = StringMarshalling.Utf8)]
    private static partial int mysql_query(nint connection, string text);

    [LibraryImport(Library)]
    private static partial nint mysql_store_result(nint connection);

    [LibraryImport(Library)]
    private static partial int mysql_num_fields(nint result);

    [LibraryImport(Library)]
    private static partial nint mysql_fetch_row(nint result);

    [LibraryImport(Library)]
    private static partial void mysql_free_result(nint result);
}
