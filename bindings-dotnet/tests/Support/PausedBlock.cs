using System.Data.Common;

namespace Tenure.Tests;

/// <summary>A fenced call whose block has made a deposit, and waits.</summary>
internal sealed class PausedBlock
{
    private readonly TaskCompletionSource paused = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly TaskCompletionSource resumed = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private Task call = Task.CompletedTask;

    public static Task<PausedBlock> StartAsync(Bank bank, Lease lease, FencedOptions? options = null) =>
        StartAsync(block => lease.FencedAsync(bank.Source, block, options));

    public static async Task<PausedBlock> StartAsync(Func<Func<DbTransaction, CancellationToken, Task>, Task> fenced)
    {
        var block = new PausedBlock();
        block.call = fenced(block.RunAsync);
        await await Task.WhenAny(block.paused.Task, block.call);
        return block;
    }

    /// <summary>Lets the block return, and ends as its call does.</summary>
    public Task ResumeAsync()
    {
        resumed.SetResult();
        return call;
    }

    private async Task RunAsync(DbTransaction transaction, CancellationToken token)
    {
        await Sql.Deposit(transaction, token);
        paused.SetResult();
        await resumed.Task;
    }
}
