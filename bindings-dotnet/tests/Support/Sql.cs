using System.Data.Common;
using System.Globalization;

namespace Tenure.Tests;

/// <summary>Statements on the table of a <see cref="Bank"/>. Each method returns the first cell as text.</summary>
internal static class Sql
{
    public const string ReadBalance = "SELECT balance FROM accounts WHERE id = 1";
    public const string Duplicate = "INSERT INTO accounts VALUES (1, 0)";

    public static Task<string> QueryAsync(this DbTransaction transaction, string text) =>
        QueryAsync(transaction.Connection!, text, transaction);

    public static async Task<string> QueryAsync(this DbConnection connection, string text, DbTransaction? transaction = null)
    {
        using var command = connection.CreateCommand();
        command.Transaction = transaction;
        command.CommandText = text;
        return $"{await command.ExecuteScalarAsync()}";
    }

    public static async Task<string> QueryAsync(this DbDataSource source, string text)
    {
        await using var connection = await source.OpenConnectionAsync();
        return await connection.QueryAsync(text);
    }

    /// <summary>Adds 1 with a read and a write, so that it loses an update if two holders overlap.</summary>
    public static async Task Deposit(DbTransaction transaction, CancellationToken _ = default)
    {
        var balance = int.Parse(await transaction.QueryAsync(ReadBalance), CultureInfo.InvariantCulture);
        await transaction.QueryAsync($"UPDATE accounts SET balance = {balance + 1} WHERE id = 1");
    }

    public static Task DepositUnderLock(DbTransaction transaction, Lease _, CancellationToken token) => Deposit(transaction, token);

    public static Task MustNotRun(DbTransaction transaction, CancellationToken token) => throw new AssertionException("the block ran");

    public static Task MustNotRunUnderLock(DbTransaction transaction, Lease _, CancellationToken token) => MustNotRun(transaction, token);
}
