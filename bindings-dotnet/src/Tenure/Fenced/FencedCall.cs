using System.Globalization;
using System.Runtime.ExceptionServices;
using System.Text;
using Tenure.Interop;

namespace Tenure.Fenced;

/// <summary>Carries out the stepper's actions for one call of <c>FencedAsync</c>. The block is the application's code.</summary>
/// <param name="origin">Where the tokens come from.</param>
/// <param name="client">The database.</param>
/// <param name="block">Its lease is null for a received token.</param>
/// <param name="callersToken">Cancels the waits and the block.</param>
internal sealed class FencedCall<TTransaction>(
    Origin origin, IClient<TTransaction> client, Func<TTransaction, Lease?, CancellationToken, Task> block, CancellationToken callersToken)
{
    /// <summary>A timer can fire one tick early, and the stepper must see that the block's time has passed.</summary>
    private static readonly TimeSpan TimerTick = TimeSpan.FromMilliseconds(20);

    private static readonly TimeSpan LongestTimer = TimeSpan.FromDays(49);

    private Lease? lease = origin.Lease;
    private QueuePlace? place;
    private bool isInTally;

    /// <summary>The error of the acquire or the block, or else the client's first error since the transaction began.</summary>
    private Exception? failure;

    public async Task RunAsync(FencedOptions? options)
    {
        // This comes before the first await, because a scope can be bound to its thread.
        if (System.Transactions.Transaction.Current is not null)
        {
            throw new FenceRefusedException(
                "A fenced transaction must commit by itself, so it cannot run in a TransactionScope: call it outside the scope, or " +
                "in one with TransactionScopeOption.Suppress.");
        }

        try
        {
            Report(await RunToOutcomeAsync(options).ConfigureAwait(false));
        }
        catch (TenureException error) when (lease is not null)
        {
            lease.Tally.Update(error);
            throw;
        }
        finally
        {
            if (origin.Form == FencedForm.OnLock && lease is not null)
                await ReleaseAsync(lease).ConfigureAwait(false);
        }
    }

    private async Task<Step> RunToOutcomeAsync(FencedOptions? options)
    {
        Step? step = null;
        try
        {
            using var stepper = new Stepper(origin, client.Kind, client.Database, options);
            step = Next(stepper, Answer.Done);
            while (!step.IsOutcome)
                step = Next(stepper, await AnswerAsync(stepper, step).ConfigureAwait(false));
            return step;
        }
        finally
        {
            // Nothing is open unless the stepper itself has failed.
            await client.RollBackAsync().ConfigureAwait(false);
            if (isInTally)
                lease!.Tally.Close(hasCommitted: step?.Kind == ActionKind.Committed, isUnknown: step?.Kind == ActionKind.CommitUnknown);
            place?.Dispose();
        }
    }

    private Step Next(Stepper stepper, Answer answer)
    {
        try
        {
            return stepper.Next(answer, callersToken);
        }
        catch (LeaseLostException error)
        {
            lease?.Tally.Add(error);
            throw;
        }
        catch (OperationCanceledException) when (!callersToken.IsCancellationRequested)
        {
            // The release has begun, but has not reached the library.
            lease?.ThrowIfLost();
            throw;
        }
    }

    private async Task<Answer> AnswerAsync(Stepper stepper, Step step)
    {
        using var interruption = step.IsCancellable
            ? CancellationTokenSource.CreateLinkedTokenSource(callersToken, lease?.LostToken ?? default)
            : null;
        var token = interruption?.Token ?? default;

        // An acquire reports a cancellation as its own error.
        if (token.IsCancellationRequested && step.Kind != ActionKind.Acquire)
            return new(AnswerKind.Cancelled);

        try
        {
            return await CarryOutAsync(stepper, step, token).ConfigureAwait(false);
        }
        catch (Exception error) when (step.Kind is ActionKind.Acquire or ActionKind.RunBlock)
        {
            failure = error;
            return new(AnswerKind.Failed);
        }
        catch (Exception) when (token.IsCancellationRequested)
        {
            // Some providers report a cancellation with the server's error.
            return new(AnswerKind.Cancelled);
        }
        catch (Exception error)
        {
            failure ??= error;
            return AnswerTo(error, step.Kind);
        }
    }

    private async Task<Answer> CarryOutAsync(Stepper stepper, Step step, CancellationToken token)
    {
        switch (step.Kind)
        {
            case ActionKind.Acquire:
                lease = await origin.Acquire!(callersToken).ConfigureAwait(false);
                return Answer.Done with { Lease = lease.Id };
            case ActionKind.Wait:
                place ??= new(step.Queue);
                return await place.WaitAsync(step.Duration, token).ConfigureAwait(false) ? Answer.Done : new(AnswerKind.Failed);
            case ActionKind.Pause:
                await Task.Delay(step.Duration, token).ConfigureAwait(false);
                return Answer.Done;
            case ActionKind.Begin:
                // SQLite's providers block, also while they wait for a busy file.
                if (client.Kind == DatabaseKind.Sqlite)
                    await Task.CompletedTask.ConfigureAwait(ConfigureAwaitOptions.ForceYielding);
                failure = null;
                await client.BeginAsync(step.Isolation, token).ConfigureAwait(false);
                return Answer.Done;
            case ActionKind.Query or ActionKind.Execute or ActionKind.Commit when client.HasEnded:
                return new(AnswerKind.Ended);
            case ActionKind.Query or ActionKind.Execute:
                var row = await client.SendAsync(step.Text, step.Values, step.Kind == ActionKind.Query, token).ConfigureAwait(false);
                return new(AnswerKind.Done, Array.ConvertAll(row ?? [], AsText));
            case ActionKind.RunBlock:
                return await RunBlockAsync(stepper, step.Duration).ConfigureAwait(false);
            case ActionKind.Commit:
                await client.CommitAsync().ConfigureAwait(false);
                return Answer.Done;
            case ActionKind.RollBack:
                await client.RollBackAsync().ConfigureAwait(false);
                return Answer.Done;
            default:
                throw new TenureException($"The native library asked for the unknown action {step.Kind}: upgrade this package.");
        }
    }

    private async Task<Answer> RunBlockAsync(Stepper stepper, TimeSpan limit)
    {
        // The check follows the entry in the tally, so an error of the lease that lacks this transaction is right.
        lease?.Tally.Open();
        isInTally = lease is not null;
        if (lease is { IsValid: false })
            return new(AnswerKind.Cancelled);

        var hasLimit = limit != Timeout.InfiniteTimeSpan && limit < LongestTimer;
        using var limited = hasLimit ? CancellationTokenSource.CreateLinkedTokenSource(callersToken) : null;
        limited?.CancelAfter(limit + TimerTick);

        await client.RunAsync(async transaction =>
        {
            stepper.EnterBlock();
            if (origin.Form == FencedForm.OnLock)
                NestedLocks.Enter(lease!);
            await block(transaction, lease, limited?.Token ?? callersToken).ConfigureAwait(false);
        }).ConfigureAwait(false);
        return Answer.Done;
    }

    private Answer AnswerTo(Exception error, ActionKind action)
    {
        if (action == ActionKind.Begin && Providers.SaysAlreadyOpen(error, client.Kind))
            return new(AnswerKind.AlreadyOpen);
        if (Providers.CodeOf(error, client.Kind) is { } code)
        {
            // Without a code, the outcome of a commit is unknown.
            var mayHideCommit = action == ActionKind.Commit && client.MayRetry && Providers.CanPrecedeWork(code, client.Kind);
            return mayHideCommit ? new(AnswerKind.Failed) : new(AnswerKind.Failed, code);
        }

        // The words of a failed commit cannot prove that it was not sent.
        var isStatement = action is ActionKind.Query or ActionKind.Execute;
        return new(isStatement && Providers.SaysEnded(error) ? AnswerKind.Ended : AnswerKind.Failed);
    }

    private static string AsText(object? cell) =>
        cell is byte[] bytes ? Encoding.UTF8.GetString(bytes) : Convert.ToString(cell, CultureInfo.InvariantCulture) ?? "";

    private void Report(Step outcome)
    {
        if (outcome.Kind == ActionKind.Committed)
            return;
        if (outcome.Kind is ActionKind.OwnError or ActionKind.DatabaseError && failure is not null)
            ExceptionDispatchInfo.Throw(failure);

        var code = client.Kind == DatabaseKind.Sqlite ? null : Providers.CodeOf(failure, client.Kind);
        throw outcome.Kind switch
        {
            ActionKind.Timeout => new FenceTimeoutException(outcome.Text),
            ActionKind.Refused => new FenceRefusedException(outcome.Text, code, failure),
            ActionKind.NotCommitted => new NotCommittedException(outcome.Text, code, failure),
            ActionKind.CommitUnknown => new CommitUnknownException(outcome.Text, code, failure),
            _ => new TenureException(outcome.Text),
        };
    }

    /// <summary>The outcome is that of the transaction, so whatever happens to the lock afterwards is only logged.</summary>
    private static async Task ReleaseAsync(Lease acquired)
    {
        try
        {
            await acquired.DisposeAsync().ConfigureAwait(false);
        }
        catch (Exception error)
        {
            TenureLog.Warn(
                "the lock of a fenced transaction was lost or could not be released, which does not change the outcome",
                new() { ["lock"] = acquired.Holdings[0].Name, ["error"] = error.Message });
        }
    }
}
