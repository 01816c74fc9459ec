using System.Runtime.InteropServices;

namespace Tenure.Interop;

/// <summary>A managed copy of the result of a call.</summary>
internal sealed record Outcome(Status Status, string Message, string? Code, nint Lease = 0, Leader? Leader = null)
{
    public static readonly Outcome Ok = new(Status.Ok, "", Code: null);

    /// <summary>Throws unless the call succeeded. Call it on the thread of that call, which has the error's details.</summary>
    public static void Check(Status status)
    {
        if (status != Status.Ok)
            throw LastError(status).ToException();
    }

    public static Outcome LastError(Status status) =>
        Copy(status, Native.tenure_client_error_message(), Native.tenure_client_error_code());

    public static Outcome Take(in NativeResult result) =>
        Copy(result.Status, result.Message, result.Code) with { Lease = result.Lease, Leader = Leader.Take(result.Leader) };

    public Outcome OrThrow(CancellationToken cancellationToken) => Status switch
    {
        Status.Ok => this,
        Status.Cancelled => throw new OperationCanceledException(Message, cancellationToken),
        _ => throw ToException(),
    };

    public Exception ToException() => Status switch
    {
        Status.Busy => new LockBusyException(Message, Code),
        Status.Stopping => new LeaseStoppingException(Message, Code),
        Status.LeaseLost => new LeaseLostException(Message, Code),
        Status.StaleToken => new StaleTokenException(Message, Code),
        Status.Unreachable => new StoreUnreachableException(Message, Code),
        Status.Tls => new StoreTlsException(Message, Code),
        Status.Authentication => new StoreAuthenticationException(Message, Code),
        Status.Permission => new StorePermissionException(Message, Code),
        Status.NotInitialized => new StoreNotInitializedException(Message, Code),
        Status.UnsafeSettings => new UnsafeSettingsException(Message, Code),
        Status.InvalidAddress => new InvalidAddressException(Message, Code),
        Status.Overloaded => new StoreOverloadedException(Message, Code),
        Status.Unsupported => new UnsupportedFeatureException(Message, Code),
        Status.AlreadyDone => new AlreadyDoneException(Message, Code),
        Status.Skipped => new JobSkippedException(Message, Code),
        Status.InvalidArgument => new ArgumentException(Message),
        Status.InvalidHandle => new ObjectDisposedException(null, Message),
        _ => new TenureException(Message, Code),
    };

    private static Outcome Copy(Status status, nint message, nint code) =>
        new(status, Marshal.PtrToStringUTF8(message) ?? "", Marshal.PtrToStringUTF8(code) is { Length: > 0 } text ? text : null);
}
