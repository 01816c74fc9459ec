using System.Collections.ObjectModel;
using System.Globalization;

namespace Tenure.Hosting;

/// <summary>An event as structured loggers take it: a list of fields, whose text is the message.</summary>
internal sealed class LogState(TenureLogRecord record)
    : ReadOnlyCollection<KeyValuePair<string, object?>>([.. record.Fields.Select(ToField)])
{
    public override string ToString() => record.ToString();

    /// <summary>A count of milliseconds becomes a number, which can be added to a metric.</summary>
    private static KeyValuePair<string, object?> ToField(KeyValuePair<string, string> field)
    {
        var isDuration = field.Key.EndsWith("_ms", StringComparison.Ordinal);
        if (isDuration && long.TryParse(field.Value, CultureInfo.InvariantCulture, out var milliseconds))
            return new(field.Key, milliseconds);

        return new(field.Key, field.Value);
    }
}
