using System.Transactions;

namespace Tenure.Ambient;

/// <summary>Finds the transaction of the caller's <see cref="TransactionScope"/>.</summary>
internal static class AmbientTransaction
{
    /// <summary>Returns null outside a transaction. Call it before the first await, because a scope can be bound to its thread.</summary>
    public static KeptLeases? Find()
    {
        Transaction? current;
        try
        {
            current = Transaction.Current;
        }
        catch (InvalidOperationException)
        {
            return FindAfterCompleteAsync().GetAwaiter().GetResult();
        }
        return current is null ? null : KeptLeases.Of(current);
    }

    /// <summary>
    /// A scope hides its transaction between <c>Complete</c> and <c>Dispose</c>, but a nested scope still joins it. This never
    /// waits. It is async so that a scope that fails to begin leaves nothing in the caller's execution context.
    /// </summary>
    private static async Task<KeptLeases> FindAfterCompleteAsync()
    {
        await Task.CompletedTask.ConfigureAwait(false);
        try
        {
            using var nested = new TransactionScope(TransactionScopeAsyncFlowOption.Enabled);
            var leases = KeptLeases.Of(Transaction.Current!);
            nested.Complete();
            return leases;
        }
        catch (TransactionException)
        {
            return KeptLeases.RolledBack;
        }
    }
}
