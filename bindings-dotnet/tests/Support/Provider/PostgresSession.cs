using System.Data;
using System.Data.Common;
using System.Runtime.InteropServices;

namespace Tenure.Tests.Provider;

/// <summary>Hides <see cref="DbException.SqlState"/>, as Npgsql's build for .NET Standard does.</summary>
internal sealed class PostgresError(string message, string? state) : DbException(message)
{
    public new string? SqlState => state;
}

/// <summary>A connection of libpq.</summary>
internal sealed partial class PostgresSession(string url) : ISession
{
    private const string Library = "libpq.so.5";
    private const int ConnectionOk = 0, CommandOk = 1, TuplesOk = 2, Idle = 0, SqlStateField = 'C';

    private readonly nint connection = PQconnectdb(url);

    public bool IsAlive => PQstatus(connection) == ConnectionOk;

    public DataTable Execute(string text, string[] values)
    {
        var result = PQexecParams(connection, text.Replace("@p", "$", StringComparison.Ordinal), values.Length, 0, values, 0, 0, 0);
        try
        {
            if (PQresultStatus(result) is not (CommandOk or TuplesOk))
                throw new PostgresError(Text(PQerrorMessage(connection))!, Text(PQresultErrorField(result, SqlStateField)));

            var table = new DataTable();
            var columns = Enumerable.Range(0, PQnfields(result)).ToList();
            columns.ForEach(_ => table.Columns.Add());
            for (var row = 0; row < PQntuples(result); row++)
                table.Rows.Add([.. columns.Select(column => Cell(result, row, column))]);
            return table;
        }
        finally
        {
            PQclear(result);
        }
    }

    public void Begin(IsolationLevel level)
    {
        Equal(IsolationLevel.Unspecified, level);
        if (IsAlive && PQtransactionStatus(connection) != Idle)
            throw new InvalidOperationException("A transaction is already in progress; nested/concurrent transactions aren't supported.");
        Execute("BEGIN", []);
    }

    public void Cancel()
    {
        var request = PQgetCancel(connection);
        var error = new byte[256];
        _ = PQcancel(request, error, error.Length);
        PQfreeCancel(request);
    }

    public void Dispose() => PQfinish(connection);

    private static string? Cell(nint result, int row, int column) =>
        PQgetisnull(result, row, column) == 0 ? Text(PQgetvalue(result, row, column)) : null;

    private static string? Text(nint text) => Marshal.PtrToStringUTF8(text);

    [LibraryImport(Library, StringMarshalling = StringMarshalling.Utf8)]
    private static partial nint PQconnectdb(string url);

    [LibraryImport(Library)]
    private static partial int PQstatus(nint connection);

    [LibraryImport(Library)]
    private static partial int PQtransactionStatus(nint connection);

    [LibraryImport(Library)]
    private static partial nint PQerrorMessage(nint connection);

    [LibraryImport(Library)]
    private static partial void PQfinish(nint connection);

    [LibraryImport(Library, StringMarshalling = StringMarshalling.Utf8)]
    private static partial nint PQexecParams(
        nint connection, string text, int count, nint types, string[] values, nint lengths, nint formats, int resultFormat);

    [LibraryImport(Library)]
    private static partial int PQresultStatus(nint result);

    [LibraryImport(Library)]
    private static partial nint PQresultErrorField(nint result, int field);

    [LibraryImport(Library)]
    private static partial int PQnfields(nint result);

    [LibraryImport(Library)]
    private static partial int PQntuples(nint result);

    [LibraryImport(Library)]
    private static partial int PQgetisnull(nint result, int row, int column);

    [LibraryImport(Library)]
    private static partial nint PQgetvalue(nint result, int row, int column);

    [LibraryImport(Library)]
    private static partial void PQclear(nint result);

    [LibraryImport(Library)]
    private static partial nint PQgetCancel(nint connection);

    [LibraryImport(Library)]
    private static partial int PQcancel(nint request, [Out] byte[] error, int errorLength);

    [LibraryImport(Library)]
    private static partial void PQfreeCancel(nint request);
}
