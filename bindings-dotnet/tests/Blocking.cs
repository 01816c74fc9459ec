using System.Transactions;
using Microsoft.Extensions.DependencyInjection;
using Tenure.Hosting;

namespace Tenure.Tests;

/// <summary>The synchronous calls.</summary>
internal static class Blocking
{
    [Test]
    private static Task EveryKindOfLockWorksWithoutThePool(Sandbox box) => box.Start(LockWithoutThePool).SucceedsAsync();

    private static Task LockWithoutThePool(string url)
    {
        StarveThePool();
        using var store = LockStore.Connect(url);
        var writer = store.Lock("a", LongTtl);
        foreach (var kind in new[] { writer, store.ReadLock("a", LongTtl), store.Semaphore("a", 2, LongTtl), store.MultiLock(["a", "b"], LongTtl) })
        {
            var stopped = false;
            using (var lease = kind.Acquire())
            {
                lease.Stopping.Register(() =>
                {
                    stopped = true;
                    Thread.Sleep(50);
                    throw new IOException("not the concern of Dispose");
                });
                That(writer.TryAcquire() is null);
                _ = lease.InstallFenceAsync();
            }
            That(SpinWait.SpinUntil(() => stopped, WaitLimit) && writer.TryAcquire(WaitLimit)!.Release());
        }

        var election = store.Election("office", LongTtl);
        using (election.Campaign("first"))
            That(election.TryCampaign("second") is null);

        var job = store.Lock("job", LongTtl with { Schedule = Schedule.OncePer(TimeSpan.FromDays(36_500)) });
        job.Acquire().Dispose();
        using (var scope = new TransactionScope(TransactionScopeOption.Required, TimeSpan.Zero))
        {
            job.Acquire().Dispose();
            That(job.Acquire().Complete());
            scope.Complete();
        }
        Throws<AlreadyDoneException>(() => job.Acquire());

        var plain = store.Lock("plain", LongTtl with { Schedule = Schedule.OncePer(TimeSpan.FromDays(36_500)) });
        using (var run = plain.Acquire())
            That(run.Complete());
        Throws<AlreadyDoneException>(() => plain.Acquire());
        return Task.CompletedTask;
    }

    [Test(StoreKind.Redis)]
    private static async Task ALateStoreIsAwaitedWithoutThePool(Sandbox box)
    {
        await box.Server.FreezeAsync();
        var child = box.Start(ConnectWithoutThePool);
        Equal("ready", await child.ReadLineAsync());
        box.Server.Thaw();
        await child.SucceedsAsync();
    }

    private static Task ConnectWithoutThePool(string url)
    {
        StarveThePool();
        using var services = new ServiceCollection().AddTenure(_ => url, abortOnConnectFail: false).BuildServiceProvider();
        var wanted = services.GetRequiredService<LockStore>().Lock("a", LongTtl);
        Throws<StoreUnreachableException>(() => wanted.Acquire(Seconds(0.1)));
        Console.WriteLine("ready");
        wanted.Acquire().Dispose();
        return Task.CompletedTask;
    }

    [Test(StoreKind.Redis)]
    private static async Task ErrorsAreThoseOfTheAsynchronousCalls(Sandbox box)
    {
        var wanted = box.Store.Lock("a", LongTtl);
        var lease = wanted.Acquire();
        Throws<LockBusyException>(() => wanted.Acquire(TimeSpan.Zero));
        Throws<ArgumentOutOfRangeException>(() => wanted.TryAcquire(Seconds(-2)));
        using var cancel = new CancellationTokenSource(100);
        Equal(cancel.Token, Throws<OperationCanceledException>(() => wanted.Acquire(cancel.Token)).CancellationToken);
        That(await box.Store.BreakAsync("a", lease.Token));
        Throws<LeaseLostException>(lease.Dispose);
        That(lease.Lost.IsCancellationRequested);
        lease.Dispose();
        Throws<ObjectDisposedException>(() => lease.Release());
    }

    [Test(StoreKind.Redis)]
    private static async Task ACallbackDoesNotWaitForTheReleaseThatWaitsForIt(Sandbox box)
    {
        var lease = await box.Take("a");
        TaskCompletionSource disposed = new(TaskCreationOptions.RunContinuationsAsynchronously);
        lease.Stopping.Register(() =>
        {
            lease.Dispose();
            disposed.SetResult();
        });
        await box.Server.FreezeAsync();
        var release = lease.ReleaseAsync();
        await disposed.Task.WaitAsync(WaitLimit);
        box.Server.Thaw();
        That(await release);
    }

    private static void StarveThePool()
    {
        That(ThreadPool.SetMaxThreads(2, 2));
        CountdownEvent blocked = new(2);
        for (var index = 0; index < 2; index++)
        {
            ThreadPool.QueueUserWorkItem(_ =>
            {
                blocked.Signal();
                Thread.Sleep(Timeout.Infinite);
            });
        }
        blocked.Wait();
    }
}
