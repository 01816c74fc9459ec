using System.Runtime.InteropServices;
using Tenure.Interop;

namespace Tenure.Joined;

/// <summary>The library's side of one transaction's lock. It has every rule of the call, and says which statement comes next.</summary>
internal sealed class LockStepper : IDisposable
{
    private readonly ulong id;

    public unsafe LockStepper(LockRequest request, bool isCancellable)
    {
        Library.Require();
        fixed (byte* name = request.Name)
        {
            id = Create(new()
            {
                Name = name,
                NameLength = (nuint)request.Name.Length,
                FirstNumber = request.Numbers.ElementAtOrDefault(0),
                SecondNumber = request.Numbers.ElementAtOrDefault(1),
                NumberCount = (uint)request.Numbers.Length,
                Shared = request.IsShared ? 1u : 0u,
                IsCancellable = isCancellable ? 1u : 0u,
                TimeoutMs = request.TimeoutMs,
            });
        }
    }

    /// <summary>Takes the answer to the last statement, and returns the next action. It throws the outcomes that are a status.</summary>
    public LockStep Next(LockAnswer answer, CancellationToken cancellationToken)
    {
        NativeLockAnswer native = new()
        {
            Kind = answer.Kind,
            IsCancelled = cancellationToken.IsCancellationRequested ? 1u : 0u,
            Cell = Marshal.StringToCoTaskMemUTF8(answer.Cell),
        };
        try
        {
            var status = Native.tenure_client_transaction_lock_step(id, native, out var action);
            if (status != Status.Ok)
                Outcome.LastError(status).OrThrow(cancellationToken);
            return new(action.Kind, Marshal.PtrToStringUTF8(action.Text)!);
        }
        finally
        {
            Marshal.FreeCoTaskMem(native.Cell);
        }
    }

    public void Dispose() => _ = Native.tenure_client_transaction_lock_free(id);

    private static ulong Create(in NativeLockRequest request)
    {
        try
        {
            Outcome.Check(Native.tenure_client_transaction_lock_new(request, out var created));
            return created;
        }
        catch (EntryPointNotFoundException)
        {
            throw new UnsupportedFeatureException(
                "The native library tenure_client is too old for TransactionLock. Use the library that comes with the package.");
        }
    }
}

/// <summary>What to lock. Without numbers, the key is the name.</summary>
internal sealed record LockRequest(byte[] Name, long[] Numbers, bool IsShared, long TimeoutMs);

/// <summary>A statement or an outcome.</summary>
internal sealed record LockStep(LockActionKind Kind, string Text);

/// <summary>The result of a statement.</summary>
internal sealed record LockAnswer(LockAnswerKind Kind, string Cell = "");
