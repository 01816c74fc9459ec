using System.Data;
using System.Data.Common;

namespace Tenure.Fenced;

/// <summary>Runs transactions on the connections of a data source, or else on the application's own connection.</summary>
internal sealed class AdoClient(DatabaseKind kind, DbDataSource? source, DbConnection? own) : IClient<DbTransaction>
{
    /// <summary>SQLite's providers retry on a busy file until the command's timeout. This is the shortest, in seconds.</summary>
    private const int SqliteCommandTimeout = 1;

    private DbConnection? connection;
    private DbTransaction? transaction;
    private bool wasOpen;

    public DatabaseKind Kind => kind;

    public ulong Database =>
        source is null ? DatabaseNumbers.Of(own!, own!.ConnectionString) : DatabaseNumbers.Of(source, source.ConnectionString);

    public bool MayRetry => false;

    public bool HasEnded => Providers.ConnectionOf(transaction) is null;

    public async Task BeginAsync(IsolationLevel level, CancellationToken cancellationToken)
    {
        await OpenAsync(cancellationToken).ConfigureAwait(false);
        try
        {
            await RequireNoTransactionAsync().ConfigureAwait(false);
            transaction = BeginDeferred() ?? await connection!.BeginTransactionAsync(level, cancellationToken).ConfigureAwait(false);
        }
        catch
        {
            await GiveBackAsync().ConfigureAwait(false);
            throw;
        }
    }

    public async Task<object?[]?> SendAsync(string text, string[] values, bool needsRow, CancellationToken cancellationToken)
    {
        using var command = CreateCommand(text, values);
        if (!needsRow)
        {
            await command.ExecuteNonQueryAsync(cancellationToken).ConfigureAwait(false);
            return null;
        }

        var reader = await command.ExecuteReaderAsync(cancellationToken).ConfigureAwait(false);
        await using (reader.ConfigureAwait(false))
        {
            // An error can follow the first row.
            object?[]? first = null;
            while (await reader.ReadAsync(cancellationToken).ConfigureAwait(false))
                first ??= [.. Enumerable.Range(0, reader.FieldCount).Select(reader.GetValue)];
            return first;
        }
    }

    public Task RunAsync(Func<DbTransaction, Task> block) => block(transaction!);

    public async Task CommitAsync()
    {
        await transaction!.CommitAsync(CancellationToken.None).ConfigureAwait(false);
        await GiveBackAsync().ConfigureAwait(false);
    }

    public async Task RollBackAsync()
    {
        // A rollback fails if the block, the server or a failed commit has ended the transaction. The call reports that cause.
        if (!HasEnded)
            await EndTransactionAsync().ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);

        // A transaction that cannot be ended, as behind an open reader, would keep the fence locked. Closing SQLite may lose its data.
        if (!await DisposeOfTransactionAsync().ConfigureAwait(false) && kind != DatabaseKind.Sqlite)
            wasOpen = false;
        await GiveBackAsync().ConfigureAwait(false);
    }

    private async Task OpenAsync(CancellationToken cancellationToken)
    {
        wasOpen = own is { State: not ConnectionState.Closed };
        if (own is not null && !wasOpen)
            await own.OpenAsync(cancellationToken).ConfigureAwait(false);
        connection = own ?? await source!.OpenConnectionAsync(cancellationToken).ConfigureAwait(false);
    }

    /// <summary>
    /// Throws where beginning a transaction would not. Some of SQLite's providers only count a nested transaction, whose commit then
    /// does nothing. MySQL commits a transaction that the provider does not know of.
    /// </summary>
    private async Task RequireNoTransactionAsync()
    {
        if (kind == DatabaseKind.Sqlite)
        {
            await ExecuteAsync("BEGIN").ConfigureAwait(false);
            await ExecuteAsync("ROLLBACK").ConfigureAwait(false);
        }
        else if (kind == DatabaseKind.MySql && wasOpen)
        {
            await ExecuteAsync("SET TRANSACTION READ WRITE").ConfigureAwait(false);
        }
    }

    /// <summary>
    /// By default SQLite's providers send BEGIN IMMEDIATE, whose wait for a busy file ignores the call's timeout and its token. A
    /// deferred transaction locks the file with the fence's statement instead. Returns null if the provider has none.
    /// </summary>
    private DbTransaction? BeginDeferred()
    {
        if (kind != DatabaseKind.Sqlite)
            return null;
        var begin = connection!.GetType().GetMethod(nameof(DbConnection.BeginTransaction), [typeof(bool)]);
        return begin?.CreateDelegate<Func<bool, DbTransaction>>(connection)(true);
    }

    private async Task EndTransactionAsync()
    {
        try
        {
            await transaction!.RollbackAsync(CancellationToken.None).ConfigureAwait(false);
        }
        catch (DbException) when (kind == DatabaseKind.Sqlite && !HasEnded)
        {
            // The block has sent COMMIT as a statement. The provider forgets its transaction only after a rollback that succeeds.
            await RollBackAnotherAsync().ConfigureAwait(false);
        }
    }

    private async Task RollBackAnotherAsync()
    {
        await ExecuteAsync("BEGIN").ConfigureAwait(false);
        try
        {
            await transaction!.RollbackAsync(CancellationToken.None).ConfigureAwait(false);
        }
        catch (DbException)
        {
            // System.Data.SQLite has forgotten its transaction already, and so sends nothing.
            using var command = connection!.CreateCommand();
            command.CommandText = "ROLLBACK";
            await command.ExecuteNonQueryAsync().ConfigureAwait(false);
        }
    }

    private async Task GiveBackAsync()
    {
        await DisposeOfTransactionAsync().ConfigureAwait(false);
        if (connection is { } taken && !wasOpen)
            await TryCleanUpAsync(() => own is null ? taken.DisposeAsync().AsTask() : taken.CloseAsync()).ConfigureAwait(false);
        connection = null;
    }

    /// <summary>Returns false if that fails.</summary>
    private async Task<bool> DisposeOfTransactionAsync()
    {
        var ended = transaction;
        transaction = null;
        return ended is null || await TryCleanUpAsync(() => ended.DisposeAsync().AsTask()).ConfigureAwait(false);
    }

    /// <summary>Logs a failure, and returns false then.</summary>
    private static async Task<bool> TryCleanUpAsync(Func<Task> cleanUp)
    {
        try
        {
            await cleanUp().ConfigureAwait(false);
            return true;
        }
        catch (Exception error)
        {
            TenureLog.Warn("could not give back the connection of a fenced transaction", new() { ["error"] = error.Message });
            return false;
        }
    }

    private Task<object?[]?> ExecuteAsync(string text) => SendAsync(text, [], needsRow: false, CancellationToken.None);

    private DbCommand CreateCommand(string text, string[] values)
    {
        var command = connection!.CreateCommand();
        command.CommandText = text;
        if (transaction is not null)
            command.Transaction = transaction;
        if (kind == DatabaseKind.Sqlite)
            command.CommandTimeout = SqliteCommandTimeout;

        for (var index = 0; index < values.Length; index++)
        {
            var parameter = command.CreateParameter();
            parameter.ParameterName = $"@p{index + 1}";
            parameter.Value = values[index];
            command.Parameters.Add(parameter);
        }
        return command;
    }
}
