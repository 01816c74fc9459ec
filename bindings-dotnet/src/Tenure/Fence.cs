using Tenure.Interop;

namespace Tenure;

/// <summary>A fence in a store, for a service that receives tokens in its requests.</summary>
/// <remarks>
/// A check and a later write are not atomic: a later holder can still get in between them. Only a check in the
/// write's own transaction prevents that, so for data in an SQL database use <c>Fence.FencedAsync</c>.
/// </remarks>
public sealed partial class Fence
{
    private readonly LockStore store;
    private readonly byte[] name;

    internal Fence(LockStore store, string name)
    {
        this.store = store;
        this.name = Arguments.Bytes(name);
    }

    /// <summary>Checks a writer's token, and raises the fence to it. This also installs a new holder's token.</summary>
    /// <exception cref="StaleTokenException">The fence has seen a later reader or writer.</exception>
    public Task AdmitAsync(long token, CancellationToken cancellationToken = default) =>
        AskAsync(Native.tenure_client_fence_admit, Arguments.Token(token), cancellationToken);

    /// <summary>Installs a reader's token, so that earlier writers are rejected.</summary>
    /// <exception cref="StaleTokenException">The fence has seen a later writer.</exception>
    public Task InstallReadAsync(long readToken, CancellationToken cancellationToken = default) =>
        AskAsync(Native.tenure_client_fence_install_read, Arguments.Token(readToken), cancellationToken);

    /// <summary>Checks an installed reader's token after a read, and changes nothing.</summary>
    /// <exception cref="StaleTokenException">The fence has seen a later writer.</exception>
    public Task AdmitReadAsync(long readToken, CancellationToken cancellationToken = default) =>
        AskAsync(Native.tenure_client_fence_admit_read, Arguments.Token(readToken), cancellationToken);

    private Task AskAsync(Func<StoreHandle, byte[], nuint, long, Status> ask, long token, CancellationToken cancellationToken) =>
        store.Workers.CheckAsync(() => ask(store.Handle, name, (nuint)name.Length, token), cancellationToken);
}
