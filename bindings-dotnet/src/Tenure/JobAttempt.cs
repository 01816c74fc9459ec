using System.Runtime.InteropServices;
using Tenure.Interop;

namespace Tenure;

/// <summary>One run of a scheduled job that was due, as its process has recorded it.</summary>
public sealed class JobAttempt
{
    internal unsafe JobAttempt(NativeAttempt native)
    {
        State = Enum.Parse<JobState>(Marshal.PtrToStringUTF8(native.State)!, ignoreCase: true);
        Token = native.Token;
        Host = Marshal.PtrToStringUTF8((nint)native.Host)!;
        ProcessId = (int)native.Pid;
        Label = native.Label[0] == 0 ? null : Marshal.PtrToStringUTF8((nint)native.Label);
        Started = Results.Time(native.StartedMs);
        Ended = native.EndedMs <= 0 ? null : Results.Time(native.EndedMs);
    }

    /// <summary>Whether it is running, or how it ended.</summary>
    public JobState State { get; }

    /// <summary>The run's fencing token.</summary>
    public long Token { get; }

    /// <summary>The name of the host that ran it.</summary>
    public string Host { get; }

    /// <summary>The ID of the process that ran it.</summary>
    public int ProcessId { get; }

    /// <summary>The run's <see cref="LockOptions.Label"/>.</summary>
    public string? Label { get; }

    /// <summary>When it began, by its own clock.</summary>
    public DateTimeOffset Started { get; }

    /// <summary>When it ended, unless it is running or was interrupted.</summary>
    public DateTimeOffset? Ended { get; }
}

/// <summary>Whether a <see cref="JobAttempt"/> is running, or how it ended.</summary>
public enum JobState
{
    /// <summary>It has not ended, and its token holds the lock.</summary>
    Running,

    /// <summary>It ran to its end.</summary>
    Succeeded,

    /// <summary>It ended without a success, and was not told to stop.</summary>
    Failed,

    /// <summary>It ended after a stop signal or a cancellation.</summary>
    Stopped,

    /// <summary>Its lease has ended without a record of the run's end, as when its process is killed.</summary>
    Interrupted,
}
