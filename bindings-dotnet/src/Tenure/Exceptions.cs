namespace Tenure;

/// <summary>An error of a store or a lease. Each known kind has a subclass. The message contains no secret.</summary>
/// <remarks>
/// Bad input throws <see cref="ArgumentException"/> instead, and the use of a released lease or a disposed store
/// <see cref="ObjectDisposedException"/>.
/// </remarks>
/// <param name="message">What failed.</param>
/// <param name="code">The server's own code for the error.</param>
public class TenureException(string message, string? code = null) : Exception(message)
{
    /// <summary>The server's own code for the error, such as "WRONGPASS" or "28P01", or null if it gave none.</summary>
    public string? Code { get; } = code;
}

/// <summary>The lock had another holder for as long as the caller was willing to wait.</summary>
public sealed class LockBusyException(string message, string? code = null) : TenureException(message, code);

/// <summary>The grace period has begun: the lease is about to end, so the work must stop.</summary>
public sealed class LeaseStoppingException(string message, string? code = null) : TenureException(message, code);

/// <summary>The lease was lost, so the work may have overlapped with another holder's.</summary>
public sealed class LeaseLostException(string message, string? code = null) : TenureException(message, code);

/// <summary>A fence has seen a later holder. Do not apply the write, or use what was read.</summary>
public sealed class StaleTokenException(string message, string? code = null) : TenureException(message, code);

/// <summary>The job is not due: it has run in this period, or its minimum interval has not passed.</summary>
public sealed class AlreadyDoneException(string message, string? code = null) : TenureException(message, code);

/// <summary>
/// The job is not due, but may not have run in this period: its record comes from a later period, another schedule or an
/// operator. Log it as a warning.
/// </summary>
public sealed class JobSkippedException(string message, string? code = null) : TenureException(message, code);

/// <summary>The server cannot be reached, did not answer in time, or is not ready to serve.</summary>
public sealed class StoreUnreachableException(string message, string? code = null) : TenureException(message, code);

/// <summary>The TLS handshake failed, for example because a certificate is not trusted.</summary>
public sealed class StoreTlsException(string message, string? code = null) : TenureException(message, code);

/// <summary>The server rejected the credentials, or requires credentials and got none.</summary>
public sealed class StoreAuthenticationException(string message, string? code = null) : TenureException(message, code);

/// <summary>The user lacks a permission.</summary>
public sealed class StorePermissionException(string message, string? code = null) : TenureException(message, code);

/// <summary>The store's tables or container do not exist. See <see cref="LockStore.InitializeAsync"/>.</summary>
public sealed class StoreNotInitializedException(string message, string? code = null) : TenureException(message, code);

/// <summary>The server or this client is at capacity. The call may succeed later.</summary>
public sealed class StoreOverloadedException(string message, string? code = null) : TenureException(message, code);

/// <summary>The server's configuration would break the lock's guarantees.</summary>
public sealed class UnsafeSettingsException(string message, string? code = null) : TenureException(message, code);

/// <summary>The URL is malformed, or names something that does not exist.</summary>
public sealed class InvalidAddressException(string message, string? code = null) : TenureException(message, code);

/// <summary>The store lacks a feature or a guarantee that the caller asked for.</summary>
public sealed class UnsupportedFeatureException(string message, string? code = null) : TenureException(message, code);
