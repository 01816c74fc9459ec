using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Hosting;

namespace Tenure.Hosting;

/// <summary>Registers Tenure with dependency injection.</summary>
public static class TenureServiceCollectionExtensions
{
    /// <summary>
    /// Adds a singleton <see cref="LockStore"/>, and forwards Tenure's events to the logger category "Tenure". The store is
    /// connected when the host starts, which fails if the store is unreachable or unsafe.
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
    public static IServiceCollection AddTenure(this IServiceCollection services, Func<IServiceProvider, string> url)
    {
        ArgumentNullException.ThrowIfNull(services);
        ArgumentNullException.ThrowIfNull(url);
        services.AddLogging().TryAddSingleton<LogForwarder>();
        services.AddSingleton(provider =>
        {
            provider.GetRequiredService<LogForwarder>();

            // A factory cannot await. The connection needs neither the thread pool nor this thread, so this cannot deadlock.
            return LockStore.ConnectAsync(url(provider)).GetAwaiter().GetResult();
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
