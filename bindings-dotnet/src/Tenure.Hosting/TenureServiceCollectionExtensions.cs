using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;

namespace Tenure.Hosting;

/// <summary>Registers Tenure with dependency injection.</summary>
public static class TenureServiceCollectionExtensions
{
    /// <summary>
    /// Adds a singleton <see cref="LockStore"/>, and forwards Tenure's events to the logger category "Tenure". The store is
    /// connected when the host starts, which fails if the store is unreachable or unsafe. A StackExchange.Redis string with
    /// <c>abortConnect=false</c> lets the host start first: see <see cref="AddTenure(IServiceCollection, string, bool)"/>.
    /// </summary>
    /// <param name="services">The application's services.</param>
    /// <param name="url">The store's URL, as for <see cref="LockStore.ConnectAsync"/>.</param>
    public static IServiceCollection AddTenure(this IServiceCollection services, string url)
    {
        ArgumentNullException.ThrowIfNull(url);
        return services.AddTenure(_ => url);
    }

    /// <summary>Like <see cref="AddTenure(IServiceCollection, string)"/>, with a URL from other services.</summary>
    /// <param name="services">The application's services.</param>
    /// <param name="url">Returns the store's URL, for example from the configuration.</param>
    public static IServiceCollection AddTenure(this IServiceCollection services, Func<IServiceProvider, string> url) =>
        Add(services, url, abortOnConnectFail: null);

    /// <summary>Like <see cref="AddTenure(IServiceCollection, string)"/>, but can let the host start before its store.</summary>
    /// <remarks>
    /// Until the first connection, an acquire or a campaign that waits, and an observer, try twice a second while the store is
    /// unreachable or overloaded. They throw that error after their timeout, but no sooner than 1 s, and other errors at once.
    /// Disposing of the store ends them with <see cref="ObjectDisposedException"/> at their next attempt. Other calls try once
    /// and throw the error; an acquire or a campaign that does not wait tries for at most <c>AttemptTimeout</c>, by default 5 s.
    /// </remarks>
    /// <param name="services">The application's services.</param>
    /// <param name="url">The store's URL.</param>
    /// <param name="abortOnConnectFail">
    /// If false, the start waits at most 2 s for the store, and fails only for an invalid address or an unsafe or unsupported
    /// server. Later calls connect, and no lock is granted before the self-check has passed. This overrides <c>abortConnect</c>.
    /// </param>
    public static IServiceCollection AddTenure(this IServiceCollection services, string url, bool abortOnConnectFail)
    {
        ArgumentNullException.ThrowIfNull(url);
        return Add(services, _ => url, abortOnConnectFail);
    }

    /// <summary>Like <see cref="AddTenure(IServiceCollection, string, bool)"/>, with a URL from other services.</summary>
    /// <inheritdoc cref="AddTenure(IServiceCollection, string, bool)"/>
    public static IServiceCollection AddTenure(
        this IServiceCollection services, Func<IServiceProvider, string> url, bool abortOnConnectFail) =>
        Add(services, url, abortOnConnectFail);

    private static IServiceCollection Add(IServiceCollection services, Func<IServiceProvider, string> url, bool? abortOnConnectFail)
    {
        ArgumentNullException.ThrowIfNull(services);
        ArgumentNullException.ThrowIfNull(url);
        services.AddLogging().TryAddSingleton<LogForwarder>();
        services.AddSingleton(provider =>
        {
            provider.GetRequiredService<LogForwarder>();
            var logger = provider.GetRequiredService<ILoggerFactory>().CreateLogger("Tenure");
            return StoreFactory.Create(url(provider), abortOnConnectFail, logger);
        });
        return services.AddHostedService<Connector>();
    }

    private sealed class Connector(IServiceProvider provider) : IHostedService
    {
        public Task StartAsync(CancellationToken cancellationToken)
        {
            provider.GetRequiredService<LockStore>();
            return Task.CompletedTask;
        }

        public Task StopAsync(CancellationToken cancellationToken) => Task.CompletedTask;
    }
}
