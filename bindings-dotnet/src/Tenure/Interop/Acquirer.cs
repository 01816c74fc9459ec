using System.Runtime.InteropServices;

namespace Tenure.Interop;

/// <summary>Waits for a grant with checked options, for locks and elections alike.</summary>
internal sealed class Acquirer(Connection connection, LockOptions? options)
{
    private const long TryConnectMs = 5000, MinConnectMs = 1000;

    private readonly NativeOptions native = options?.ToNative() ?? default;

    public delegate Status Call(NativeOptions options, long timeoutMs, nint completion, nint data);

    public async Task<Outcome> WaitAsync(Call call, TimeSpan? timeout, bool blocking, CancellationToken cancellationToken)
    {
        var timeoutMs = Arguments.Wait(timeout);
        if (!connection.IsOpen)
        {
            var start = Environment.TickCount64;
            await connection.WaitAsync(ConnectLimit(timeoutMs), retry: timeoutMs != 0, blocking, cancellationToken).ConfigureAwait(false);
            if (timeoutMs > 0)
                timeoutMs = Math.Max(0, timeoutMs - (Environment.TickCount64 - start));
        }
        return await Completions.RunAsync(
            (canceller, completion, data) =>
            {
                var label = Marshal.StringToCoTaskMemUTF8(options?.Label);
                try
                {
                    return call(native with { Canceller = canceller, Label = label }, timeoutMs, completion, data);
                }
                finally
                {
                    Marshal.FreeCoTaskMem(label);
                }
            },
            blocking,
            cancellationToken).ConfigureAwait(false);
    }

    /// <summary>A caller that hardly waits for a holder still has to wait for the store's answer.</summary>
    private long ConnectLimit(long timeoutMs) => timeoutMs switch
    {
        Arguments.Forever => timeoutMs,
        0 => native.AttemptTimeoutMs == 0 ? TryConnectMs : (long)native.AttemptTimeoutMs,
        _ => Math.Max(timeoutMs, MinConnectMs),
    };
}
