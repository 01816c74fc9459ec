using System.Runtime.ExceptionServices;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;

namespace Tenure.Hosting;

/// <summary>
/// A background service that runs only while it leads an election. It campaigns again after a loss or an error of the store,
/// such as a refused login, and resigns when the host stops. It never resigns before <see cref="LeadAsync"/> has ended.
/// </summary>
public abstract partial class LeaderService : BackgroundService
{
    private const int FirstPauseSeconds = 1, MaxPauseSeconds = 8;

    private readonly Election election;
    private readonly ILogger logger;

    /// <summary>Creates a service that campaigns once the host has started it.</summary>
    /// <param name="election">The election, from <see cref="LockStore.Election"/>.</param>
    /// <param name="logger">Receives the start and the end of each leadership.</param>
    protected LeaderService(Election election, ILogger logger)
    {
        ArgumentNullException.ThrowIfNull(election);
        ArgumentNullException.ThrowIfNull(logger);
        this.election = election;
        this.logger = logger;
    }

    /// <summary>The value that each campaign publishes. The default is the machine's name.</summary>
    protected virtual string Value => Environment.MachineName;

    /// <summary>Does the leader's work. It is called once for each leadership, and calls never overlap.</summary>
    /// <remarks>
    /// If it returns or throws while the leadership is sound, the service resigns and ends, and the host treats an exception like
    /// that of any background service. After the grace period or a loss, an exception is only logged.
    /// </remarks>
    /// <param name="leadership">The lease, with the fencing token. The service releases it.</param>
    /// <param name="stoppingToken">Is cancelled in the grace period, at a loss, and when the host stops.</param>
    protected abstract Task LeadAsync(Leadership leadership, CancellationToken stoppingToken);

    /// <inheritdoc/>
    protected sealed override async Task ExecuteAsync(CancellationToken stoppingToken)
    {
        // The host starts the next service only when this method has yielded.
        await Task.CompletedTask.ConfigureAwait(ConfigureAwaitOptions.ForceYielding);
        var pauseSeconds = FirstPauseSeconds;
        while (!stoppingToken.IsCancellationRequested)
        {
            Exception? failure = null;
            var elected = false;
            try
            {
                await election.RunAsync(Value, RunTermAsync, cancellationToken: stoppingToken).ConfigureAwait(false);
                LogResigned(logger, election.Name);
            }
            catch (TenureException cause) when (cause is LeaseLostException or LeaseStoppingException)
            {
                LogInterrupted(logger, failure, election.Name, cause.Message);
                continue;
            }
            catch (TenureException error) when (!elected && error is not UnsupportedFeatureException)
            {
                LogCampaignFailed(logger, error, election.Name, pauseSeconds, error.Message);
                await Task.Delay(TimeSpan.FromSeconds(pauseSeconds), stoppingToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
                pauseSeconds = Math.Min(2 * pauseSeconds, MaxPauseSeconds);
                continue;
            }
            catch (OperationCanceledException) when (stoppingToken.IsCancellationRequested)
            {
                return;
            }
            if (failure is not null)
                ExceptionDispatchInfo.Throw(failure);
            return;

            async Task RunTermAsync(Leadership leadership, CancellationToken stopping)
            {
                (elected, pauseSeconds) = (true, FirstPauseSeconds);
                LogElected(logger, election.Name, leadership.Token);
                try
                {
                    await LeadAsync(leadership, stopping).ConfigureAwait(false);
                }
                catch (Exception error)
                {
                    // It is kept until after the release, which may reveal that its cause was a loss.
                    failure = error is OperationCanceledException && stopping.IsCancellationRequested ? null : error;
                }
            }
        }
    }

    [LoggerMessage(1, LogLevel.Information, "Leading {Election} with token {Token}")]
    private static partial void LogElected(ILogger logger, string election, long token);

    [LoggerMessage(2, LogLevel.Information, "Resigned from {Election}")]
    private static partial void LogResigned(ILogger logger, string election);

    [LoggerMessage(3, LogLevel.Warning, "No longer leading {Election}: {Cause}")]
    private static partial void LogInterrupted(ILogger logger, Exception? failure, string election, string cause);

    [LoggerMessage(4, LogLevel.Error, "Cannot campaign for {Election}, trying again in {Seconds} s: {Cause}")]
    private static partial void LogCampaignFailed(ILogger logger, Exception error, string election, int seconds, string cause);
}
