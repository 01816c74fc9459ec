using Tenure.Fenced;

namespace Tenure;

/// <summary>An error of a store or a lease. Each known kind has a subclass. The message contains no secret.</summary>
/// <remarks>
/// Bad input throws <see cref="ArgumentException"/> instead, and the use of a released lease or a disposed store
/// <see cref="ObjectDisposedException"/>.
/// </remarks>
public class TenureException : Exception
{
    /// <summary>Creates an error of no particular kind.</summary>
    /// <param name="message">What failed.</param>
    /// <param name="code">The server's own code for the error.</param>
    public TenureException(string message, string? code = null)
        : base(message) => Code = code;

    private protected TenureException(string message, string? code, Exception? innerException)
        : base(message, innerException) => Code = code;

    /// <summary>The server's own code for the error, such as "WRONGPASS" or "28P01", or null if it gave none.</summary>
    public string? Code { get; }

    /// <summary>The figures in the error of a lease that has run fenced transactions.</summary>
    internal Commits? Commits { get; set; }
}

/// <summary>The lock had another holder for as long as the caller was willing to wait.</summary>
public sealed class LockBusyException(string message, string? code = null) : TenureException(message, code);

/// <summary>The grace period has begun: the lease is about to end, so the work must stop.</summary>
public sealed class LeaseStoppingException(string message, string? code = null) : TenureException(message, code)
{
    /// <inheritdoc cref="LeaseLostException.Committed"/>
    public int Committed => Commits?.Committed ?? 0;

    /// <inheritdoc cref="LeaseLostException.CommitUnknown"/>
    public bool CommitUnknown => Commits?.IsUnknown ?? false;

    /// <inheritdoc/>
    public override string Message => base.Message + Commits?.Clause;
}

/// <summary>The lease was lost, so the work may have overlapped with another holder's.</summary>
public sealed class LeaseLostException(string message, string? code = null) : TenureException(message, code)
{
    /// <summary>How many of the lease's own <c>FencedAsync</c> calls have committed. Read it before you repeat the work.</summary>
    public int Committed => Commits?.Committed ?? 0;

    /// <summary>Whether another one may have committed, or is still open and may commit.</summary>
    public bool CommitUnknown => Commits?.IsUnknown ?? false;

    /// <inheritdoc/>
    public override string Message => base.Message + Commits?.Clause;
}

/// <summary>A fence has seen a later holder. Do not apply the write, or use what was read.</summary>
public sealed class StaleTokenException(string message, string? code = null) : TenureException(message, code);

/// <summary>Another transaction kept the fence locked for too long, so the block of a fenced transaction did not run.</summary>
public sealed class FenceTimeoutException(string message, string? code = null) : TenureException(message, code);

/// <summary>The call cannot be fenced, for example because it is nested or a transaction is open already. The block did not run.</summary>
public sealed class FenceRefusedException(string message, string? code = null, Exception? innerException = null)
    : TenureException(message, code, innerException);

/// <summary>
/// The block of a fenced transaction returned, but it had caught an error that ended the transaction, or ended it itself.
/// </summary>
public sealed class NotCommittedException(string message, string? code = null, Exception? innerException = null)
    : TenureException(message, code, innerException);

/// <summary>The commit of a fenced transaction failed, and may have taken effect. Read the data before you repeat the work.</summary>
public sealed class CommitUnknownException(string message, string? code = null, Exception? innerException = null)
    : TenureException(message, code, innerException);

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
