using Microsoft.Extensions.Caching.Distributed;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;

namespace Kvorum.Client;

/// <summary>Puts a cluster into the places where ASP.NET Core and the generic host look for such things.</summary>
public static class KvorumClientHosting
{
    /// <summary>Where a cache keeps its keys unless it is told otherwise.</summary>
    public const string DefaultCacheName = "cache";

    /// <summary>The default of Microsoft's caches on databases.</summary>
    private static readonly TimeSpan DefaultSlidingExpiration = TimeSpan.FromMinutes(20);

    /// <summary>
    /// Makes one <see cref="KvorumClient"/> for the whole program; it logs where the program logs. A program that has
    /// one already keeps it.
    /// </summary>
    /// <param name="endpoints">
    /// Client URLs separated by commas, such as <c>http://host:2379</c>, or a
    /// <see cref="KvorumClientOptions.Parse">connection string</see>.
    /// </param>
    public static IServiceCollection AddKvorumClient(this IServiceCollection services, string endpoints) =>
        services.AddKvorumClient(ClusterAddress.Parse(endpoints));

    /// <summary>The same with options. Wrong ones fail the host's start, unless another client is in effect.</summary>
    public static IServiceCollection AddKvorumClient(this IServiceCollection services, KvorumClientOptions options)
    {
        var earlier = ClientOf(services);
        var own = ClientOf(services.AddKvorumClient(_ => options));
        services.AddOptions<StartCheck>().ValidateOnStart().Configure<IServiceProvider>((_, provider) =>
        {
            if (earlier is null && ClientOf(services) == own)
            {
                provider.GetRequiredService<KvorumClient>(); // Validates the options without connecting.
            }
        });
        return services;
    }

    /// <summary>The same with options that are made when the client is first asked for.</summary>
    public static IServiceCollection AddKvorumClient(
        this IServiceCollection services, Func<IServiceProvider, KvorumClientOptions> options)
    {
        ArgumentNullException.ThrowIfNull(options);
        services.TryAddSingleton(provider =>
        {
            var chosen = options(provider);
            return new KvorumClient(chosen.Loggers is NullLoggerFactory
                ? chosen with { Loggers = provider.GetService<ILoggerFactory>() ?? chosen.Loggers }
                : chosen);
        });
        return services;
    }

    /// <summary>
    /// Makes the cluster the program's <see cref="IDistributedCache"/>, by the client of <c>AddKvorumClient</c>. Every
    /// write is on the disks of a majority and stays in the history until that is compacted: a cache for small things
    /// that should outlive a node, not for pages.
    /// </summary>
    /// <param name="name">Its keys stand below <c>name/</c>; nothing else may.</param>
    /// <param name="defaultSlidingExpiration">
    /// For what is stored without any expiration: it ends when nobody asks for it for so long. Null for 20 minutes.
    /// </param>
    public static IServiceCollection AddKvorumCache(
        this IServiceCollection services, string name = DefaultCacheName, TimeSpan? defaultSlidingExpiration = null)
    {
        ArgumentException.ThrowIfNullOrEmpty(name);
        var sliding = defaultSlidingExpiration ?? DefaultSlidingExpiration;
        ArgumentOutOfRangeException.ThrowIfLessThanOrEqual(
            sliding, TimeSpan.Zero, nameof(defaultSlidingExpiration));
        return services.AddSingleton<IDistributedCache>(provider => new KvorumCache(
            provider.GetRequiredService<KvorumClient>(), name, sliding,
            provider.GetService<TimeProvider>() ?? TimeProvider.System,
            provider.GetService<ILoggerFactory>() ?? NullLoggerFactory.Instance));
    }

    /// <summary>
    /// Adds a check that asks the cluster, by the client of <c>AddKvorumClient</c>: a read that a majority confirms.
    /// </summary>
    /// <param name="failureStatus">What it reports when the cluster does not answer; null for unhealthy.</param>
    /// <param name="timeout">How long the cluster may take; null for as long as the client waits.</param>
    public static IHealthChecksBuilder AddKvorum(
        this IHealthChecksBuilder builder, string name = "kvorum-client", HealthStatus? failureStatus = null,
        IEnumerable<string>? tags = null, TimeSpan? timeout = null)
    {
        ArgumentNullException.ThrowIfNull(builder);
        return builder.Add(new HealthCheckRegistration(
            name, provider => new ClusterHealth(provider.GetRequiredService<KvorumClient>(), timeout), failureStatus,
            tags));
    }

    /// <summary>
    /// Reads settings from the cluster and follows them: <c>shop/Logging/LogLevel/Default</c> with prefix <c>shop</c>
    /// is <c>Logging:LogLevel:Default</c>, a moment after it was written.
    /// </summary>
    /// <param name="endpoints">
    /// Client URLs separated by commas, such as <c>http://host:2379</c>, or a
    /// <see cref="KvorumClientOptions.Parse">connection string</see>.
    /// </param>
    /// <param name="prefix">The settings stand below <c>prefix/</c>, each value as plain text.</param>
    /// <param name="optional">
    /// When no node answers in time, begin without these settings and take them as soon as one does; else that is an
    /// error.
    /// </param>
    public static IConfigurationBuilder AddKvorum(
        this IConfigurationBuilder builder, string endpoints, string prefix, bool optional = false) =>
        builder.AddKvorum(ClusterAddress.Parse(endpoints), prefix, optional);

    /// <summary>The same with more to say.</summary>
    /// <param name="client">Its timeout is how long the program waits for the settings when it starts.</param>
    public static IConfigurationBuilder AddKvorum(
        this IConfigurationBuilder builder, KvorumClientOptions client, string prefix, bool optional = false)
    {
        ArgumentNullException.ThrowIfNull(builder);
        ArgumentNullException.ThrowIfNull(client);
        ArgumentException.ThrowIfNullOrEmpty(prefix);
        return builder.Add(new ClusterSettingsSource(client, prefix, optional));
    }

    private static ServiceDescriptor? ClientOf(IServiceCollection services) =>
        services.LastOrDefault(service => service.ServiceType == typeof(KvorumClient) && !service.IsKeyedService);

    private sealed class StartCheck;
}
