using System.Globalization;
using System.Runtime.ExceptionServices;
using Tenure.Fenced;
using Tenure.Interop;

namespace Tenure.Joined;

/// <summary>Sends the statements of one transaction's lock.</summary>
internal sealed class LockCall(OpenTransaction transaction, CancellationToken cancellationToken)
{
    /// <summary>TENURE_CLIENT_TRANSACTION_LOCK_GRACE_MS. Interrupting a statement aborts the transaction.</summary>
    private static readonly TimeSpan CancelGrace = TimeSpan.FromSeconds(5);

    private Exception? failure;

    public async Task RunAsync(LockRequest request)
    {
        using var stepper = new LockStepper(request, isCancellable: cancellationToken.CanBeCanceled || transaction.HasCommandTimeout);
        using var sending = new CancellationTokenSource();
        using var link = cancellationToken.UnsafeRegister(_ => sending.CancelAfter(CancelGrace), null);

        var step = stepper.Next(FirstAnswer(), cancellationToken);
        while (step.Kind == LockActionKind.Query)
            step = stepper.Next(await SendAsync(step.Text, sending.Token).ConfigureAwait(false), cancellationToken);

        if (step.Kind != LockActionKind.Held)
            ExceptionDispatchInfo.Throw(failure!);
    }

    private LockAnswer FirstAnswer()
    {
        if (transaction.Query is null)
            return new(LockAnswerKind.Ended);
        if (transaction.OtherDatabase is { } name)
            return new(LockAnswerKind.OtherDatabase, name);

        failure = TrackedEntities.Refusal(transaction.Mapper);
        return new(failure is null ? LockAnswerKind.Done : LockAnswerKind.Failed);
    }

    private async Task<LockAnswer> SendAsync(string text, CancellationToken sending)
    {
        try
        {
            var cell = await transaction.Query!(text, sending).ConfigureAwait(false);
            return new(LockAnswerKind.Done, Convert.ToString(cell, CultureInfo.InvariantCulture) ?? "");
        }
        catch (Exception error)
        {
            failure = error;
            return new(Providers.SaysEnded(error) ? LockAnswerKind.Ended : LockAnswerKind.Failed);
        }
    }
}
