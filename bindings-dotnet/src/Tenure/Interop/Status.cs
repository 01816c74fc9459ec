namespace Tenure.Interop;

/// <summary>The values of <c>tenure_client_status</c> that this package tells apart.</summary>
internal enum Status
{
    Ok = 0,
    Busy = 1,
    Cancelled = 2,
    Stopping = 3,
    LeaseLost = 4,
    StaleToken = 5,
    Unconfirmed = 6,
    Unreachable = 16,
    Tls = 17,
    Authentication = 18,
    Permission = 19,
    NotInitialized = 20,
    UnsafeSettings = 21,
    InvalidAddress = 22,
    Overloaded = 23,
    Unsupported = 24,
    InvalidArgument = 48,
    InvalidHandle = 49,
    AlreadyDone = 64,
    Skipped = 65,
}
