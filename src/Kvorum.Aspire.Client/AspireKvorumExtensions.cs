using Kvorum.Aspire.Client;
using Kvorum.Client;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Logging;

namespace Microsoft.Extensions.Hosting;

/// <summary>Registers Kvorum clients by Aspire's conventions. No AppHost is required.</summary>
public static class AspireKvorumExtensions
{
    private const string Section = "Aspire:Kvorum:Client";

    /// <summary>Registers a singleton <see cref="KvorumClient"/> with a health check, logging and telemetry.</summary>
    /// <remarks>
    /// A wrong setting stops the host from starting. An unreachable cluster does not: the health check fails until
    /// the cluster responds.
    /// </remarks>
    /// <param name="connectionName">The entry in the configuration section <c>ConnectionStrings</c>.</param>
    /// <param name="configureSettings">Runs after the settings are read from the configuration.</param>
    /// <param name="configureOptions">Changes the options that were parsed from the connection string.</param>
    public static void AddKvorumClient(
        this IHostApplicationBuilder builder, string connectionName,
        Action<KvorumClientSettings>? configureSettings = null,
        Func<KvorumClientOptions, KvorumClientOptions>? configureOptions = null)
    {
        ArgumentException.ThrowIfNullOrEmpty(connectionName);
        Add(builder, connectionName, key: null, configureSettings, configureOptions);
    }

    /// <summary>Like <see cref="AddKvorumClient"/>, but registers a keyed service.</summary>
    /// <param name="name">The service key, and the entry in the configuration section <c>ConnectionStrings</c>.</param>
    /// <param name="configureSettings">Runs after the settings are read from the configuration.</param>
    /// <param name="configureOptions">Changes the options that were parsed from the connection string.</param>
    public static void AddKeyedKvorumClient(
        this IHostApplicationBuilder builder, string name, Action<KvorumClientSettings>? configureSettings = null,
        Func<KvorumClientOptions, KvorumClientOptions>? configureOptions = null)
    {
        ArgumentException.ThrowIfNullOrEmpty(name);
        Add(builder, name, key: name, configureSettings, configureOptions);
    }

    private static void Add(
        IHostApplicationBuilder builder, string name, string? key, Action<KvorumClientSettings>? configureSettings,
        Func<KvorumClientOptions, KvorumClientOptions>? configureOptions)
    {
        ArgumentNullException.ThrowIfNull(builder);
        var (settings, source) = ReadSettings(builder.Configuration, name);
        var configured = settings.ConnectionString;
        configureSettings?.Invoke(settings);
        source = settings.ConnectionString == configured ? source : "KvorumClientSettings.ConnectionString";

        // If the service key is null, the keyed-service methods register and resolve an ordinary, unkeyed service.
        builder.Services.AddKeyedSingleton(
            key, (services, _) => Create(settings.ConnectionString, source, services, configureOptions));
        HostShutdown.AddTo(builder.Services);
        builder.Services.AddOptions<StartupCheck>(key)
            .Configure<IServiceProvider>((_, services) => services.GetRequiredKeyedService<KvorumClient>(key))
            .ValidateOnStart();
        if (!settings.DisableTracing)
        {
            builder.Services.AddOpenTelemetry().WithTracing(tracing => tracing.AddSource("Kvorum.*"));
        }

        if (!settings.DisableMetrics)
        {
            builder.Services.AddOpenTelemetry().WithMetrics(metrics => metrics.AddMeter("Kvorum.Client"));
        }

        var check = key is null ? "Kvorum" : $"Kvorum_{key}";
        if (!settings.DisableHealthChecks && builder.Properties.TryAdd($"Aspire.HealthChecks.{check}", true))
        {
            builder.Services.AddHealthChecks().Add(new HealthCheckRegistration(
                check, services => new ClusterHealth(services.GetRequiredKeyedService<KvorumClient>(key), null),
                failureStatus: null, tags: null));
        }
    }

    /// <returns>The settings, and the configuration key that holds (or should hold) the connection string.</returns>
    private static (KvorumClientSettings Settings, string Source) ReadSettings(IConfiguration root, string name)
    {
        var connection = root.GetSection($"ConnectionStrings:{name}");
        connection = connection.Value is null ? Find(nameof(KvorumClientSettings.ConnectionString)) ?? connection
            : connection;
        var settings = new KvorumClientSettings
        {
            ConnectionString = connection.Value,
            DisableHealthChecks = IsSet(nameof(KvorumClientSettings.DisableHealthChecks)),
            DisableTracing = IsSet(nameof(KvorumClientSettings.DisableTracing)),
            DisableMetrics = IsSet(nameof(KvorumClientSettings.DisableMetrics)),
        };
        return (settings, connection.Path);

        IConfigurationSection? Find(string setting) =>
            new[] { root.GetSection($"{Section}:{name}:{setting}"), root.GetSection($"{Section}:{setting}") }
                .FirstOrDefault(section => !string.IsNullOrEmpty(section.Value));

        bool IsSet(string setting) => Find(setting) is { } found && (bool.TryParse(found.Value, out var isSet)
            ? isSet
            : throw new InvalidOperationException($"{found.Path}: expected true or false, found '{found.Value}'."));
    }

    private static KvorumClient Create(
        string? connectionString, string source, IServiceProvider services,
        Func<KvorumClientOptions, KvorumClientOptions>? configure)
    {
        if (string.IsNullOrWhiteSpace(connectionString))
        {
            throw new InvalidOperationException(
                $"{source}: expected a connection string such as http://host:2379, found none. In an AppHost, pass "
                + "the cluster to this project with WithReference.");
        }

        KvorumClientOptions options;
        try
        {
            options = KvorumClientOptions.Parse(connectionString);
        }
        catch (ArgumentException e)
        {
            throw new InvalidOperationException($"{source}: {e.Message}", e);
        }

        options = options with { Loggers = services.GetService<ILoggerFactory>() ?? options.Loggers };
        return HostShutdown.Track(services, new KvorumClient(configure?.Invoke(options) ?? options));
    }

    /// <summary>
    /// An empty options type that is validated at startup only in order to create the client. Wrong settings then cause
    /// a failure before any hosted service starts.
    /// </summary>
    private sealed class StartupCheck;
}
