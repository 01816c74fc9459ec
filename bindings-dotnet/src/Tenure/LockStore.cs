using System.Runtime.CompilerServices;
using Tenure.Ambient;
using Tenure.Interop;

namespace Tenure;

/// <summary>A connection to a store. Open one, and share it between all tasks and locks.</summary>
/// <remarks>
/// Cancelling a request other than an acquire ends its task at once, but the request may still take effect. Tickets, fences,
/// administration and reading a leader use at most 16 threads for each store, outside the thread pool. Names and values are
/// stored as UTF-8.
/// </remarks>
public sealed class LockStore : IAsyncDisposable, IDisposable
{
    private const int FirstAttemptMs = 2000;

    private static readonly Workers Connecting = new();

    private LockStore(string url, Action<TenureException>? report) => Connection = new(url, report);

    private LockStore(string url)
        : this(url, report: null) => Connection.Open();

    /// <summary>What the store guarantees, and any warnings about its settings.</summary>
    /// <remarks>If a host has started without its store, this blocks for one attempt to connect, and throws its error.</remarks>
    public Guarantees Guarantees => Connection.Guarantees;

    internal Connection Connection { get; }

    internal Workers Workers { get; } = new();

    internal StoreHandle Handle => Connection.Handle;

    /// <summary>Connects to a store, and refuses one whose settings are unsafe. Broken connections are reopened.</summary>
    /// <param name="url">
    /// For example "rediss://:password@host", "postgres://user@host/database" or the path of a folder. For tests, also with
    /// <c>AddTenure</c>, "memory://NAME" is one store for each name and process.
    /// </param>
    /// <param name="cancellationToken">Cancels the wait for the connection.</param>
    public static Task<LockStore> ConnectAsync(string url, CancellationToken cancellationToken = default)
    {
        Library.Require();
        Arguments.Text(url);
        return Connecting.RunAsync(() => new LockStore(url), cancellationToken);
    }

    /// <summary>The blocking form of <see cref="ConnectAsync"/>. It needs no pool thread.</summary>
    /// <inheritdoc cref="ConnectAsync"/>
    public static LockStore Connect(string url, CancellationToken cancellationToken = default) =>
        ConnectAsync(url, cancellationToken).GetAwaiter().GetResult();

    /// <summary>Tries briefly to connect, so that a wrong configuration is found early, and otherwise leaves that to later calls.</summary>
    /// <remarks>Keep the signature: an older Tenure.Hosting can be installed with this package.</remarks>
    internal static LockStore ConnectOnDemand(string url, Action<TenureException> report)
    {
        Library.Require();
        var store = new LockStore(Arguments.Text(url), report);
        try
        {
            store.Connection.WaitAsync(FirstAttemptMs, retry: false, blocking: true, CancellationToken.None).GetAwaiter().GetResult();
        }
        catch (TenureException error) when (error is not (InvalidAddressException or UnsafeSettingsException or UnsupportedFeatureException))
        {
            // The attempt reports its own error.
        }
        return store;
    }

    /// <summary>Creates the tables or the container that a store needs, and keeps whatever exists.</summary>
    public static Task InitializeAsync(string url, CancellationToken cancellationToken = default)
    {
        Library.Require();
        Arguments.Text(url);
        return Connecting.CheckAsync(() => Native.tenure_client_init_store(url), cancellationToken);
    }

    /// <summary>Returns the SQL that <see cref="InitializeAsync"/> runs, for a migration tool. It sends no request.</summary>
    /// <param name="url">The store's URL, or a scheme alone such as "postgres".</param>
    public static string GetSchema(string url)
    {
        Library.Require();
        Outcome.Check(Native.tenure_client_schema(Arguments.Text(url), out var sql));
        return Results.TakeText(sql);
    }

    /// <summary>Returns the name of a semaphore's slot, for its fence, its status and <see cref="BreakAsync"/>.</summary>
    public static string GetSlotName(string name, int slot)
    {
        Library.Require();
        ArgumentOutOfRangeException.ThrowIfNegative(slot);
        var bytes = Arguments.Bytes(name);
        Outcome.Check(Native.tenure_client_slot_name(bytes, (nuint)bytes.Length, (uint)slot, out var text, out var length));
        return Results.TakeText(text, length);
    }

    /// <summary>Returns an exclusive lock, which is also the writer for the read lock of that name. It sends no request.</summary>
    public DistributedLock Lock(string name, LockOptions? options = null) => new(this, [LockMember.Exclusive(name)], options);

    /// <summary>Returns a lock that readers share. New readers wait behind a waiting writer.</summary>
    public DistributedLock ReadLock(string name, LockOptions? options = null) => new(this, [LockMember.Read(name)], options);

    /// <summary>Returns a semaphore, whose leases are its permits.</summary>
    /// <param name="name">The semaphore's name.</param>
    /// <param name="limit">The most holders at a time, from 1 to 128.</param>
    /// <param name="options">The settings of each permit.</param>
    /// <param name="slotsOnly">
    /// If true, permits and an exclusive lock of the same name do not exclude each other. A store without read locks needs this.
    /// </param>
    public DistributedLock Semaphore(string name, int limit, LockOptions? options = null, bool slotsOnly = false) =>
        new(this, [LockMember.Permit(name, limit, slotsOnly)], options);

    /// <summary>Returns a multi-lock of exclusive locks.</summary>
    public DistributedLock MultiLock(IEnumerable<string> names, LockOptions? options = null)
    {
        ArgumentNullException.ThrowIfNull(names);
        return MultiLock(names.Select(LockMember.Exclusive), options);
    }

    /// <summary>
    /// Returns several locks with different names, of which all or none are acquired. Two multi-locks never deadlock, whatever the
    /// order of their members. The one lease ends when any member's does.
    /// </summary>
    public DistributedLock MultiLock(IEnumerable<LockMember> members, LockOptions? options = null)
    {
        ArgumentNullException.ThrowIfNull(members);
        var all = members.ToArray();
        if (all.Length == 0 || all.Any(member => member is null))
            throw new ArgumentException("A multi-lock needs at least one member, and none may be null.", nameof(members));
        return new(this, all, options);
    }

    /// <summary>Returns an election. It sends no request.</summary>
    public Election Election(string name, LockOptions? options = null) => new(this, name, options);

    /// <summary>Returns a fence in this store. It sends no request.</summary>
    public Fence Fence(string name) => new(this, name);

    /// <summary>Makes a ticket's lease last for at least the TTL from now. It never shortens the lease.</summary>
    /// <param name="ticket">A ticket from this store.</param>
    /// <param name="ttl">By default, the lease's own TTL.</param>
    /// <param name="cancellationToken">Cancels the wait for the answer.</param>
    /// <returns>How long the caller can rely on the lease.</returns>
    /// <exception cref="LeaseLostException">The lease has ended.</exception>
    public Task<TimeSpan> ExtendAsync(Ticket ticket, TimeSpan? ttl = null, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(ticket);
        var ttlMs = Arguments.Duration(ttl);
        return Workers.RunAsync(
            () =>
            {
                Outcome.Check(Native.tenure_client_extend_ticket(Handle, ticket.Expose(), ttlMs, out var remainingMs));
                return Results.Duration(remainingMs);
            },
            cancellationToken);
    }

    /// <summary>Releases a ticket's lease, and never a later holder's.</summary>
    /// <remarks>Inside a <c>TransactionScope</c>, it extends the lease by its TTL, and releases it when the transaction ends.</remarks>
    /// <exception cref="LeaseLostException">The lease had ended, so the work may have overlapped with another's.</exception>
    public Task ReleaseAsync(Ticket ticket, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(ticket);
        if (AmbientTransaction.Find() is { } transaction)
            return Workers.RunAsync(() => transaction.KeepOrRelease(new(Connection, ticket)).OrThrow(cancellationToken), cancellationToken);
        return Workers.CheckAsync(() => Native.tenure_client_release_ticket(Handle, ticket.Expose()), cancellationToken);
    }

    /// <summary>Asks the store who holds a lock.</summary>
    public Task<LockStatus> GetStatusAsync(string name, CancellationToken cancellationToken = default)
    {
        var bytes = Arguments.Bytes(name);
        return Workers.RunAsync(
            () =>
            {
                Outcome.Check(Native.tenure_client_get_status(Handle, bytes, (nuint)bytes.Length, out var report));
                return LockStatus.Take(report).Locks[0];
            },
            cancellationToken);
    }

    /// <summary>
    /// Reads the last run of a scheduled job that was due, or null if none is recorded. Only Redis, PostgreSQL and files keep it.
    /// </summary>
    public Task<JobAttempt?> GetLastAttemptAsync(string name, CancellationToken cancellationToken = default)
    {
        var bytes = Arguments.Bytes(name);
        return Workers.RunAsync(
            () =>
            {
                Outcome.Check(Native.tenure_client_get_last_attempt(Handle, bytes, (nuint)bytes.Length, out var attempt));
                return attempt.Token == 0 ? null : new JobAttempt(attempt);
            },
            cancellationToken);
    }

    /// <summary>Yields the held locks whose names start with the prefix, page by page. A lock can appear twice.</summary>
    public async IAsyncEnumerable<LockStatus> ListAsync(
        string prefix = "", [EnumeratorCancellation] CancellationToken cancellationToken = default)
    {
        var bytes = Arguments.Bytes(prefix);
        byte[]? cursor = null;
        do
        {
            (var page, cursor) = await Workers.RunAsync(ReadPage, cancellationToken).ConfigureAwait(false);
            foreach (var status in page)
                yield return status;
        }
        while (cursor is not null);

        (LockStatus[], byte[]?) ReadPage()
        {
            Outcome.Check(Native.tenure_client_list(
                Handle, bytes, (nuint)bytes.Length, cursor, (nuint)(cursor?.Length ?? 0), out var report));
            return LockStatus.Take(report);
        }
    }

    /// <summary>
    /// Frees the grant with this token, and returns whether it existed. Its holder finds out at its next renewal, so two holders
    /// can overlap.
    /// </summary>
    public Task<bool> BreakAsync(string name, long token, CancellationToken cancellationToken = default)
    {
        var bytes = Arguments.Bytes(name);
        Arguments.Token(token);
        return Workers.RunAsync(
            () =>
            {
                Outcome.Check(Native.tenure_client_break_lock(Handle, bytes, (nuint)bytes.Length, token, out var freed));
                return freed != 0;
            },
            cancellationToken);
    }

    /// <summary>
    /// Makes later requests throw <see cref="ObjectDisposedException"/>. Leases, observers and waits that have begun go on, and
    /// the connections are closed after the last of them.
    /// </summary>
    public void Dispose() => Connection.Dispose();

    /// <inheritdoc cref="Dispose"/>
    public ValueTask DisposeAsync()
    {
        Dispose();
        return ValueTask.CompletedTask;
    }
}
