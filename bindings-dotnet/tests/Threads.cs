namespace Tenure.Tests;

/// <summary>Threads, the thread pool and the exit. Each test measures a process of its own.</summary>
internal static class Threads
{
    private const int Waiters = 1000;

    [Test]
    private static Task AThousandWaitersForOneNameNeedFewThreads(Sandbox box) => box.Start(WaitForOneName).SucceedsAsync();

    [Test]
    private static Task AThousandWaitersForAThousandNamesNeedFewThreads(Sandbox box) => box.Start(WaitForManyNames).SucceedsAsync();

    private static Task WaitForOneName(string url) => Wait(url, names: 1, granted: 5);

    private static Task WaitForManyNames(string url) => Wait(url, names: Waiters, granted: Waiters / 2);

    private static async Task Wait(string url, int names, int granted)
    {
        That(ThreadPool.SetMaxThreads(4, 4));
        await using var store = await LockStore.ConnectAsync(url);
        var locks = Enumerable.Range(0, names).Select(index => store.Lock($"name {index}", LongTtl)).ToArray();
        var holders = await Task.WhenAll(locks.Select(wanted => wanted.AcquireAsync()));
        // The threads of these grants are still ending. Stay clear of the limit, since the counter adds one.
        await Eventually(() => CountThreads() < 45);
        using var cancel = new CancellationTokenSource();
        Task[] waiters = [];
        await OnFewThreads(async () =>
        {
            waiters = Enumerable.Range(0, Waiters)
                .Select(index => locks[index % names].RunAsync((_, _) => Task.CompletedTask, null, index < granted ? default : cancel.Token))
                .ToArray();
            await Task.Delay(Seconds(2));
            That(!waiters.Any(waiter => waiter.IsCompleted));
            await cancel.CancelAsync();
            await Eventually(() => waiters[granted..].All(waiter => waiter.IsCanceled));
        });

        // A folder's grant has a thread while it writes.
        await (names > 1 && store.Guarantees.Tenancy == Tenancy.Session ? Grant() : OnFewThreads(Grant));

        async Task Grant()
        {
            await Task.WhenAll(holders.Select(holder => holder.ReleaseAsync()));
            await Task.WhenAll(waiters[..granted]);
        }
    }

    [Test(StoreKind.Redis)]
    private static Task AFrozenServerUsesUpNoThreads(Sandbox box) => WithFreeze(box, AskAFrozenServer);

    private static Task AskAFrozenServer(string url) => OnFewThreads(async () =>
    {
        await using var store = await LockStore.ConnectAsync(url);
        await AwaitFreeze();
        using var cancel = new CancellationTokenSource();
        var calls = Enumerable.Range(0, 200).Select(_ => store.GetStatusAsync("frozen", cancel.Token)).ToArray();
        await Task.Delay(Seconds(1));
        cancel.Cancel();
        That(calls.All(call => call.IsCompleted) && calls[^1].IsCanceled);
    });

    [Test(StoreKind.Redis)]
    private static Task AFenceCallInFlightBlocksNoThread(Sandbox box) => WithFreeze(box, ReleaseDuringAFenceCall);

    private static async Task ReleaseDuringAFenceCall(string url)
    {
        await using var store = await LockStore.ConnectAsync(url);
        var options = LongTtl with { AttemptTimeout = null };
        var leases = await Task.WhenAll(Enumerable.Range(0, 5).Select(index => store.Lock($"fenced {index}", options).AcquireAsync()));
        await AwaitFreeze();

        // A release that blocked would return as the fence call times out. So might one on a stalled machine, but not five.
        foreach (var lease in leases)
        {
            var check = lease.CheckFenceAsync();
            await Task.Delay(200);
            var release = lease.ReleaseAsync();
            That(!lease.IsHeld);
            if (await Task.WhenAny(check, Task.Delay(500)) != check)
            {
                That(!await release && check.IsFaulted);
                return;
            }
        }
        throw new AssertionException("each release blocked its caller");
    }

    [Test(StoreKind.Folder)]
    private static Task StoppingIsCancelledWhenThePoolIsStarved(Sandbox box) => box.Start(Starve).SucceedsAsync();

    private static async Task Starve(string url)
    {
        That(ThreadPool.SetMaxThreads(2, 2));
        await using var store = await LockStore.ConnectAsync(url);
        var lease = await store.Lock("starved", new() { AtMost = Seconds(5) }).AcquireAsync();
        await Task.Factory.StartNew(
            () =>
            {
                ManualResetEventSlim finish = new();
                for (var index = 0; index < 10; index++)
                    ThreadPool.QueueUserWorkItem(_ => finish.Wait());
                var signalled = lease.Stopping.WaitHandle.WaitOne(WaitLimit) && lease.Lost.WaitHandle.WaitOne(WaitLimit);
                var starved = ThreadPool.PendingWorkItemCount > 0;
                finish.Set();
                That(signalled && starved);
            },
            CancellationToken.None,
            TaskCreationOptions.LongRunning,
            TaskScheduler.Default);
    }

    [Test(StoreKind.Folder)]
    private static Task UserCodeRunsOnOrdinaryThreads(Sandbox box) => box.Start(InspectThreads).SucceedsAsync();

    // This blocks instead of awaiting, so that the first thread of the pool is started by a completion.
    private static Task InspectThreads(string url)
    {
        static string Blocked() => File.ReadLines("/proc/thread-self/status").Single(line => line.StartsWith("SigBlk", StringComparison.Ordinal));
        static (bool, string) Inspect() => (Thread.CurrentThread.IsThreadPoolThread, Blocked());
        TaskCompletionSource<(bool, string)> callback = new(), handler = new();
        using var subscription = TenureLog.Subscribe(TenureLogLevel.Error, _ => handler.TrySetResult(Inspect()));
        using var store = LockStore.ConnectAsync(url).Result;
        var options = new LockOptions { AtMost = Seconds(3) };
        var holder = store.Lock("inspected", options).AcquireAsync().Result;
        holder.Stopping.Register(() => callback.SetResult(Inspect()));
        var continuation = store.Lock("inspected", options).AcquireAsync()
            .ContinueWith(_ => Inspect(), default, TaskContinuationOptions.ExecuteSynchronously, TaskScheduler.Default);
        Equal(Blocked(), continuation.Result.Item2);
        Equal(Blocked(), callback.Task.Result.Item2);
        Equal((false, Blocked()), handler.Task.Result);
        That(continuation.Result.Item1 && !callback.Task.Result.Item1);
        return Task.CompletedTask;
    }

    [Test]
    private static async Task AProcessCanExitWhileTheLibraryCallsBack(Sandbox box)
    {
        for (var round = 0; round < 2; round++)
        {
            await box.Start(ReturnWhileBusy).SucceedsAsync();
            await box.Start(ExitFromAHandler).SucceedsAsync();
        }
    }

    private static async Task ReturnWhileBusy(string url)
    {
        TenureLog.Subscribe(TenureLogLevel.Debug, _ => { });
        var store = await LockStore.ConnectAsync(url);
        var passes = Enumerable.Range(0, 200).Select(index => PassThrough(store.Lock($"{Environment.ProcessId} {index}")));
        await await Task.WhenAny(passes);
    }

    private static async Task ExitFromAHandler(string url)
    {
        TenureLog.Subscribe(TenureLogLevel.Debug, _ => Environment.Exit(0));
        await ReturnWhileBusy(url);
        await Task.Delay(WaitLimit);
        throw new AssertionException("the handler did not end the process");
    }

    private static async Task WithFreeze(Sandbox box, Func<string, Task> role)
    {
        var child = box.Start(role);
        Equal("ready", await child.ReadLineAsync());
        await box.Server.FreezeAsync();
        child.CloseInput();
        await child.SucceedsAsync();
    }

    private static async Task AwaitFreeze()
    {
        Console.WriteLine("ready");
        await Console.In.ReadToEndAsync();
    }

    private static int CountThreads() => Directory.GetDirectories("/proc/self/task").Length;

    private static async Task OnFewThreads(Func<Task> work)
    {
        // On a busy machine the pool would grow by itself. Waiters that blocked its threads could then never finish.
        That(ThreadPool.SetMaxThreads(4, 4));
        var (most, finished) = (0, false);
        var counter = new Thread(() =>
        {
            for (; !Volatile.Read(ref finished); Thread.Sleep(5))
                most = Math.Max(most, CountThreads());
        })
        { IsBackground = true };
        counter.Start();
        await work();
        Volatile.Write(ref finished, true);
        counter.Join();
        That(most is > 0 and < 50, $"{most} threads are fewer than 50");
    }
}
