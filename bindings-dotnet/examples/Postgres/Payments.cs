using System.Data.Common;
using Tenure;

namespace Shop;

/// <summary>A PostgreSQL write that a stale holder cannot commit.</summary>
/// <remarks>
/// The database needs <c>LockStore.InitializeAsync</c> once; the lock can be in any store. With Npgsql, pass
/// <c>NpgsqlDataSource.Create(connectionString)</c>.
/// </remarks>
public static class Payments
{
    /// <summary>Marks an order as paid, under the lock "payments".</summary>
    /// <exception cref="StaleTokenException">A later holder has written, so nothing was changed.</exception>
    public static Task PayAsync(LockStore store, DbDataSource database, long order, CancellationToken cancellationToken) =>
        store.Lock("payments").RunAsync(
            async (lease, stopping) =>
            {
                await using var connection = await database.OpenConnectionAsync(stopping);
                await using var transaction = await connection.BeginTransactionAsync(stopping);
                try
                {
                    // This locks the fence's row until the commit, so no later holder gets in between.
                    await ExecuteAsync(transaction, "SELECT tenure_admit($1, $2)", ["payments", lease.Token], stopping);
                }
                catch (DbException error) when (error.SqlState == "TN001")
                {
                    throw new StaleTokenException(error.Message, error.SqlState);
                }
                await ExecuteAsync(transaction, "UPDATE orders SET paid = due WHERE id = $1", [order], stopping);
                await transaction.CommitAsync(stopping);
            },
            TimeSpan.FromSeconds(30),
            cancellationToken);

    private static async Task ExecuteAsync(DbTransaction transaction, string sql, object[] values, CancellationToken stopping)
    {
        await using var command = transaction.Connection!.CreateCommand();
        command.Transaction = transaction;
        command.CommandText = sql;
        foreach (var value in values)
        {
            var parameter = command.CreateParameter();
            parameter.Value = value;
            command.Parameters.Add(parameter);
        }
        await command.ExecuteNonQueryAsync(stopping);
    }
}
