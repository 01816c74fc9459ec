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
        await Eventually(() => first.Log.Any(entry => entry is { Category: "Tenure.Request", Lock: "office" }));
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

        var started = new TaskCompletionSource();
        using var fails = new App(box.Url, LongTtl, async (_, _) =>
        {
            await started.Task;
            throw new IOException("a bug");
        });
        await fails.Host.StartAsync();
        started.SetResult();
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

    [Test(StoreKind.Redis)]
    private static async Task ALeaderOutlivesARefusedLogin(Sandbox box)
    {
        await box.RedisAsync("acl setuser app on >old-secret ~* &* +@all");
        var file = Path.Combine(box.Folder, "password");
        await File.WriteAllTextAsync(file, "old-secret");
        using var app = new App($"redis://app@127.0.0.1:{box.Port}?password_file={file}", LongTtl, Hang);
        _ = app.Store;
        await box.RedisAsync("acl setuser app resetpass >new-secret");
        await box.RedisAsync("client kill user app");
        await app.Host.StartAsync();
        await Eventually(() => app.Log.Any(entry => entry.Error is StoreAuthenticationException));
        That(!app.Service.IsCompleted);
        await File.WriteAllTextAsync(file, "new-secret");
        await app.NextTermAsync();
        await app.Host.StopAsync();
        Omits("-secret", string.Concat(app.Log));
    }

    [Test(StoreKind.Redis)]
    private static async Task AMissingGuaranteeEndsTheService(Sandbox box)
    {
        using var app = new App(box.Url, LongTtl with { RequireFailover = Enum.GetValues<Failover>().Max() }, Hang);
        // If the service fails before the host has finished starting it, the start throws its exception.
        await ThrowsAsync<UnsupportedFeatureException>(async () =>
        {
            await app.Host.StartAsync();
            await app.Service;
        });
    }

    [Test(StoreKind.Redis)]
    private static async Task ALateStoreStopsTheHostUnlessThatIsAllowed(Sandbox box)
    {
        using var proxy = new RedisProxy(box.Port) { IsDown = true };
        var endpoint = new Uri(proxy.Url).Authority;
        (string, bool?)[] strict = [(proxy.Url, null), ($"{endpoint},abortConnect=true", null), ($"{endpoint},abortConnect=false", true)];
        foreach (var (url, abort) in strict)
        {
            using var refused = new App(url, LongTtl, Hang, abort);
            await ThrowsAsync<StoreUnreachableException>(() => refused.Host.StartAsync());
        }

        foreach (var url in new[] { $"redis://{endpoint}?abortConnect=false", $"'{endpoint},abortConnect=true,abortConnect=false'" })
        {
            using var lenient = new App(url, LongTtl, Hang);
            await lenient.Host.StartAsync();
            await lenient.Host.StopAsync();
        }

        using App app = new($"{endpoint}, AbortConnect = False", LongTtl, Hang), stopped = new(proxy.Url, LongTtl, Hang, false);
        await app.Host.StartAsync();
        await stopped.Host.StartAsync();
        await stopped.Host.StopAsync();
        That(stopped.Service.IsCompletedSuccessfully);
        await Eventually(() => app.Log.Any(entry => entry.Text.StartsWith("Not connected", StringComparison.Ordinal)));
        proxy.IsDown = false;
        await app.NextTermAsync();
        await app.Host.StopAsync();
    }

    [Test(StoreKind.Redis)]
    private static async Task ALateStoreLooksLikeAnOutage(Sandbox box)
    {
        using var proxy = new RedisProxy(box.Port) { IsDown = true };
        using App app = new(proxy.Url, LongTtl, Hang, false), disposed = new(proxy.Url, LongTtl, Hang, false);
        var wanted = app.Store.Lock("wanted", LongTtl);
        using var cancel = new CancellationTokenSource();
        var (waiting, cancelled) = (PassThrough(wanted), wanted.AcquireAsync(cancel.Token));
        var observed = app.Store.Election("office").ObserveAsync().GetAsyncEnumerator().MoveNextAsync().AsTask();
        Throws<StoreUnreachableException>(() => wanted.TryAcquire());
        Throws<StoreUnreachableException>(() => wanted.Acquire(Seconds(0.1)));
        Throws<StoreUnreachableException>(() => _ = app.Store.Guarantees);
        await ThrowsAsync<StoreUnreachableException>(() => app.Store.GetStatusAsync("wanted"));
        await cancel.CancelAsync();
        await ThrowsAsync<OperationCanceledException>(() => cancelled);
        var abandoned = disposed.Store.Lock("wanted").AcquireAsync();
        disposed.Store.Dispose();
        await ThrowsAsync<ObjectDisposedException>(() => abandoned);

        proxy.IsDown = false;
        await waiting;
        await using var leader = await box.Store.Election("office", LongTtl).CampaignAsync("here");
        That(await observed);
        Equal(box.Store.Guarantees.Fencing, app.Store.Guarantees.Fencing);
    }

    [Test(StoreKind.Redis)]
    private static async Task ALateStoreThatIsSilentHoldsUpNobody(Sandbox box)
    {
        await box.Server.FreezeAsync();
        using var app = new App($"{box.Url}?connect_timeout=600", LongTtl, Hang, false);
        await app.Host.StartAsync();
        await ThrowsAsync<StoreUnreachableException>(() => app.Store.Lock("wanted").AcquireAsync(Seconds(0.1)));
        box.Server.Thaw();
        await app.NextTermAsync();
        await app.Host.StopAsync();
    }

    [Test(StoreKind.Redis)]
    private static async Task ALateStoreIsCheckedBeforeTheFirstLock(Sandbox box)
    {
        await box.RedisAsync("config set maxmemory 100mb maxmemory-policy allkeys-lru");
        using var proxy = new RedisProxy(box.Port) { IsDown = true };
        using var app = new App(proxy.Url, LongTtl, Hang, false);
        await app.Host.StartAsync();
        proxy.IsDown = false;
        await ThrowsAsync<UnsafeSettingsException>(() => app.Store.Lock("wanted").AcquireAsync());
        await Eventually(() => app.Log.Any(entry => entry.Error is UnsafeSettingsException));
        Equal(0, app.Terms.Reader.Count);
        await box.RedisAsync("config set maxmemory-policy noeviction");
        await app.NextTermAsync();
        await app.Host.StopAsync();
    }

    private static Task Hang(Leadership leadership, CancellationToken token) => Task.Delay(Timeout.Infinite, token);

    private sealed record Entry(string Category, LogLevel Level, string Text, object? Lock, Exception? Error);

    private sealed class App : ILoggerProvider
    {
        public App(string url, LockOptions options, Func<Leadership, CancellationToken, Task> work, bool? abortOnConnectFail = null)
        {
            var builder = Microsoft.Extensions.Hosting.Host.CreateEmptyApplicationBuilder(null);
            builder.Logging.AddProvider(this).AddFilter("Tenure.Request", LogLevel.Debug);
            builder.Services.Configure<HostOptions>(host => host.ShutdownTimeout = WaitLimit);
            var services = abortOnConnectFail is { } abort ? builder.Services.AddTenure(url, abort) : builder.Services.AddTenure(url);
            services.AddHostedService(provider => new Service(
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

        public LockStore Store => Host.Services.GetRequiredService<LockStore>();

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
