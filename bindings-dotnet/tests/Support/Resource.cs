using System.Transactions;

namespace Tenure.Tests;

/// <summary>The ways in which a provider enlists its connection.</summary>
internal enum Enlisting
{
    /// <summary>Volatile, and in one phase if it is the only one, like Npgsql.</summary>
    SinglePhase,

    /// <summary>Volatile, and always in two phases.</summary>
    TwoPhase,

    Promotable,
    Durable,
}

/// <summary>A database in the ambient transaction. It refuses a promotion, and a second phase unless it always has one.</summary>
/// <param name="way">How it enlists.</param>
/// <param name="end">Receives whether to commit. An exception stands for a lost connection.</param>
internal sealed class Resource(Enlisting way, Action<bool> end) : ISinglePhaseNotification, IPromotableSinglePhaseNotification
{
    public static void Enlist(Enlisting way, Action<bool> end)
    {
        var resource = new Resource(way, end);
        var transaction = Transaction.Current!;
        if (way == Enlisting.SinglePhase)
            transaction.EnlistVolatile(resource, EnlistmentOptions.None);
        else if (way == Enlisting.TwoPhase)
            transaction.EnlistVolatile((IEnlistmentNotification)resource, EnlistmentOptions.None);
        else if (way == Enlisting.Durable)
            transaction.EnlistDurable(Guid.NewGuid(), resource, EnlistmentOptions.None);
        else
            That(transaction.EnlistPromotableSinglePhase(resource));
    }

    public void Initialize()
    {
    }

    public byte[] Promote() => throw new AssertionException("the transaction was promoted");

    public void Prepare(PreparingEnlistment preparingEnlistment)
    {
        if (way == Enlisting.TwoPhase)
            preparingEnlistment.Prepared();
        else
            preparingEnlistment.ForceRollback(new AssertionException("prepared transactions are disabled"));
    }

    public void SinglePhaseCommit(SinglePhaseEnlistment singlePhaseEnlistment)
    {
        try
        {
            end(true);
        }
        catch (IOException error)
        {
            singlePhaseEnlistment.InDoubt(error);
            return;
        }
        singlePhaseEnlistment.Committed();
    }

    public void Commit(Enlistment enlistment)
    {
        end(true);
        enlistment.Done();
    }

    public void Rollback(Enlistment enlistment)
    {
        end(false);
        enlistment.Done();
    }

    public void Rollback(SinglePhaseEnlistment singlePhaseEnlistment)
    {
        end(false);
        singlePhaseEnlistment.Aborted();
    }

    public void InDoubt(Enlistment enlistment) => enlistment.Done();
}
