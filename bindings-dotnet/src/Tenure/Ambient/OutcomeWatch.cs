using System.Diagnostics.CodeAnalysis;
using System.Transactions;

namespace Tenure.Ambient;

/// <summary>Follows a transaction to its end, and can veto its commit, without changing how its databases commit.</summary>
/// <remarks>
/// Npgsql enlists as a volatile resource, and commits in one phase only if it is the only one. So this enlists in phase 0, which
/// does not count. That phase hears of the outcome before the databases do, so the end is <c>TransactionCompleted</c>.
/// </remarks>
/// <param name="transaction">Its methods take a lock that it also holds at the end, so call them under no other lock.</param>
/// <param name="getVeto">Returns the reason to roll back, if there is one.</param>
/// <param name="decided">Receives whether the transaction commits. It is called once, on the thread that then ends it.</param>
/// <param name="ended">Is called once, after the databases have committed or rolled back.</param>
[SuppressMessage("Design", "CA1001", Justification = "The timer is disposed of when the transaction ends.")]
internal sealed class OutcomeWatch(Transaction transaction, Func<Exception?> getVeto, Action<bool> decided, Action ended)
    : IEnlistmentNotification
{
    /// <summary>The end is never reported if an earlier handler throws, so it is assumed this long after the outcome.</summary>
    private static readonly TimeSpan EndTimeout = TimeSpan.FromSeconds(30);

    private int isEnlisted;
    private int isDecided;
    private int hasEnded;
    private volatile Timer? overdue;

    /// <summary>If the transaction has ended already, this reports that before it returns.</summary>
    public void Start()
    {
        try
        {
            transaction.TransactionCompleted += OnCompleted;
        }
        catch (ObjectDisposedException)
        {
            Decide(commits: false);
            End();
            return;
        }

        try
        {
            // The caller's object may belong to a dependent transaction, which is disposed of before the commit.
            transaction = transaction.Clone();
        }
        catch (InvalidOperationException)
        {
            // The transaction is ending, and it is too late for a veto.
        }
    }

    /// <summary>Makes the commit ask for a veto, also if it has asked once and is now waiting for a dependent transaction.</summary>
    public void Enlist()
    {
        if (Volatile.Read(ref isDecided) != 0 || Interlocked.Exchange(ref isEnlisted, 1) != 0)
            return;
        try
        {
            transaction.EnlistVolatile(this, EnlistmentOptions.EnlistDuringPrepareRequired);
        }
        catch (Exception error) when (error is TransactionException or InvalidOperationException)
        {
            // The transaction is ending, and it is too late for a veto.
        }
    }

    public void Prepare(PreparingEnlistment preparingEnlistment)
    {
        Volatile.Write(ref isEnlisted, 0);
        if (getVeto() is not { } veto)
        {
            preparingEnlistment.Prepared();
            return;
        }
        Decide(commits: false);
        preparingEnlistment.ForceRollback(veto);
    }

    public void Commit(Enlistment enlistment) => Acknowledge(enlistment, commits: true);

    public void Rollback(Enlistment enlistment) => Acknowledge(enlistment, commits: false);

    public void InDoubt(Enlistment enlistment) => Acknowledge(enlistment, commits: false);

    private void Acknowledge(Enlistment enlistment, bool commits)
    {
        Decide(commits);
        enlistment.Done();
    }

    private void OnCompleted(object? sender, TransactionEventArgs completed)
    {
        Decide(completed.Transaction!.TransactionInformation.Status == TransactionStatus.Committed);
        End();
    }

    private void Decide(bool commits)
    {
        if (Interlocked.Exchange(ref isDecided, 1) != 0)
            return;
        decided(commits);
        overdue = new(_ => End(), null, EndTimeout, Timeout.InfiniteTimeSpan);
    }

    private void End()
    {
        overdue?.Dispose();
        if (Interlocked.Exchange(ref hasEnded, 1) == 0)
            ended();
    }
}
