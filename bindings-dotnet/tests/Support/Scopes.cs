using System.Transactions;

namespace Tenure.Tests;

/// <summary>Transaction scopes that do not time out during a test.</summary>
internal static class Scopes
{
    public static TransactionScope Flowing(TransactionScopeOption option = TransactionScopeOption.Required) =>
        new(option, TransactionManager.MaximumTimeout, TransactionScopeAsyncFlowOption.Enabled);

    public static TransactionScope OnThisThread() => new(TransactionScopeOption.Required, TransactionManager.MaximumTimeout);

    /// <summary>Runs code that blocks, or that binds a scope to its thread, on a new thread without a transaction.</summary>
    public static Task OnOwnThread(Action action)
    {
        using (ExecutionContext.SuppressFlow())
            return Task.Factory.StartNew(action, CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default);
    }

    /// <summary>Tries a lock once, as a client without a transaction.</summary>
    public static bool IsTaken(this Sandbox box, string name)
    {
        var isTaken = false;
        OnOwnThread(() =>
        {
            using var lease = box.Store.Lock(name, LongTtl).TryAcquire();
            isTaken = lease is null;
        }).GetAwaiter().GetResult();
        return isTaken;
    }
}
