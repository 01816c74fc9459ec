using Microsoft.Extensions.Logging;

namespace Tenure.Hosting;

/// <summary>Forwards Tenure's events to a logger, down to the level that is enabled when it is created.</summary>
internal sealed class LogForwarder : IDisposable
{
    // This event has its own category, so that it can be enabled without the other debug events.
    private const string RequestEnded = "request ended";

    private readonly IDisposable subscription;

    public LogForwarder(ILoggerFactory factory)
    {
        var logger = factory.CreateLogger("Tenure");
        var requests = factory.CreateLogger("Tenure.Request");
        var enabled = Enum.GetValues<TenureLogLevel>()
            .Where(level => logger.IsEnabled(Convert(level)) || requests.IsEnabled(Convert(level)));
        subscription = TenureLog.Subscribe(enabled.DefaultIfEmpty(TenureLogLevel.Error).Max(), record =>
        {
            var category = record.Message == RequestEnded ? requests : logger;
            category.Log(Convert(record.Level), default, new LogState(record), null, (state, _) => state.ToString());
        });
    }

    public void Dispose() => subscription.Dispose();

    private static LogLevel Convert(TenureLogLevel level) => level switch
    {
        TenureLogLevel.Error => LogLevel.Error,
        TenureLogLevel.Warning => LogLevel.Warning,
        TenureLogLevel.Information => LogLevel.Information,
        _ => LogLevel.Debug,
    };
}
