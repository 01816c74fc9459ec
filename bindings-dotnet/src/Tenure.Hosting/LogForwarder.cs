using Microsoft.Extensions.Logging;

namespace Tenure.Hosting;

/// <summary>Forwards Tenure's events to a logger, down to the level that is enabled when it is created.</summary>
internal sealed class LogForwarder : IDisposable
{
    private readonly IDisposable subscription;

    public LogForwarder(ILoggerFactory factory)
    {
        var logger = factory.CreateLogger("Tenure");
        var enabled = Enum.GetValues<TenureLogLevel>().Where(level => logger.IsEnabled(Convert(level)));
        subscription = TenureLog.Subscribe(enabled.DefaultIfEmpty(TenureLogLevel.Error).Max(), record =>
        {
            // Structured loggers take the fields from a state of this type.
            var fields = record.Fields.Select(field => KeyValuePair.Create(field.Key, (object?)field.Value)).ToList();
            logger.Log(Convert(record.Level), default, fields, null, (_, _) => record.ToString());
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
