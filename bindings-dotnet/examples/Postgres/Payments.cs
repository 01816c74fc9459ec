using System.Data.Common;
using System.Globalization;
using Tenure;

namespace Shop;

/// <summary>PostgreSQL writes that a stale holder cannot commit.</summary>
/// <remarks>
/// The database needs <c>LockStore.InitializeAsync</c> once; the lock can be in any store. With Npgsql, pass
/// <c>NpgsqlDataSource.Create(connectionString)</c>.
/// </remarks>
public static class Payments
{
    /// <summary>Pays the rest of an order under its lock, and returns that amount.</summary>
    /// <exception cref="CommitUnknownException">The order may be paid. After any other exception it is unchanged.</exception>
    public static Task<long> PayAsync(LockStore store, DbDataSource database, long order, CancellationToken cancellationToken) =>
        store.Lock($"order:{order}").FencedAsync(
            database,
            async (transaction, _, cancellation) =>
            {
                // Read inside the block: the previous holder may have changed the order until now.
                var rest = await QueryAsync(transaction, "SELECT due - paid FROM orders WHERE id = @p1", order, cancellation);
                await QueryAsync(transaction, "UPDATE orders SET paid = due WHERE id = @p1", order, cancellation);
                return Convert.ToInt64(rest, CultureInfo.InvariantCulture);
            },
            acquireTimeout: TimeSpan.FromSeconds(30),
            cancellationToken: cancellationToken);

    /// <summary>Refunds an order in a service that holds no lock. Its caller holds the order's, and has sent the token.</summary>
    /// <returns>False if the order has had a later holder, so that nothing was changed.</returns>
    public static async Task<bool> RefundAsync(DbDataSource database, long order, long token, CancellationToken cancellationToken)
    {
        try
        {
            await Fence.FencedAsync(
                $"order:{order}",
                token,
                database,
                (transaction, cancellation) => QueryAsync(transaction, "UPDATE orders SET paid = 0 WHERE id = @p1", order, cancellation),
                cancellationToken: cancellationToken);
            return true;
        }
        catch (StaleTokenException)
        {
            return false;
        }
    }

    /// <summary>Like <see cref="PayAsync"/>, with a lock that ends with the transaction. That needs no store and no tables.</summary>
    public static async Task<long> PayWithoutStoreAsync(DbDataSource database, long order, CancellationToken cancellationToken)
    {
        await using var connection = await database.OpenConnectionAsync(cancellationToken);
        await using var transaction = await connection.BeginTransactionAsync(cancellationToken);
        await new TransactionLock($"order:{order}").AcquireAsync(transaction, TimeSpan.FromMinutes(1), cancellationToken);

        var rest = await QueryAsync(transaction, "SELECT due - paid FROM orders WHERE id = @p1", order, cancellationToken);
        await QueryAsync(transaction, "UPDATE orders SET paid = due WHERE id = @p1", order, cancellationToken);
        await transaction.CommitAsync(cancellationToken);
        return Convert.ToInt64(rest, CultureInfo.InvariantCulture);
    }

    private static async Task<object?> QueryAsync(DbTransaction transaction, string sql, long order, CancellationToken cancellationToken)
    {
        await using var command = transaction.Connection!.CreateCommand();
        command.Transaction = transaction;
        command.CommandText = sql;

        var parameter = command.CreateParameter();
        parameter.ParameterName = "@p1";
        parameter.Value = order;
        command.Parameters.Add(parameter);
        return await command.ExecuteScalarAsync(cancellationToken);
    }
}
