using System.Runtime.CompilerServices;
using Tenure.Interop;

namespace Tenure;

/// <summary>A lock whose holder is the leader, and publishes a value such as its address.</summary>
public sealed class Election
{
    private readonly LockStore store;
    private readonly byte[] name;
    private readonly Requester requester;

    internal Election(LockStore store, string name, LockOptions? options)
    {
        if (options?.Schedule is not null)
            throw new ArgumentException("An election cannot have a schedule.", nameof(options));
        this.store = store;
        this.name = Arguments.Bytes(name);
        Name = name;
        requester = new(new(store.Connection, [LockMember.Exclusive(name)], IsCampaign: true), options);
    }

    /// <summary>The election's name.</summary>
    public string Name { get; }

    /// <summary>Waits for the leadership with the default timeout, and publishes the value.</summary>
    public Task<Leadership> CampaignAsync(string value, CancellationToken cancellationToken) =>
        CampaignAsync(value, null, cancellationToken);

    /// <summary>Waits for the leadership, without holding a thread, and publishes the value.</summary>
    /// <param name="value">What observers see, such as this process's address.</param>
    /// <param name="timeout">
    /// How long to wait. <see cref="Timeout.InfiniteTimeSpan"/> sets no limit. Nor does null, except that it is one TTL inside a
    /// <c>TransactionScope</c>.
    /// </param>
    /// <param name="cancellationToken">Cancels the wait. It has no effect on a leadership that was granted.</param>
    /// <exception cref="LockBusyException">There was still another leader after the timeout.</exception>
    public async Task<Leadership> CampaignAsync(
        string value, TimeSpan? timeout = null, CancellationToken cancellationToken = default) =>
        Hold(await WaitAsync(value, timeout, blocking: false, cancellationToken).ConfigureAwait(false), value, cancellationToken);

    /// <summary>
    /// Like <see cref="CampaignAsync(string, TimeSpan?, CancellationToken)"/>, but returns null if there is another leader, and
    /// by default does not wait.
    /// </summary>
    public async Task<Leadership?> TryCampaignAsync(
        string value, TimeSpan timeout = default, CancellationToken cancellationToken = default)
    {
        var acquisition = await WaitAsync(value, timeout, blocking: false, cancellationToken).ConfigureAwait(false);
        return acquisition.IsBusy ? null : Hold(acquisition, value, cancellationToken);
    }

    /// <summary>
    /// Campaigns, runs the work, and resigns when the work has ended. The rules are those of
    /// <see cref="DistributedLock.RunAsync"/>.
    /// </summary>
    public async Task RunAsync(
        string value,
        Func<Leadership, CancellationToken, Task> work,
        TimeSpan? timeout = null,
        CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(work);
        var leadership = await CampaignAsync(value, timeout, cancellationToken).ConfigureAwait(false);
        await Scope.RunAsync(leadership, work, cancellationToken).ConfigureAwait(false);
    }

    /// <summary>Like <see cref="RunAsync"/>, and returns the work's result. Where that throws, the result is dropped.</summary>
    /// <inheritdoc cref="RunAsync"/>
    public Task<T> RunWithResultAsync<T>(
        string value,
        Func<Leadership, CancellationToken, Task<T>> work,
        TimeSpan? timeout = null,
        CancellationToken cancellationToken = default) =>
        Scope.WithResultAsync(work, plain => RunAsync(value, plain, timeout, cancellationToken));

    /// <summary>The blocking form of <see cref="CampaignAsync(string, CancellationToken)"/>. It needs no pool thread.</summary>
    /// <inheritdoc cref="CampaignAsync(string, CancellationToken)"/>
    public Leadership Campaign(string value, CancellationToken cancellationToken) => Campaign(value, null, cancellationToken);

    /// <summary>The blocking form of <see cref="CampaignAsync(string, TimeSpan?, CancellationToken)"/>. It needs no pool thread.</summary>
    /// <inheritdoc cref="CampaignAsync(string, TimeSpan?, CancellationToken)"/>
    public Leadership Campaign(string value, TimeSpan? timeout = null, CancellationToken cancellationToken = default) =>
        Hold(WaitAsync(value, timeout, blocking: true, cancellationToken).GetAwaiter().GetResult(), value, cancellationToken);

    /// <summary>The blocking form of <see cref="TryCampaignAsync"/>. It needs no pool thread.</summary>
    /// <inheritdoc cref="TryCampaignAsync"/>
    public Leadership? TryCampaign(string value, TimeSpan timeout = default, CancellationToken cancellationToken = default)
    {
        var acquisition = WaitAsync(value, timeout, blocking: true, cancellationToken).GetAwaiter().GetResult();
        return acquisition.IsBusy ? null : Hold(acquisition, value, cancellationToken);
    }

    /// <summary>Reads the leader from the store, and returns null if there is none.</summary>
    public Task<Leader?> GetLeaderAsync(CancellationToken cancellationToken = default) => store.Workers.RunAsync(
        () =>
        {
            Outcome.Check(Native.tenure_client_get_leader(store.Handle, name, (nuint)name.Length, out var leader));
            return Leader.Take(leader);
        },
        cancellationToken);

    /// <summary>
    /// Yields the current leader, if there is one, and then each new leader or value, and null when a leadership ends. The store
    /// is read about once a second. The sequence ends only with an exception, as when it is cancelled.
    /// </summary>
    public async IAsyncEnumerable<Leader?> ObserveAsync([EnumeratorCancellation] CancellationToken cancellationToken = default)
    {
        await store.Connection.WaitAsync(Arguments.Forever, retry: true, blocking: false, cancellationToken).ConfigureAwait(false);
        Outcome.Check(Native.tenure_client_observe(store.Handle, name, (nuint)name.Length, out var observer));
        using (observer)
        {
            while (true)
            {
                var next = Completions.RunAsync(
                    (canceller, completion, data) => Native.tenure_client_observer_next_async(observer, canceller, completion, data),
                    blocking: false,
                    cancellationToken);
                yield return (await next.ConfigureAwait(false)).OrThrow(cancellationToken).Leader;
            }
        }
    }

    private Task<Acquisition> WaitAsync(string value, TimeSpan? timeout, bool blocking, CancellationToken cancellationToken)
    {
        var bytes = Arguments.Bytes(value);
        NestedLocks.Check(store, [LockMember.Exclusive(Name)]);
        return requester.WaitAsync(
            (options, timeoutMs, completion, data) => Native.tenure_client_campaign_async(
                store.Handle, name, (nuint)name.Length, bytes, (nuint)bytes.Length, options, timeoutMs, completion, data),
            timeout,
            blocking,
            cancellationToken);
    }

    private Leadership Hold(Acquisition acquisition, string value, CancellationToken cancellationToken)
    {
        var leadership = new Leadership(acquisition.OrThrow(cancellationToken), store);
        if (!acquisition.Grant!.IsKept)
            return leadership;

        // A reused lease has the value of the earlier campaign.
        try
        {
            leadership.Proclaim(value);
            return leadership;
        }
        catch
        {
            leadership.Dispose();
            throw;
        }
    }
}
