namespace Tenure;

/// <summary>An event from <see cref="TenureLog"/>. It contains no secret.</summary>
public sealed class TenureLogRecord
{
    internal TenureLogRecord(TenureLogLevel level, string message, Dictionary<string, string> fields)
    {
        Level = level;
        Message = message;
        Fields = fields.AsReadOnly();
    }

    /// <summary>How severe the event is.</summary>
    public TenureLogLevel Level { get; }

    /// <summary>What happened.</summary>
    public string Message { get; }

    /// <summary>The details, such as "lock" and "token".</summary>
    public IReadOnlyDictionary<string, string> Fields { get; }

    /// <summary>Returns the message, followed by each field as name=value.</summary>
    public override string ToString() => Message + string.Concat(Fields.Select(field => $" {field.Key}={field.Value}"));
}

/// <summary>How severe an event is. Higher is more detailed.</summary>
public enum TenureLogLevel
{
    /// <summary>For example, a lost lease.</summary>
    Error = 1,

    /// <summary>For example, a failed renewal or the start of the grace period.</summary>
    Warning = 2,

    /// <summary>A notable event that needs no action.</summary>
    Information = 3,

    /// <summary>
    /// For example, a grant or a release, and "request ended" with the fields lock, outcome, waited_ms and held_ms.
    /// </summary>
    Debug = 4,
}
