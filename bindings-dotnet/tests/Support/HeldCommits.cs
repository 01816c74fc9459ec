using System.Data.Common;

namespace Tenure.Tests;

/// <summary>Makes PostgreSQL wait inside the commit of each deposit, until this is disposed of.</summary>
internal sealed class HeldCommits(Bank bank, DbConnection holder) : IAsyncDisposable
{
    private const string Waiter = "FROM pg_stat_activity WHERE datname = current_database() AND wait_event = 'advisory'";

    public static async Task<HeldCommits> StartAsync(Bank bank)
    {
        await RunAtCommitAsync(bank, "PERFORM pg_advisory_xact_lock(1)");
        var holder = await bank.Other.OpenConnectionAsync();
        await holder.QueryAsync("SELECT pg_advisory_lock(1)");
        return new(bank, holder);
    }

    public static async Task RunAtCommitAsync(Bank bank, string statement)
    {
        await bank.Other.QueryAsync(
            $"CREATE OR REPLACE FUNCTION at_commit() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN {statement}; RETURN NULL; END $$");
        await bank.Other.QueryAsync(
            "CREATE CONSTRAINT TRIGGER at_commit AFTER UPDATE ON accounts INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION at_commit()");
    }

    public Task HasWaiter() => Eventually(async () => await bank.Other.QueryAsync($"SELECT count(*) {Waiter}") == "1");

    public Task EndWaiter() => bank.Other.QueryAsync($"SELECT pg_terminate_backend(pid) {Waiter}");

    public async ValueTask DisposeAsync()
    {
        await holder.QueryAsync("SELECT pg_advisory_unlock(1)");
        await holder.DisposeAsync();
    }
}
