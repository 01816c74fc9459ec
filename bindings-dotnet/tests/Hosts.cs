using System.Collections.Concurrent;
using System.Threading.Channels;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Tenure.Hosting;

namespace Tenure.Tests;

/// <summary>Tenure.Hosting, in a real host.</summary>
internal static class Hosts
{
    [Test]
    private static async Task OneHostLeadsAndStopsItsWorkBeforeItResigns(Sandbox box)
    {
        TaskCompletionSource stopping = new(), finish = new();
        using var first = new App(box.Url, LongTtl, async (_, token) =>
        {
            await Cancelled(token);
            stopping.SetResult();
            await finish.Task;
        });
        using var second = new App(box.Url, LongTtl, Hang);
        await first.Host.StartAsync();
        var term = await first.NextTermAsync();
        await second.Host.StartAsync();
        await Eventually(async () => await box.Store.Election("office").GetLeaderAsync() == new Leader(term.Token, "published"));

        var stopped = first.Host.StopAsync();
        await stopping.Task.WaitAsync(WaitLimit);
        await Task.Delay(500);
        That(term.IsHeld && !stopped.IsCompleted && second.Terms.Reader.Count == 0);
        finish.SetResult();
        await stopped;
        That((await second.NextTermAsync()).Token > term.Token);
        await second.Host.StopAsync();
        await Eventually(async () => !await box.IsHeld("office"));
        That(first.Service.IsCompletedSuccessfully && second.Service.IsCompletedSuccessfully && first.Terms.Reader.Count == 0);
    }

    [Test]
    private static async Task AFollowerStopsWithItsHost(Sandbox box)
    {
        await using var holder = await box.Take("office");
        using var app = new App(box.Url, LongTtl, Hang);
        await app.Host.StartAsync();
        await Task.Delay(200);
        await app.Host.StopAsync();
        That(app.Service.IsCompletedSuccessfully && app.Terms.Reader.Count == 0);
    }

    [Test(StoreKind.Redis)]
    private static async Task ALeaderCampaignsAgainAfterALoss(Sandbox box)
    {
        using var app = new App(box.Url, new() { Ttl = Seconds(20) }, Hang);
        await app.Host.StartAsync();
        var first = await app.NextTermAsync();
        That(await box.Store.BreakAsync("office", first.Token));
        That((await app.NextTermAsync()).Token > first.Token && first.Stopping.IsCancellationRequested);
        That(app.Log.Any(entry => entry.Level == LogLevel.Warning && entry.Text.Contains("No longer leading office", StringComparison.Ordinal)));
        await Eventually(() => app.Log.Any(entry => entry is { Category: "Tenure", Level: LogLevel.Error, Lock: "office" }));
        await app.Host.StopAsync();
    }

    [Test]
    private static async Task ALeaderCampaignsAgainHoweverItsWorkStops(Sandbox box)
    {
        var terms = 0;
        using var app = new App(box.Url, LongTtl with { Grace = Seconds(300), AtMost = Seconds(301) }, async (_, token) =>
        {
            await Cancelled(token);
            if (++terms == 2)
                throw new IOException("interrupted");
        });
        await app.Host.StartAsync();
        await Eventually(() => terms >= 3);
        That(!app.Service.IsCompleted && app.Log.Any(entry => entry.Error is IOException));
        await app.Host.StopAsync();
    }

    [Test]
    private static async Task WorkThatEndsByItselfEndsTheService(Sandbox box)
    {
        using var returns = new App(box.Url, LongTtl, (_, _) => Task.CompletedTask);
        await returns.Host.StartAsync();
        await returns.Service.WaitAsync(WaitLimit);
        Equal(1, returns.Terms.Reader.Count);

        using var fails = new App(box.Url, LongTtl, (_, _) => throw new IOException("a bug"));
        await fails.Host.StartAsync();
        await ThrowsAsync<IOException>(() => fails.Service, "a bug");
        await Cancelled(fails.Host.Services.GetRequiredService<IHostApplicationLifetime>().ApplicationStopping);
        await PassThrough(box.Store.Lock("office"));
    }

    [Test(StoreKind.Folder)]
    private static async Task TheHostOwnsTheStore(Sandbox box)
    {
        static IHost Build(string url)
        {
            var builder = Host.CreateEmptyApplicationBuilder(null);
            builder.Services.AddSingleton(new Uri(url)).AddTenure(provider => provider.GetRequiredService<Uri>().OriginalString);
            return builder.Build();
        }

        using var refused = Build("nonsense://store");
        await ThrowsAsync<InvalidAddressException>(() => refused.StartAsync());
        LockStore store;
        using (var host = Build($"file://{box.Url}"))
        {
            store = host.Services.GetRequiredService<LockStore>();
            Equal(store, host.Services.GetRequiredService<LockStore>());
            await PassThrough(store.Lock("injected"));
        }
        await ThrowsAsync<ObjectDisposedException>(() => PassThrough(store.Lock("injected")));
    }

    private static Task Hang(Leadership leadership, CancellationToken token) => Task.Delay(Timeout.Infinite, token);

    private sealed record Entry(string Category, LogLevel Level, string Text, object? Lock, Exception? Error);

    private sealed class App : ILoggerProvider
    {
        public App(string url, LockOptions options, Func<Leadership, CancellationToken, Task> work)
        {
            var builder = Microsoft.Extensions.Hosting.Host.CreateEmptyApplicationBuilder(null);
            builder.Logging.AddProvider(this);
            builder.Services.Configure<HostOptions>(host => host.ShutdownTimeout = WaitLimit);
            builder.Services.AddTenure(url).AddHostedService(provider => new Service(
                provider.GetRequiredService<LockStore>().Election("office", options),
                provider.GetRequiredService<ILogger<Service>>(),
                (leadership, token) =>
                {
                    Terms.Writer.TryWrite(leadership);
                    return work(leadership, token);
                }));
            Host = builder.Build();
        }

        public IHost Host { get; }

        public Channel<Leadership> Terms { get; } = Channel.CreateUnbounded<Leadership>();

        public ConcurrentQueue<Entry> Log { get; } = [];

        public Task Service => Host.Services.GetServices<IHostedService>().OfType<LeaderService>().Single().ExecuteTask!;

        public Task<Leadership> NextTermAsync() => Terms.Reader.ReadAsync().AsTask().WaitAsync(WaitLimit);

        public ILogger CreateLogger(string categoryName) => new Logger(categoryName, Log);

        public void Dispose() => Host.Dispose();
    }

    private sealed class Service(Election election, ILogger logger, Func<Leadership, CancellationToken, Task> work)
        : LeaderService(election, logger)
    {
        protected override string Value => "published";

        protected override Task LeadAsync(Leadership leadership, CancellationToken stoppingToken) => work(leadership, stoppingToken);
    }

    private sealed class Logger(string category, ConcurrentQueue<Entry> log) : ILogger
    {
        public IDisposable? BeginScope<TState>(TState state)
            where TState : notnull => null;

        public bool IsEnabled(LogLevel logLevel) => true;

        public void Log<TState>(LogLevel logLevel, EventId eventId, TState state, Exception? exception, Func<TState, Exception?, string> formatter)
        {
            var fields = state as IEnumerable<KeyValuePair<string, object?>> ?? [];
            log.Enqueue(new(category, logLevel, formatter(state, exception), fields.FirstOrDefault(field => field.Key == "lock").Value, exception));
        }
    }
}
