using System.Runtime.CompilerServices;
using System.Text;

namespace Tenure.Interop;

/// <summary>Converts arguments for the library, and rejects those whose meaning the conversion would change.</summary>
internal static class Arguments
{
    public const long Forever = -1;

    private static readonly UTF8Encoding Strict = new(encoderShouldEmitUTF8Identifier: false, throwOnInvalidBytes: true);

    public static byte[] Bytes(string value, [CallerArgumentExpression(nameof(value))] string? name = null)
    {
        ArgumentNullException.ThrowIfNull(value, name);
        try
        {
            return Strict.GetBytes(value);
        }
        catch (EncoderFallbackException)
        {
            throw new ArgumentException("The string has an unpaired surrogate, which UTF-8 cannot encode.", name);
        }
    }

    /// <summary>Checks a string that is passed with a terminating NUL.</summary>
    public static string Text(string value, [CallerArgumentExpression(nameof(value))] string? name = null) =>
        Bytes(value, name).Contains((byte)0) ? throw new ArgumentException("The string has a NUL character.", name) : value;

    /// <summary>Null becomes 0, which selects the default.</summary>
    public static ulong Duration(TimeSpan? value, [CallerArgumentExpression(nameof(value))] string? name = null) => value switch
    {
        null => 0,
        { Ticks: >= TimeSpan.TicksPerMillisecond } time => (ulong)(time.Ticks / TimeSpan.TicksPerMillisecond),
        _ => throw new ArgumentOutOfRangeException(name, value, "The duration must be at least 1 ms."),
    };

    /// <summary>Rounds up, because a timeout is often the computed rest of a longer one.</summary>
    public static long Wait(TimeSpan? timeout) => timeout switch
    {
        null or { Ticks: -TimeSpan.TicksPerMillisecond } => Forever,
        { Ticks: >= 0 } time => (long)Math.Ceiling(time.TotalMilliseconds),
        _ => throw new ArgumentOutOfRangeException(
            nameof(timeout), timeout, "The timeout must be zero, positive or Timeout.InfiniteTimeSpan."),
    };

    public static long Token(long value, [CallerArgumentExpression(nameof(value))] string? name = null)
    {
        ArgumentOutOfRangeException.ThrowIfNegativeOrZero(value, name);
        return value;
    }
}
