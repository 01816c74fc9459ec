using System.Runtime.InteropServices;

namespace Tenure.Interop;

/// <summary>Converts values that the library returns.</summary>
internal static class Results
{
    public static string Text(nint text, nuint length) => length == 0 ? "" : Marshal.PtrToStringUTF8(text, checked((int)length));

    /// <summary>Copies and frees a string. Without a length, it ends at its NUL.</summary>
    public static unsafe string TakeText(nint text, nuint? length = null)
    {
        var copy = length is { } count ? Text(text, count) : Marshal.PtrToStringUTF8(text) ?? "";
        NativeMemory.Free((void*)text);
        return copy;
    }

    public static IReadOnlyList<string> Lines(nint text) =>
        Array.AsReadOnly((Marshal.PtrToStringUTF8(text) ?? "").Split('\n', StringSplitOptions.RemoveEmptyEntries));

    public static TimeSpan Duration(long milliseconds) => milliseconds > long.MaxValue / TimeSpan.TicksPerMillisecond
        ? TimeSpan.MaxValue
        : TimeSpan.FromTicks(milliseconds * TimeSpan.TicksPerMillisecond);

    /// <summary>Saturates, because the value may have been written by another client.</summary>
    public static DateTimeOffset Time(Int128 unixMilliseconds) => DateTimeOffset.FromUnixTimeMilliseconds(
        (long)Int128.Clamp(unixMilliseconds, 0, DateTimeOffset.MaxValue.ToUnixTimeMilliseconds()));
}
