using Kvorum.Orleans;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using Orleans.Messaging;

namespace Orleans.Hosting;

/// <summary>Keeps an Orleans cluster's membership in Kvorum.</summary>
public static class KvorumClusteringExtensions
{
    /// <summary>Uses Kvorum as this silo's membership table.</summary>
    /// <param name="configureOptions">
    /// If null, the default options and the application's registered <c>KvorumClient</c> are used.
    /// </param>
    public static ISiloBuilder UseKvorumClustering(
        this ISiloBuilder builder, Action<KvorumClusteringOptions>? configureOptions = null)
    {
        ArgumentNullException.ThrowIfNull(builder);
        AddTable(builder.Services, configureOptions)
            .AddSingleton<IMembershipTable>(services => services.GetRequiredService<KvorumMembershipTable>());
        return builder;
    }

    /// <summary>Uses Kvorum as this silo's membership table.</summary>
    /// <param name="connectionString">A connection string, or client URLs separated by commas.</param>
    public static ISiloBuilder UseKvorumClustering(this ISiloBuilder builder, string connectionString) =>
        builder.UseKvorumClustering(Connect(connectionString));

    /// <summary>Finds this client's gateways in Kvorum.</summary>
    /// <param name="configureOptions">
    /// If null, the default options and the application's registered <c>KvorumClient</c> are used.
    /// </param>
    public static IClientBuilder UseKvorumClustering(
        this IClientBuilder builder, Action<KvorumClusteringOptions>? configureOptions = null)
    {
        ArgumentNullException.ThrowIfNull(builder);
        AddTable(builder.Services, configureOptions).AddSingleton<IGatewayListProvider, KvorumGatewayListProvider>();
        return builder;
    }

    /// <summary>Finds this client's gateways in Kvorum.</summary>
    /// <param name="connectionString">A connection string, or client URLs separated by commas.</param>
    public static IClientBuilder UseKvorumClustering(this IClientBuilder builder, string connectionString) =>
        builder.UseKvorumClustering(Connect(connectionString));

    private static Action<KvorumClusteringOptions> Connect(string connectionString)
    {
        ArgumentNullException.ThrowIfNull(connectionString);
        return options => options.ClientOptions = ProviderSettings.ParseConnectionString(
            connectionString, $"{nameof(connectionString)} of UseKvorumClustering");
    }

    private static IServiceCollection AddTable(
        IServiceCollection services, Action<KvorumClusteringOptions>? configure) => services
            .Configure(configure ?? (_ => { }))
            .AddSingleton<KvorumMembershipTable>()
            .AddTransient<IConfigurationValidator>(provider => new ProviderValidator(
                provider, provider.GetRequiredService<IOptions<KvorumClusteringOptions>>().Value));
}
