using System.Globalization;
using System.Transactions;
using static Tenure.Tests.Scopes;

namespace Tenure.Tests;

/// <summary>Which leases a transaction keeps, and until when.</summary>
internal static class ScopeEndings
{
    private static readonly bool[] Both = [true, false];

    [DatabaseTest(DatabaseKind.Postgres)]
    private static async Task ConcurrentDepositsAreAllKept(Bank bank)
    {
        const int Deposits = 5;
        await Task.WhenAll(Enumerable.Range(0, Bank.PoolSize).Select(client => Task.Run(async () =>
        {
            for (var count = 0; count < Deposits; count++)
                await Deposit(client % 2 == 0 ? Enlisting.SinglePhase : Enlisting.TwoPhase);
        })));
        await bank.HasBalance(Bank.PoolSize * Deposits);

        async Task Deposit(Enlisting way)
        {
            await using var connection = await bank.Source.OpenConnectionAsync();
            using var scope = Flowing();
            await connection.QueryAsync("BEGIN");
            Resource.Enlist(way, commits => connection.QueryAsync(commits ? "COMMIT" : "ROLLBACK").Wait());
            await using (await bank.Lock.AcquireAsync())
            {
                var balance = int.Parse(await connection.QueryAsync(Sql.ReadBalance), CultureInfo.InvariantCulture);
                await connection.QueryAsync($"UPDATE accounts SET balance = {balance + 1}");
            }
            await Task.Delay(20);
            scope.Complete();
        }
    }

    [Test]
    private static Task ALeaseIsKeptUntilTheDatabaseHasEndedItsTransaction(Sandbox box) => OnOwnThread(() =>
    {
        foreach (var way in Enum.GetValues<Enlisting>())
        {
            foreach (var commits in Both)
            {
                (bool Commits, bool IsTaken)? seen = null;
                using (var scope = OnThisThread())
                {
                    box.Store.Lock("a", LongTtl).Acquire().Dispose();
                    Resource.Enlist(way, outcome => seen = (outcome, box.IsTaken("a")));
                    if (commits)
                        scope.Complete();
                }
                Equal((commits, true), seen);
                That(!box.IsTaken("a"));
            }
        }
    });

    [Test(StoreKind.Redis)]
    private static async Task EveryEndOfAnExclusiveLeaseKeepsIt(Sandbox box)
    {
        var wanted = box.Store.Lock("a", LongTtl);
        Func<Task>[] uses =
        [
            () => PassThrough(wanted),
            () => ThrowsAsync<IOException>(() => wanted.RunAsync((_, _) => throw new IOException())),
            async () => That(await (await wanted.AcquireAsync()).ReleaseAsync()),
            async () => That((await wanted.TryAcquireAsync())!.Release()),
            async () => That(await (await wanted.AcquireAsync()).CompleteAsync()),
            () => PassThrough(box.Store.MultiLock(["b", "a"], LongTtl)),
            () => PassThrough(box.Store.MultiLock([LockMember.Read("b"), LockMember.Exclusive("a")], LongTtl)),
            () => box.Store.Election("a", LongTtl).RunAsync("", (_, _) => Task.CompletedTask),
        ];
        foreach (var use in uses)
        {
            using (Flowing())
            {
                await use();
                That(box.IsTaken("a"));
            }
            That(!box.IsTaken("a") && !box.IsTaken("b"));
        }
    }

    [Test(StoreKind.Redis)]
    private static async Task AReleasedTicketIsKept(Sandbox box)
    {
        var ticket = await (await box.Take("a")).DetachAsync();
        using (Flowing())
        {
            var waiting = box.Store.Lock("a", LongTtl).AcquireAsync(Timeout.InfiniteTimeSpan);
            await box.Store.ReleaseAsync(ticket);
            That(box.IsTaken("a"));
            await ThrowsAsync<LockBusyException>(() => waiting, "keeps \"a\"");
            await ThrowsAsync<LeaseLostException>(() => box.Store.ReleaseAsync(ticket));
        }
        That(!box.IsTaken("a"));

        using (Flowing())
            await ThrowsAsync<LeaseLostException>(() => box.Store.ReleaseAsync(ticket));

        var late = await (await box.Take("a")).DetachAsync();
        using (Flowing())
        {
            Transaction.Current!.Rollback();
            await box.Store.ReleaseAsync(late);
            That(!box.IsTaken("a"));
        }
    }

    [Test(StoreKind.Redis)]
    private static async Task AKeptTicketThatExpiresRollsTheTransactionBack(Sandbox box)
    {
        var ticket = await (await box.Take("a", new() { Ttl = Seconds(10) })).DetachAsync();
        var scope = Flowing();
        await box.Store.ReleaseAsync(ticket);
        await Eventually(async () => !await box.IsHeld("a"));
        scope.Complete();
        That(Throws<TransactionAbortedException>(scope.Dispose).InnerException is LeaseLostException);
    }

    [Test]
    private static async Task ReadersAndPermitsAreNotKept(Sandbox box)
    {
        using var scope = Flowing();
        await PassThrough(box.Store.ReadLock("a", LongTtl));
        await PassThrough(box.Store.Semaphore("a", 1, LongTtl));
        That(!box.IsTaken("a"));
        await PassThrough(box.Store.Lock("a", LongTtl));
    }

    [Test(StoreKind.Folder)]
    private static Task ALeaseThatEndsAfterCompleteIsKept(Sandbox box) => OnOwnThread(() =>
    {
        foreach (var begin in new Func<TransactionScope>[] { OnThisThread, () => Flowing() })
        {
            var earlier = box.Store.Lock("earlier", LongTtl).Acquire();
            using (var scope = begin())
            {
                using (earlier)
                using (box.Store.Lock("inside", LongTtl).Acquire())
                    scope.Complete();
                box.Store.Lock("later", LongTtl).Acquire().Dispose();
                That(box.IsTaken("earlier") && box.IsTaken("inside") && box.IsTaken("later"));
            }
            That(Transaction.Current is null && !box.IsTaken("earlier") && !box.IsTaken("inside") && !box.IsTaken("later"));
        }
    });

    [Test(StoreKind.Folder)]
    private static Task ALeaseThatEndsAfterCompleteAndARollbackIsReleased(Sandbox box) => OnOwnThread(() =>
    {
        foreach (var begin in new Func<TransactionScope>[] { OnThisThread, () => Flowing() })
        {
            var scope = begin();
            var transaction = Transaction.Current!;
            using (box.Store.Lock("a", LongTtl).Acquire())
            {
                scope.Complete();
                transaction.Rollback();
            }
            Throws<TransactionAbortedException>(scope.Dispose);
            That(Transaction.Current is null && !box.IsTaken("a"));
        }
    });

    [Test(StoreKind.Folder)]
    private static Task AScopeWithoutAsyncFlowKeepsALeaseThatEndsOnAnotherThread(Sandbox box) => OnOwnThread(() =>
    {
        using (OnThisThread())
        {
            box.Store.Lock("a", LongTtl).RunAsync((_, stopping) => Task.Delay(10, stopping)).GetAwaiter().GetResult();
            That(box.IsTaken("a"));
        }
        That(!box.IsTaken("a"));
    });

    [Test(StoreKind.Folder)]
    private static async Task ALeaseThatOutlivesTheScopeIsNotEndedByIt(Sandbox box)
    {
        Lease first, reused;
        using (Flowing())
        {
            first = await box.Take("first");
            await PassThrough(box.Store.Lock("reused", LongTtl));
            reused = await box.Take("reused");
        }
        That(box.IsTaken("first") && box.IsTaken("reused") && !reused.Stopping.IsCancellationRequested);
        That(await first.ReleaseAsync() && await reused.ReleaseAsync());
        That(!box.IsTaken("first") && !box.IsTaken("reused"));
    }

    [Test(StoreKind.Folder)]
    private static async Task EachNestedScopeKeepsForItsOwnTransaction(Sandbox box)
    {
        using (Flowing())
        {
            foreach (var option in Enum.GetValues<TransactionScopeOption>())
            {
                var outer = await box.Take($"outer {option}");
                using (var inner = Flowing(option))
                {
                    await PassThrough(box.Store.Lock($"{option}", LongTtl));
                    await outer.DisposeAsync();
                    Equal(option != TransactionScopeOption.Suppress, box.IsTaken($"{option}"));
                    inner.Complete();
                }
                Equal(option == TransactionScopeOption.Required, box.IsTaken($"{option}"));
                That(box.IsTaken($"outer {option}"));
            }
        }
        That(await box.Store.ListAsync().GetAsyncEnumerator().MoveNextAsync() is false);
    }

    [Test(StoreKind.Folder)]
    private static async Task ATimeoutReleasesKeptLeasesButNoneThatIsInUse(Sandbox box)
    {
        var (idle, used) = (await box.Take("idle"), await box.Take("used"));
        using var scope = new TransactionScope(TransactionScopeOption.Required, Seconds(2), TransactionScopeAsyncFlowOption.Enabled);
        await idle.DisposeAsync();
        await used.DisposeAsync();
        await using (var lease = await box.Take("used"))
        {
            await Eventually(() => Transaction.Current!.TransactionInformation.Status == TransactionStatus.Aborted);
            await Eventually(() => !box.IsTaken("idle"));
            That(lease.IsHeld && box.IsTaken("used"));
        }
        That(!box.IsTaken("used"));
    }

    [Test]
    private static async Task ALostLeaseRollsTheTransactionBack(Sandbox box)
    {
        foreach (var endsFirst in Both)
        {
            bool? hasCommitted = null;
            var scope = Flowing();
            Resource.Enlist(Enlisting.SinglePhase, commits => hasCommitted = commits);
            await PassThrough(box.Store.Lock("other", LongTtl));
            var lease = await box.Take("lost", LongTtl with { AtMost = Seconds(1) });
            if (!endsFirst)
                await Eventually(() => !lease.IsHeld);
            var end = lease.DisposeAsync().AsTask();
            await end.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            That(endsFirst || end.Exception?.InnerException is LeaseLostException);

            await Eventually(() => lease.Lost.IsCancellationRequested);
            await ThrowsAsync<LeaseLostException>(() => box.Take("lost"));
            scope.Complete();
            var error = Throws<TransactionAbortedException>(scope.Dispose);
            Contains("\"lost\"", (error.InnerException as LeaseLostException)?.Message);
            That(hasCommitted == false && !box.IsTaken("other"));
        }
    }

    [Test(StoreKind.Folder)]
    private static async Task ALossInADependentTransactionRollsBackACommitThatWaitsForIt(Sandbox box)
    {
        using var transaction = new CommittableTransaction(TransactionManager.MaximumTimeout);
        using var dependent = transaction.DependentClone(DependentCloneOption.BlockCommitUntilComplete);
        Task commit;
        using (var scope = new TransactionScope(dependent, TransactionScopeAsyncFlowOption.Enabled))
        {
            await PassThrough(box.Store.Lock("before", LongTtl));
            commit = Task.Factory.FromAsync(transaction.BeginCommit, transaction.EndCommit, null);
            var lease = await box.Take("lost", LongTtl with { AtMost = Seconds(1) });
            await Eventually(() => !lease.IsHeld);
            Throws<LeaseLostException>(lease.Dispose);
            scope.Complete();
        }
        dependent.Complete();
        await ThrowsAsync<TransactionAbortedException>(() => commit);
    }

    [Test(StoreKind.Folder)]
    private static async Task ALossRollsBackIfTheFirstRequestWasInADependentTransaction(Sandbox box)
    {
        var scope = Flowing();
        using (var dependent = Transaction.Current!.DependentClone(DependentCloneOption.BlockCommitUntilComplete))
        {
            using (var inner = new TransactionScope(dependent, TransactionScopeAsyncFlowOption.Enabled))
            {
                await PassThrough(box.Store.ReadLock("reader", LongTtl));
                inner.Complete();
            }
            dependent.Complete();
        }

        var lease = await box.Take("lost", LongTtl with { AtMost = Seconds(1) });
        await Eventually(() => !lease.IsHeld);
        Throws<LeaseLostException>(lease.Dispose);
        scope.Complete();
        Throws<TransactionAbortedException>(scope.Dispose);
    }

    [Test(StoreKind.Redis)]
    private static async Task ALossThatOnlyTheStoreKnowsRollsTheTransactionBack(Sandbox box)
    {
        bool? hasCommitted = null;
        var scope = Flowing();
        Resource.Enlist(Enlisting.SinglePhase, commits => hasCommitted = commits);
        var token = await box.Store.Lock("broken", LongTtl).RunWithResultAsync((lease, _) => Task.FromResult(lease.Token));
        That(await box.Store.BreakAsync("broken", token));

        scope.Complete();
        var error = Throws<TransactionAbortedException>(scope.Dispose);
        Contains("\"broken\"", (error.InnerException as LeaseLostException)?.Message);
        That(hasCommitted == false);
    }

    [Test(StoreKind.Redis)]
    private static async Task ALossDuringTheCommitIsLogged(Sandbox box)
    {
        var name = $"{Guid.NewGuid()}";
        using var warnings = new Warnings(name);
        using (var scope = Flowing())
        {
            var token = await box.Store.Lock(name, LongTtl).RunWithResultAsync((lease, _) => Task.FromResult(lease.Token));
            Resource.Enlist(Enlisting.SinglePhase, _ => That(box.Store.BreakAsync(name, token).GetAwaiter().GetResult()));
            scope.Complete();
        }
        await warnings.Include("a transaction kept");
    }

    [Test(StoreKind.Folder)]
    private static Task AnEarlierHandlerOfTheEndCanTakeTheLock(Sandbox box) => OnOwnThread(() =>
    {
        var wanted = box.Store.Lock("a", LongTtl);
        foreach (var commits in Both)
        {
            var hasLocked = false;
            using (var scope = OnThisThread())
            {
                Transaction.Current!.TransactionCompleted += (_, _) => hasLocked = wanted.TryAcquire()?.Release() == true;
                wanted.Acquire().Dispose();
                if (commits)
                    scope.Complete();
            }
            That(hasLocked && !box.IsTaken("a"));
        }
    });

    [Test(StoreKind.Folder)]
    private static async Task AnEarlierHandlerThatThrowsLeaksNoLease(Sandbox box)
    {
        await OnOwnThread(() =>
        {
            var scope = OnThisThread();
            Transaction.Current!.TransactionCompleted += (_, _) => throw new IOException();
            box.Store.Lock("a", LongTtl).Acquire().Dispose();
            Throws<IOException>(scope.Dispose);
        });
        await Eventually(() => !box.IsTaken("a"));
    }

    [DatabaseTest(DatabaseKind.Postgres)]
    private static async Task AFencedTransactionInASuppressedScopeIsNotKept(Bank bank)
    {
        using (Flowing())
        {
            using (Flowing(TransactionScopeOption.Suppress))
                await bank.Lock.FencedAsync(bank.Source, Sql.DepositUnderLock);
            await bank.IsUnlocked();
        }
        await bank.HasBalance(1);
    }
}
