using System.Runtime.InteropServices;
using Tenure.Interop;

namespace Tenure;

/// <summary>Who held a lock when the store was asked.</summary>
public sealed class LockStatus
{
    private unsafe LockStatus(in NativeLockStatus native)
    {
        Name = Results.Text(native.Name, native.NameLength);
        IsShared = native.Shared != 0;
        var holders = new Holder[native.HolderCount];
        for (var index = 0; index < holders.Length; index++)
            holders[index] = new(native.Holders[index]);
        Holders = Array.AsReadOnly(holders);
        WaitingWriter = native.WaitingWriter is null ? null : new(*native.WaitingWriter);
        Warnings = Results.Lines(native.Warnings);
    }

    /// <summary>The lock's name. Bytes that are not UTF-8 become U+FFFD.</summary>
    public string Name { get; }

    /// <summary>Whether the lock has a holder.</summary>
    public bool IsHeld => Holders.Count > 0;

    /// <summary>Whether the holders are readers or permits.</summary>
    public bool IsShared { get; }

    /// <summary>The holders, of which a free lock has none.</summary>
    public IReadOnlyList<Holder> Holders { get; }

    /// <summary>The writer that keeps new readers out, if there is one.</summary>
    public Holder? WaitingWriter { get; }

    /// <summary>Warnings, for example about application data under the lock's name.</summary>
    public IReadOnlyList<string> Warnings { get; }

    /// <summary>Copies and closes a report. The cursor is null after the last page.</summary>
    internal static unsafe (LockStatus[] Locks, byte[]? Cursor) Take(in NativeReport report)
    {
        try
        {
            var locks = new LockStatus[report.Count];
            for (var index = 0; index < locks.Length; index++)
                locks[index] = new(report.Locks[index]);
            return (locks, report.Cursor is null ? null : new Span<byte>(report.Cursor, (int)report.CursorLength).ToArray());
        }
        finally
        {
            Native.tenure_client_report_close(report);
        }
    }
}

/// <summary>One holder of a lock. Whatever the store does not know is null.</summary>
public sealed class Holder
{
    internal Holder(in NativeHolder native)
    {
        Token = native.Token == 0 ? null : native.Token;
        Remaining = native.RemainingMs < 0 ? null : Results.Duration(native.RemainingMs);
        Description = Marshal.PtrToStringUTF8(native.Description);
        Host = Marshal.PtrToStringUTF8(native.Host);
        Label = Marshal.PtrToStringUTF8(native.Label);
        ProcessId = native.Pid == 0 ? null : (int)native.Pid;
        Since = native.SinceMs <= 0 ? null : Results.Time(native.SinceMs);
    }

    /// <summary>The token of the grant, for <see cref="LockStore.BreakAsync"/>.</summary>
    public long? Token { get; }

    /// <summary>The time until the grant expires, unless it is renewed.</summary>
    public TimeSpan? Remaining { get; }

    /// <summary>The store's own description of the holder.</summary>
    public string? Description { get; }

    /// <summary>The holder's <see cref="LockOptions.Label"/>.</summary>
    public string? Label { get; }

    /// <summary>The holder's host name, if it has recorded itself.</summary>
    public string? Host { get; }

    /// <summary>The holder's process ID, if it has recorded itself.</summary>
    public int? ProcessId { get; }

    /// <summary>The time of the grant by the holder's clock, if it has recorded itself.</summary>
    public DateTimeOffset? Since { get; }
}
