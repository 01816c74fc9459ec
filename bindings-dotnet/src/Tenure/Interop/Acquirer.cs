using System.Runtime.InteropServices;

namespace Tenure.Interop;

/// <summary>Waits for a grant with checked options, for locks and elections alike.</summary>
internal sealed class Acquirer(LockOptions? options)
{
    private readonly NativeOptions native = options?.ToNative() ?? default;

    public delegate Status Call(NativeOptions options, long timeoutMs, nint completion, nint data);

    public Task<Outcome> WaitAsync(Call call, TimeSpan? timeout, CancellationToken cancellationToken)
    {
        var timeoutMs = Arguments.Wait(timeout);
        return Completions.RunAsync(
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
            cancellationToken);
    }
}
