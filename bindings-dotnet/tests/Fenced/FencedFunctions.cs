using System.Data;
using System.Data.Common;
using static Tenure.DatabaseKind;
using static Tenure.Tests.Sql;

namespace Tenure.Tests;

/// <summary>Fenced transactions of a client that passes two functions.</summary>
internal static class FencedFunctions
{
    private static readonly AsyncLocal<bool> IsInStrategy = new();

    [DatabaseTest]
    private static async Task AllThreeFormsCommitOrRollBack(Bank bank)
    {
        var database = Retrying(bank);
        await bank.Lock.FencedAsync(database, DepositUnderLock);
        var earlier = await bank.Lock.FencedAsync(database, (_, held, _) => Task.FromResult(held.Token));

        await using var lease = await bank.Take();
        await lease.FencedAsync(database, Deposit);
        await Fence.FencedAsync(bank.Name, lease.Token, database, Deposit);
        Equal("3", await lease.FencedAsync(database, (transaction, _) => transaction.QueryAsync(ReadBalance)));
        That(await Fence.FencedAsync(bank.Name, lease.Token, database, (_, _) => Task.FromResult(IsInStrategy.Value)));

        await ThrowsAsync<StaleTokenException>(() => Fence.FencedAsync(bank.Name, earlier, database, MustNotRun));
        await ThrowsAsync<FenceRefusedException>(
            () => lease.FencedAsync(database, (_, token) => lease.FencedAsync(database, MustNotRun, null, token)), "nested");

        var runs = 0;
        await ThrowsAsync<IOException>(() => lease.FencedAsync(database, async (transaction, token) =>
        {
            runs++;
            await Deposit(transaction, token);
            throw new IOException();
        }));
        Equal(1, runs);
        await bank.HasBalance(3);
    }

    [DatabaseTest(Postgres)]
    private static async Task ACommitThatTheStrategyRepeatsIsUnknownAndTheBlockRunsOnce(Bank bank)
    {
        await ThrowsAsync<CommitUnknownException>(() => bank.Lock.FencedAsync(Retrying(bank), (transaction, _, token) =>
        {
            bank.Pool.AfterCommit = () =>
            {
                bank.Pool.AfterCommit = null;
                throw new IOException();
            };
            return Deposit(transaction, token);
        }));
        await bank.HasBalance(1);
        Equal(0, bank.Pool.InUse);
    }

    [DatabaseTest(Postgres)]
    private static async Task SoIsACommitAfterWhichTheStrategyCannotConnect(Bank bank)
    {
        string[] states = ["55000", "28P01", "3D000", "42501"];
        foreach (var state in states)
        {
            await ThrowsAsync<CommitUnknownException>(() => bank.Lock.FencedAsync(Retrying(bank), (transaction, _, token) =>
            {
                // The function ends with the error of its second attempt.
                bank.Pool.AfterCommit = () => throw new Provider.PostgresError("cannot connect", state);
                return Deposit(transaction, token);
            }));
            bank.Pool.AfterCommit = null;
        }
        await bank.HasBalance(states.Length);
    }

    [DatabaseTest(Postgres)]
    private static async Task TheFunctionsTokenNeverCancelsItsCommit(Bank bank)
    {
        using var cancel = new CancellationTokenSource();
        Task call;
        await using (var commits = await HeldCommits.StartAsync(bank))
        {
            call = bank.Lock.FencedAsync(Retrying(bank), DepositUnderLock, cancellationToken: cancel.Token);
            await commits.HasWaiter();
            await cancel.CancelAsync();
        }
        await call;
        await bank.HasBalance(1);
    }

    [DatabaseTest(Postgres)]
    private static async Task AFailedTransactionIsNoSuccess(Bank bank)
    {
        await ThrowsAsync<NotCommittedException>(() => bank.Lock.FencedAsync(
            Retrying(bank), (transaction, _, _) => ThrowsAsync<DbException>(() => transaction.QueryAsync(Duplicate))));

        await HeldCommits.RunAtCommitAsync(bank, "RAISE 'overdrawn'");
        await ThrowsAsync<DbException>(() => bank.Lock.FencedAsync(Retrying(bank), DepositUnderLock), "overdrawn");
    }

    [DatabaseTest(Postgres)]
    private static async Task TheStateOfAnErrorIsReadWithoutReflection(Bank bank)
    {
        await ThrowsAsync<TrimmedError>(() => bank.Lock.FencedAsync(Retrying(bank), (_, _, _) =>
        {
            bank.Pool.AfterCommit = () => throw new TrimmedError();
            return Task.CompletedTask;
        }));
    }

    [DatabaseTest(Postgres)]
    private static async Task AFunctionThatDoesNotAwaitOrCommitIsRefused(Bank bank)
    {
        var idle = new TransactionFunctions<DbTransaction>(bank.Kind, (_, _, _) => Task.CompletedTask, QueryAsync);
        await ThrowsAsync<FenceRefusedException>(() => bank.Lock.FencedAsync(idle, MustNotRunUnderLock), "await the work");

        var forgetful = new TransactionFunctions<DbTransaction>(bank.Kind, RunWithoutCommit, QueryAsync);
        await ThrowsAsync<FenceRefusedException>(
            () => bank.Lock.FencedAsync(forgetful, MustNotRunUnderLock), "check that the client commits");

        async Task RunWithoutCommit(Func<DbTransaction, Task> work, IsolationLevel level, CancellationToken token)
        {
            await using var connection = await bank.Source.OpenConnectionAsync(token);
            await using var transaction = await connection.BeginTransactionAsync(level, token);
            await work(transaction);
        }
    }

    /// <summary>Acts like a retrying execution strategy of EF Core, for which an <see cref="IOException"/> is transient.</summary>
    private static TransactionFunctions<DbTransaction> Retrying(Bank bank)
    {
        return new(bank.Kind, RunAsync, QueryAsync);

        async Task RunAsync(Func<DbTransaction, Task> work, IsolationLevel level, CancellationToken token)
        {
            IsInStrategy.Value = true;
            try
            {
                await using var connection = await bank.Source.OpenConnectionAsync(token);
                await using var transaction = await connection.BeginTransactionAsync(level, token);
                await work(transaction);
                await transaction.CommitAsync(token);
            }
            catch (IOException)
            {
                await RunAsync(work, level, token);
            }
        }
    }

    private static async Task<object?[]?> QueryAsync(
        DbTransaction transaction, string text, IReadOnlyList<string> values, CancellationToken token)
    {
        await using var command = transaction.Connection!.CreateCommand();
        command.Transaction = transaction;
        command.CommandText = text;
        foreach (var value in values)
        {
            var parameter = command.CreateParameter();
            parameter.ParameterName = $"@p{command.Parameters.Count + 1}";
            parameter.Value = value;
            command.Parameters.Add(parameter);
        }

        try
        {
            await using var reader = await command.ExecuteReaderAsync(token);
            return await reader.ReadAsync(token) ? [.. Enumerable.Range(0, reader.FieldCount).Select(reader.GetValue)] : null;
        }
        catch (DbException error)
        {
            throw new InvalidOperationException("A mapper wraps the provider's errors.", error);
        }
    }

    private class UniqueViolation : DbException
    {
        public override string SqlState => "23505";
    }

    /// <summary>Reflection cannot read its state, as after trimming.</summary>
    private sealed class TrimmedError : UniqueViolation
    {
        public new string SqlState => throw new MissingMethodException(GetType().Name, nameof(SqlState));
    }
}
