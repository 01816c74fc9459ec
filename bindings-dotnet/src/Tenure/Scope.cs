namespace Tenure;

/// <summary>Runs work under a lease, and decides which exception the caller sees.</summary>
internal static class Scope
{
    public static async Task RunAsync<T>(T lease, Func<T, CancellationToken, Task> work, CancellationToken cancellationToken)
        where T : Lease
    {
        try
        {
            // A linked token would be cancelled only when the thread pool has a free thread.
            using (cancellationToken.UnsafeRegister(_ => lease.Stop(), null))
            {
                lease.ThrowIfStopping();
                cancellationToken.ThrowIfCancellationRequested();
                await work(lease, lease.Stopping).ConfigureAwait(false);
            }

            // Work that was told to stop may have returned early.
            if (lease.GetStopCause() is TenureException cause)
                throw cause;
            if (lease.Period is not null && !lease.HasEnded)
                cancellationToken.ThrowIfCancellationRequested();
        }
        catch (OperationCanceledException) when (lease.Stopping.IsCancellationRequested)
        {
            var cause = lease.GetStopCause();
            await lease.DisposeAsync().ConfigureAwait(false);
            if (cause is TenureException)
                throw cause;
            cancellationToken.ThrowIfCancellationRequested();
            throw;
        }
        catch (LeaseStoppingException)
        {
            // This throws if the work ended too late.
            await lease.DisposeAsync().ConfigureAwait(false);
            throw;
        }
        catch
        {
            await lease.EndOnceAsync(complete: false).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            throw;
        }
        await lease.EndOnceAsync(complete: true).ConfigureAwait(false);
    }
}
