// Wraps the Tenure client, for .NET 8 or later. Copy this file into your project.
using System.Runtime.InteropServices;
using System.Text;
using static Tenure.Native;

namespace Tenure;

/// <summary>An error with a Kind, such as "authentication", "stopping" or "lease_lost".</summary>
public sealed class TenureException(string kind, string message) : Exception(message)
{
    public string Kind => kind;
}

/// <summary>A connection to a store, which all tasks can share.</summary>
public sealed class Store : IDisposable
{
    readonly ulong handle;

    public Store(string url) => Require(tenure_client_connect(url, out handle));

    /// <summary>Waits for the lock. Cancelling has no effect on a lease that was returned.</summary>
    public Task<Lease> AcquireAsync(string name, TimeSpan ttl = default, TimeSpan grace = default,
                                    CancellationToken cancel = default) => Blocking(() =>
    {
        Require(tenure_client_canceller_new(out var canceller));
        try
        {
            using var registration = cancel.Register(() => tenure_client_cancel(canceller));
            var options = new Options { Ttl = (ulong)ttl.TotalMilliseconds, Grace = (ulong)grace.TotalMilliseconds, Canceller = canceller };
            var bytes = Encoding.UTF8.GetBytes(name);
            var status = tenure_client_acquire(handle, bytes, (nuint)bytes.Length, options, Forever, out var lease);
            if (status == Cancelled) throw new OperationCanceledException(cancel);
            Require(status);
            return new Lease(lease);
        }
        finally { tenure_client_canceller_close(canceller); }
    });

    public void Dispose() => tenure_client_close(handle);
}

/// <summary>An acquired lock. Disposing of it releases the lock.</summary>
public sealed class Lease : IAsyncDisposable
{
    readonly ulong handle;
    readonly CancellationTokenSource stopping = new();
    GCHandle callback; // Keeps the delegate alive until the release.

    internal Lease(ulong lease)
    {
        Require(tenure_client_token(handle = lease, out var token));
        Token = token;
        Callback stop = (_, _, _) => stopping.CancelAsync();
        callback = GCHandle.Alloc(stop);
        Require(tenure_client_on_stopping(handle, stop, 0));
    }

    /// <summary>The fencing token. Send it with every write.</summary>
    public ulong Token { get; }

    /// <summary>Is cancelled when the grace period begins, or when the lease is lost or released.</summary>
    public CancellationToken Stopping => stopping.Token;

    /// <summary>Throws a TenureException that says why, if the work must stop.</summary>
    public void Check() => Require(tenure_client_wait_stopping(handle, 0));

    public async ValueTask DisposeAsync()
    {
        _ = stopping.CancelAsync();
        if (await Blocking(() => tenure_client_release(handle)) != InvalidHandle) callback.Free();
    }
}

static class Native
{
    const string Library = "libtenure_client.so.1";
    internal const int Cancelled = 2, InvalidHandle = 49;
    internal const long Forever = -1;

    [StructLayout(LayoutKind.Sequential, Size = 144)] // The other fields stay zero.
    internal struct Options { public ulong Ttl, Grace, AtMost, AttemptTimeout, Canceller; }

    internal delegate void Callback(nint data, int status, nint message);

    // Call it on the thread of the failed call: the client keeps the last error of each thread.
    internal static void Require(int status)
    {
        if (status != 0)
            throw new TenureException(Marshal.PtrToStringUTF8(tenure_client_status_name(status))!,
                                      Marshal.PtrToStringUTF8(tenure_client_error_message())!);
    }

    internal static Task<T> Blocking<T>(Func<T> call) => Task.Factory.StartNew(
        call, CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default);

    [DllImport(Library)] internal static extern int tenure_client_connect([MarshalAs(UnmanagedType.LPUTF8Str)] string url, out ulong store);
    [DllImport(Library)] internal static extern int tenure_client_close(ulong store);
    [DllImport(Library)] internal static extern int tenure_client_canceller_new(out ulong canceller);
    [DllImport(Library)] internal static extern int tenure_client_cancel(ulong canceller);
    [DllImport(Library)] internal static extern int tenure_client_canceller_close(ulong canceller);
    [DllImport(Library)] internal static extern int tenure_client_acquire(ulong store, byte[] name, nuint length, in Options options, long timeout, out ulong lease);
    [DllImport(Library)] internal static extern int tenure_client_token(ulong lease, out ulong token);
    [DllImport(Library)] internal static extern int tenure_client_wait_stopping(ulong lease, long timeout);
    [DllImport(Library)] internal static extern int tenure_client_on_stopping(ulong lease, Callback callback, nint data);
    [DllImport(Library)] internal static extern int tenure_client_release(ulong lease);
    [DllImport(Library)] static extern nint tenure_client_status_name(int status);
    [DllImport(Library)] static extern nint tenure_client_error_message();
}
