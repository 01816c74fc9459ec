namespace Tenure.Ambient;

/// <summary>Ends a wait when its own transaction has an idle lease that blocks it, which the store would never free in time.</summary>
internal sealed class Interruption : IDisposable
{
    private readonly Request request;
    private readonly KeptLeases[] transactions;
    private readonly CancellationTokenSource source;

    public Interruption(Request request, KeptLeases[] transactions, CancellationToken callersToken)
    {
        this.request = request;
        this.transactions = transactions;
        source = CancellationTokenSource.CreateLinkedTokenSource(callersToken);
        foreach (var transaction in transactions)
            transaction.Idle += OnIdle;
    }

    /// <summary>Is also cancelled with the caller's token.</summary>
    public CancellationToken Token => source.Token;

    public void Dispose()
    {
        foreach (var transaction in transactions)
            transaction.Idle -= OnIdle;
        source.Dispose();
    }

    private void OnIdle(Request kept)
    {
        if (!request.WaitsFor(kept))
            return;
        try
        {
            source.Cancel();
        }
        catch (ObjectDisposedException)
        {
            // The wait has just ended.
        }
    }
}
