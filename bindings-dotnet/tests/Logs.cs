using System.Text.Json;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Tenure.Hosting;

namespace Tenure.Tests;

/// <summary>The last events of a short job, and their form in a host's log.</summary>
internal static class Logs
{
    private const string RequestEnded = "request ended";
    private const string Disposed = "disposed";

    [Test(StoreKind.Folder)]
    private static async Task AHandlerGetsTheLastEventsBeforeTheProcessEnds(Sandbox box)
    {
        Func<string, Task>[] jobs = [ReturnWithoutDisposing, ExitWithoutDisposing];
        foreach (var job in jobs)
            Equal(RequestEnded, string.Join('\n', await OutputOf(box.Start(job))));
    }

    [Test(StoreKind.Folder)]
    private static async Task AHandlerGetsTheLastEventsBeforeItIsDisposedOf(Sandbox box) =>
        Equal($"{RequestEnded}\n{Disposed}", string.Join('\n', await OutputOf(box.Start(DisposeOfTheHandler))));

    [Test(StoreKind.Folder)]
    private static Task AHandlerCanDisposeOfItself(Sandbox box) => box.Start(DisposeInTheHandler).SucceedsAsync();

    [Test(StoreKind.Folder)]
    private static async Task AHostLogsItsLastRequestWithNumbersAndAMessage(Sandbox box)
    {
        var lines = await OutputOf(box.Start(LogAsJson));
        using var entry = JsonDocument.Parse(lines.Single(line => line.Contains(RequestEnded, StringComparison.Ordinal)));

        var state = entry.RootElement.GetProperty("State");
        Equal(JsonValueKind.Number, state.GetProperty("waited_ms").ValueKind);
        Equal(JsonValueKind.Number, state.GetProperty("held_ms").ValueKind);
        Equal("7", state.GetProperty("lock").GetString());
        Contains("request ended lock=7 outcome=released", entry.RootElement.GetProperty("Message").GetString());
        Omits("System.", $"{state}");
    }

    private static async Task ReturnWithoutDisposing(string url)
    {
        TenureLog.Subscribe(TenureLogLevel.Debug, PrintSlowly);
        var store = await LockStore.ConnectAsync(url);
        await PassThrough(store.Lock("job", LongTtl));
    }

    private static async Task ExitWithoutDisposing(string url)
    {
        await ReturnWithoutDisposing(url);
        Environment.Exit(0);
    }

    private static async Task DisposeOfTheHandler(string url)
    {
        using (TenureLog.Subscribe(TenureLogLevel.Debug, PrintSlowly))
        {
            await using var store = await LockStore.ConnectAsync(url);
            await PassThrough(store.Lock("job", LongTtl));
        }
        Console.WriteLine(Disposed);
    }

    private static async Task DisposeInTheHandler(string url)
    {
        await using var store = await LockStore.ConnectAsync(url);
        TaskCompletionSource<IDisposable> subscription = new();
        TaskCompletionSource disposed = new(TaskCreationOptions.RunContinuationsAsynchronously);
        subscription.SetResult(TenureLog.Subscribe(TenureLogLevel.Debug, _ =>
        {
            subscription.Task.Result.Dispose();
            disposed.SetResult();
        }));

        await PassThrough(store.Lock("job", LongTtl));
        await disposed.Task.WaitAsync(WaitLimit);
    }

    private static async Task LogAsJson(string url)
    {
        // It delays the host's handler, which runs on the same thread.
        TenureLog.Subscribe(TenureLogLevel.Debug, _ => Dawdle());

        var builder = Host.CreateEmptyApplicationBuilder(null);
        builder.Logging.AddJsonConsole().AddFilter("Tenure.Request", LogLevel.Debug);
        builder.Services.AddTenure(url);
        using var host = builder.Build();
        await PassThrough(host.Services.GetRequiredService<LockStore>().Lock("7", LongTtl));
    }

    private static void PrintSlowly(TenureLogRecord record)
    {
        Dawdle();
        if (record.Message == RequestEnded)
            Console.WriteLine(record.Message);
    }

    /// <summary>Leaves events in the queue when the job ends.</summary>
    private static void Dawdle() => Thread.Sleep(Seconds(0.05));

    private static async Task<List<string>> OutputOf(Child child)
    {
        List<string> lines = [];
        while (await child.ReadLineAsync() is { } line)
            lines.Add(line);

        await child.SucceedsAsync();
        return lines;
    }
}
