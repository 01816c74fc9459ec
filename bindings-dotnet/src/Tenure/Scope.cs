namespace Tenure;

/// <summary>Runs work under a lease, and decides which exception the caller sees.</summary>
internal static class Scope
{
    public static async Task RunAsync<T>(T lease, Func<T, CancellationToken, Task> work, CancellationToken cancellationToken)
        where T : Lease
    {
        NestedLocks.Enter(lease);
        try
        {
            using (lease.StopOn(cancellationToken))
            {
                lease.ThrowIfStopping();
                await work(lease, lease.Stopping).ConfigureAwait(false);
            }
            await CompleteAsync(lease).ConfigureAwait(false);
        }
        catch (OperationCanceledException) when (lease.Stopping.IsCancellationRequested)
        {
            var cause = lease.GetStopCause();
            await lease.EndWorkAsync(complete: false).ConfigureAwait(false);
            if (cause is TenureException)
                throw cause;
            cancellationToken.ThrowIfCancellationRequested();
            throw;
        }
        catch (LeaseStoppingException)
        {
            // This throws if the work ended too late.
            await lease.EndWorkAsync(complete: false).ConfigureAwait(false);
            throw;
        }
        catch
        {
            await lease.EndWorkAsync(complete: false).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            throw;
        }
        finally
        {
            lease.Tally.UpdateAll();
        }
    }

    /// <summary>Passes the work to <paramref name="run"/>, and returns its result only if that succeeds.</summary>
    public static async Task<TResult> WithResultAsync<T, TResult>(
        Func<T, CancellationToken, Task<TResult>> work, Func<Func<T, CancellationToken, Task>, Task> run)
    {
        ArgumentNullException.ThrowIfNull(work);
        TResult result = default!;
        await run(async (lease, stopping) => result = await work(lease, stopping).ConfigureAwait(false)).ConfigureAwait(false);
        return result;
    }

    /// <summary>Reports that the work has returned. The library decides whether a scheduled job counts.</summary>
    private static async Task CompleteAsync(Lease lease)
    {
        try
        {
            await lease.EndWorkAsync(complete: true).ConfigureAwait(false);
        }
        catch (LeaseStoppingException) when (lease.GetStopCause() is TenureException)
        {
            // The cause says more than the refusal to record the job.
        }

        // Work that was told to stop may have returned early.
        if (lease.GetStopCause() is TenureException stop)
            throw stop;
    }
}
