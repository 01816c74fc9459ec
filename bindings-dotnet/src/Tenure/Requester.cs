using System.Diagnostics;
using Tenure.Ambient;
using Tenure.Interop;

namespace Tenure;

/// <summary>Gets the grant for a request: from the store, or from the caller's transaction if that keeps the lock.</summary>
internal sealed class Requester(Request request, LockOptions? options)
{
    /// <summary>The library's default.</summary>
    private static readonly TimeSpan DefaultTtl = TimeSpan.FromSeconds(30);

    private readonly Acquirer acquirer = new(request.Connection, options);

    public async Task<Acquisition> WaitAsync(Acquirer.Call call, TimeSpan? timeout, bool blocking, CancellationToken cancellationToken)
    {
        var ambient = AmbientTransaction.Find();
        KeptLeases[] enclosing = ambient is null ? [.. KeptLeases.Ending] : [ambient, .. KeptLeases.Ending];
        if (enclosing.Length == 0)
            return FromStore(await acquirer.WaitAsync(call, timeout, blocking, cancellationToken).ConfigureAwait(false));

        // The transaction's row locks and kept leases can deadlock with this wait, and neither server would notice.
        var limitMs = Arguments.Wait(timeout ?? options?.Ttl ?? DefaultTtl);
        var isReserved = ambient?.Limit.Reserve(request) == true;
        Acquisition? acquisition = null;
        try
        {
            var clock = Stopwatch.StartNew();
            while (acquisition is null)
            {
                var leftMs = limitMs == Arguments.Forever ? limitMs : Math.Max(0, limitMs - clock.ElapsedMilliseconds);
                acquisition = await AskAsync(enclosing, call, Results.Duration(leftMs), blocking, cancellationToken).ConfigureAwait(false);
            }
            return acquisition with { Outcome = Explain(acquisition.Outcome, enclosing[0]), Transaction = ambient };
        }
        finally
        {
            if (isReserved && acquisition?.Grant is null)
                ambient!.Limit.Remove(request);
        }
    }

    /// <summary>Returns null if a block of the transaction has ended meanwhile, whose kept lease is in this request's way.</summary>
    private async Task<Acquisition?> AskAsync(
        KeptLeases[] enclosing, Acquirer.Call call, TimeSpan timeout, bool blocking, CancellationToken cancellationToken)
    {
        cancellationToken.ThrowIfCancellationRequested();
        using var interruption = new Interruption(request, enclosing, cancellationToken);
        if (FromTransaction(enclosing) is { } answer)
            return answer;

        try
        {
            var outcome = await acquirer.WaitAsync(call, timeout, blocking, interruption.Token).ConfigureAwait(false);
            return outcome.Status == Status.Cancelled ? null : FromStore(outcome);
        }
        catch (OperationCanceledException) when (interruption.Token.IsCancellationRequested)
        {
            return null;
        }
    }

    /// <summary>Returns null if no kept lease is in the way, or if another block is using it.</summary>
    private Acquisition? FromTransaction(KeptLeases[] enclosing)
    {
        if (enclosing.Select(leases => leases.FindBlocker(request)).FirstOrDefault(found => found is not null) is not { } blocker)
            return null;
        request.Connection.ThrowIfDisposed();
        if (blocker is not Grant kept)
            return new(Reuse.OfTicket, request);
        if (Reuse.Refuse(request, kept) is { } refusal)
            return new(refusal, request);
        if (!kept.TryUse())
            return null;

        // The last block may have finished the job just before it ended.
        if (Reuse.Refuse(request, kept) is not { } late)
            return new(Outcome.Ok, request, kept);
        if (kept.EndUse())
            kept.Release(_ => { });
        return new(late, request);
    }

    private Acquisition FromStore(Outcome outcome) =>
        new(outcome, request, outcome.Status == Status.Ok ? new(outcome.Lease, request) : null) { HasTimeLimit = options?.AtMost is not null };

    /// <summary>Adds the kept leases to the error of a wait, because they may be its cause.</summary>
    private Outcome Explain(Outcome outcome, KeptLeases transaction)
    {
        if (outcome.Status != Status.Busy)
            return outcome;

        var message = outcome.Message;
        if (transaction.FindBlocker(request) is null && KeptLeases.AnyBlocks(request))
            message += "; another transaction of this process keeps the lock until it ends";
        if (transaction.ListNames() is { } names)
            message += $"; this transaction keeps {names} until it ends";
        return outcome with { Message = message };
    }
}

/// <summary>The result of a request.</summary>
/// <param name="Outcome">Success, or the error.</param>
/// <param name="Request">What was asked for. A reused grant has the earlier request.</param>
/// <param name="Grant">After a success, the grant, which is in use.</param>
/// <param name="Transaction">The transaction in which the request was made.</param>
internal sealed record Acquisition(Outcome Outcome, Request Request, Grant? Grant = null, KeptLeases? Transaction = null)
{
    public bool HasTimeLimit { get; init; }

    public bool IsBusy => Outcome.Status == Status.Busy;

    public Acquisition OrThrow(CancellationToken cancellationToken)
    {
        Outcome.OrThrow(cancellationToken);
        return this;
    }
}
