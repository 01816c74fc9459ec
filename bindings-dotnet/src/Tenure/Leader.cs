using Tenure.Interop;

namespace Tenure;

/// <summary>The leader of an election.</summary>
/// <param name="Token">The fencing token of the leadership.</param>
/// <param name="Value">The value that the leader has published. Bytes that are not UTF-8 become U+FFFD.</param>
public sealed record Leader(long Token, string Value)
{
    /// <summary>Copies and frees the value.</summary>
    internal static Leader? Take(in NativeLeader native) =>
        native.Token == 0 ? null : new(native.Token, Results.TakeText(native.Value, native.ValueLength));
}
