using System.Diagnostics.CodeAnalysis;
using Microsoft.Extensions.Caching.Distributed;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;

namespace Kvorum.Client;

/// <summary>
/// Registers a Kvorum client, and its cache, health check and configuration provider, with a generic host.
/// </summary>
public static class KvorumClientHosting
{
    /// <summary>The default key prefix of the cache.</summary>
    public const string DefaultCacheName = "cache";

    /// <summary>The same default sliding expiration as in Microsoft's database-backed caches.</summary>
    private static readonly TimeSpan DefaultSlidingExpiration = TimeSpan.FromMinutes(20);

    /// <summary>
    /// Registers a singleton <see cref="KvorumClient"/> that uses the application's logging. Does nothing if one is
    /// already registered, except for the client of an embedded node, which it replaces.
    /// </summary>
    /// <param name="endpoints">
    /// Client URLs separated by commas, such as <c>http://host:2379</c>, or a
    /// <see cref="KvorumClientOptions.Parse">connection string</see>.
    /// </param>
    public static IServiceCollection AddKvorumClient(this IServiceCollection services, string endpoints) =>
        services.AddKvorumClient(ClusterAddress.Parse(endpoints));

    /// <summary>
    /// Registers a singleton client with these options. If the options are invalid, the host fails at startup. They are
    /// not validated if the host uses a client from another registration instead.
    /// </summary>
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

    /// <summary>Registers a singleton client whose options are created when it is first resolved.</summary>
    public static IServiceCollection AddKvorumClient(
        this IServiceCollection services, Func<IServiceProvider, KvorumClientOptions> options)
    {
        ArgumentNullException.ThrowIfNull(options);
        HostShutdown.AddTo(services);
        services.TryAddSingleton(provider =>
        {
            if (provider.GetService<IConfiguration>() is IConfigurationRoot root
                && provider.GetService<ILoggerFactory>() is { } loggers)
            {
                root.Providers.OfType<ClusterConfiguration>().ToList().ForEach(settings => settings.Offer(loggers));
            }

            var chosen = options(provider);
            var client = new KvorumClient(chosen.Loggers is NullLoggerFactory
                ? chosen with { Loggers = provider.GetService<ILoggerFactory>() ?? chosen.Loggers }
                : chosen);
            return HostShutdown.Track(provider, client);
        });
        return services;
    }

    /// <summary>
    /// Registers an <see cref="IDistributedCache"/> that uses the client registered by <c>AddKvorumClient</c>. Every
    /// write is synced to disk on a majority of nodes, and stays in the history until compaction. The cache therefore
    /// suits small items that must be durable, not whole web pages.
    /// </summary>
    /// <param name="name">Entries are stored under <c>name/</c>, which nothing else may use.</param>
    /// <param name="defaultSlidingExpiration">
    /// The sliding expiration of entries that are stored without any. Null for 20 minutes.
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
    /// Adds a health check that performs a linearizable read through the client of <c>AddKvorumClient</c>.
    /// </summary>
    /// <param name="failureStatus">The status to report if the read fails; null for unhealthy.</param>
    /// <param name="timeout">The check's timeout; null for the client's.</param>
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
    /// Adds a configuration source that reloads when its keys change. With the prefix <c>shop</c>, the key
    /// <c>shop/Logging/LogLevel/Default</c> sets <c>Logging:LogLevel:Default</c>.
    /// </summary>
    /// <param name="endpoints">
    /// Client URLs separated by commas, such as <c>http://host:2379</c>, or a
    /// <see cref="KvorumClientOptions.Parse">connection string</see>.
    /// </param>
    /// <param name="prefix">Settings are stored under <c>prefix/</c>, as plain text.</param>
    /// <param name="optional">
    /// If true and no node responds in time, the application starts without these settings and loads them later. If
    /// false, startup fails, and a prefix without keys is logged as a warning.
    /// </param>
    public static IConfigurationBuilder AddKvorum(
        this IConfigurationBuilder builder, string endpoints, string prefix, bool optional = false) =>
        builder.AddKvorum(ClusterAddress.Parse(endpoints), prefix, optional);

    /// <summary>Adds a configuration source that reloads when its keys change, with full client options.</summary>
    /// <param name="client">The client's options. Their timeout limits how long startup waits for the settings.</param>
    public static IConfigurationBuilder AddKvorum(
        this IConfigurationBuilder builder, KvorumClientOptions client, string prefix, bool optional = false)
    {
        ArgumentNullException.ThrowIfNull(builder);
        ArgumentNullException.ThrowIfNull(client);
        ArgumentException.ThrowIfNullOrEmpty(prefix);
        return builder.Add(new ClusterSettingsSource(() => new ClusterSettings(client, prefix.TrimEnd('/'), optional)));
    }

    /// <summary>
    /// Adds a configuration source that reads one key as <c>AddJsonFile</c> reads a file, and reloads when it changes.
    /// If a later version is invalid, or the key is deleted, the last valid settings stay, and a warning is logged.
    /// </summary>
    /// <param name="endpoints">
    /// Client URLs separated by commas, such as <c>http://host:2379</c>, or a
    /// <see cref="KvorumClientOptions.Parse">connection string</see>.
    /// </param>
    /// <param name="key">The whole key, such as <c>gateway.json</c>. Its value is a JSON object.</param>
    /// <param name="optional">
    /// If false, startup fails when no node responds in time, or the key is missing or invalid. If true, the
    /// application then starts without these settings, and loads them later.
    /// </param>
    [SuppressMessage("ApiDesign", "RS0026", Justification = "The type of the first argument tells overloads apart.")]
    public static IConfigurationBuilder AddKvorumJson(
        this IConfigurationBuilder builder, string endpoints, string key, bool optional = false) =>
        builder.AddKvorumJson(ClusterAddress.Parse(endpoints), key, optional);

    /// <summary>Adds a configuration source that follows one JSON document, with full client options.</summary>
    /// <param name="client">The client's options. Their timeout limits how long startup waits for the document.</param>
    [SuppressMessage("ApiDesign", "RS0026", Justification = "The type of the first argument tells overloads apart.")]
    public static IConfigurationBuilder AddKvorumJson(
        this IConfigurationBuilder builder, KvorumClientOptions client, string key, bool optional = false)
    {
        ArgumentNullException.ThrowIfNull(builder);
        ArgumentNullException.ThrowIfNull(client);
        ArgumentException.ThrowIfNullOrEmpty(key);
        return builder.Add(new ClusterSettingsSource(() => new ClusterDocument(client, key, optional)));
    }

    private static ServiceDescriptor? ClientOf(IServiceCollection services) =>
        services.LastOrDefault(service => service.ServiceType == typeof(KvorumClient) && !service.IsKeyedService);

    private sealed class StartCheck;
}
