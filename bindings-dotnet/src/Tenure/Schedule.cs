using System.Runtime.CompilerServices;
using Tenure.Interop;

namespace Tenure;

/// <summary>How often a job may run, on a store with fences. Times are rounded down to whole seconds.</summary>
public sealed record Schedule
{
    private readonly NativeSchedule native;

    private Schedule(NativeSchedule native) => this.native = native;

    /// <summary>
    /// The time for which this run was scheduled, if a delay could move it into the next period. The default is the start
    /// that was passed to <see cref="Between"/>, or else the time of the acquire.
    /// </summary>
    public DateTimeOffset? Due { get; init; }

    /// <summary>If false, the period is recorded before the run, so a run that fails is not repeated.</summary>
    public bool Retry { get; init; } = true;

    /// <summary>Whether a run counts from its start, whether or not it succeeds.</summary>
    internal bool IsRecordedFirst => !Retry || native.AtLeastMs != 0;

    /// <summary>The job runs until it has succeeded once in each period. Periods count from 1970 in UTC.</summary>
    /// <param name="length">The length of a period, in whole seconds.</param>
    /// <param name="offset">Moves the boundaries later, by whole seconds.</param>
    public static Schedule OncePer(TimeSpan length, TimeSpan offset = default) => new(new NativeSchedule
    {
        OncePerMs = Arguments.Duration(length),
        OffsetMs = offset == TimeSpan.Zero ? 0 : Arguments.Duration(offset),
    });

    /// <summary>The job starts at most once in any interval of this length, whether or not it succeeds.</summary>
    public static Schedule AtLeast(TimeSpan interval) => new(new NativeSchedule { AtLeastMs = Arguments.Duration(interval) });

    /// <summary>The job runs until it has succeeded once in a period of your own calendar, such as a month.</summary>
    /// <param name="start">The start of the period.</param>
    /// <param name="end">Its end, which should be the start of the next period.</param>
    public static Schedule Between(DateTimeOffset start, DateTimeOffset end) =>
        new(new NativeSchedule { Start = start.ToUnixTimeSeconds(), End = NonZeroSeconds(end) });

    internal NativeSchedule ToNative() =>
        native with { Due = Due is null ? 0 : NonZeroSeconds(Due.Value, nameof(Due)), NoRetry = Retry ? 0u : 1u };

    /// <summary>Whether a run that starts now belongs to the period that the earlier schedule has selected.</summary>
    internal bool Repeats(Schedule earlier, Period period)
    {
        if (!native.Equals(earlier.native) || Retry != earlier.Retry)
            return false;

        var hasOnePeriod = native.End != 0;
        var due = Due ?? DateTimeOffset.UtcNow;
        return hasOnePeriod || (period.Start <= due && due < period.End);
    }

    // The library takes 0 for a field that is not set.
    private static long NonZeroSeconds(DateTimeOffset time, [CallerArgumentExpression(nameof(time))] string? name = null) =>
        time.ToUnixTimeSeconds() is > 0 and var seconds
            ? seconds
            : throw new ArgumentOutOfRangeException(name, time, "The time must be after the start of 1970.");
}

/// <summary>The period for which a job runs.</summary>
/// <param name="Start">The start of the period.</param>
/// <param name="End">The start of the next period.</param>
public sealed record Period(DateTimeOffset Start, DateTimeOffset End);
