// A handle of the C client is a 64-bit number, which fits a SafeHandle because Library refuses 32-bit processes.
using System.Runtime.InteropServices;

namespace Tenure.Interop;

internal abstract class ClientHandle() : SafeHandle(0, ownsHandle: true)
{
    public override bool IsInvalid => handle == 0;
}

internal sealed class StoreHandle : ClientHandle
{
    protected override bool ReleaseHandle() => Native.tenure_client_close(handle) == Status.Ok;
}

internal sealed class ObserverHandle : ClientHandle
{
    protected override bool ReleaseHandle() => Native.tenure_client_observer_close(handle) == Status.Ok;
}

internal sealed class CancellerHandle : ClientHandle
{
    protected override bool ReleaseHandle() => Native.tenure_client_canceller_close(handle) == Status.Ok;
}

/// <summary>
/// A held <see cref="Lease"/> is rooted by its pending wait for the loss, so the finalizer only frees the handle of a lost
/// one. It does not wait for the store.
/// </summary>
internal sealed class LeaseHandle : ClientHandle
{
    public LeaseHandle(nint id) => SetHandle(id);

    protected override bool ReleaseHandle() => Native.tenure_client_begin_release(handle) is Status.Ok or Status.LeaseLost;
}
