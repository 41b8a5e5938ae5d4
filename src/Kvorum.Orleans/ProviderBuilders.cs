using Kvorum.Orleans;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using Orleans.Providers;

[assembly: RegisterProvider(ProviderSettings.ProviderType, "Clustering", "Silo", typeof(ClusteringBuilder))]
[assembly: RegisterProvider(ProviderSettings.ProviderType, "Clustering", "Client", typeof(ClusteringBuilder))]
[assembly: RegisterProvider(ProviderSettings.ProviderType, "GrainStorage", "Silo", typeof(GrainStorageBuilder))]
[assembly: RegisterProvider(ProviderSettings.ProviderType, "Reminders", "Silo", typeof(RemindersBuilder))]

namespace Kvorum.Orleans;

/// <summary>Adds a provider whose configuration section has the <c>ProviderType</c> Kvorum.</summary>
internal abstract class ProviderBuilder<TOptions>
    where TOptions : KvorumProviderOptions
{
    protected static void Bind(OptionsBuilder<TOptions> builder, IConfigurationSection section) =>
        builder.Configure<IServiceProvider>(
            (options, services) => new ProviderSettings(section, services).ApplyTo(options));
}

internal sealed class ClusteringBuilder
    : ProviderBuilder<KvorumClusteringOptions>, IProviderBuilder<ISiloBuilder>, IProviderBuilder<IClientBuilder>
{
    public void Configure(ISiloBuilder builder, string? name, IConfigurationSection configurationSection) =>
        Bind(builder.UseKvorumClustering().Services.AddOptions<KvorumClusteringOptions>(), configurationSection);

    public void Configure(IClientBuilder builder, string? name, IConfigurationSection configurationSection) =>
        Bind(builder.UseKvorumClustering().Services.AddOptions<KvorumClusteringOptions>(), configurationSection);
}

internal sealed class GrainStorageBuilder : ProviderBuilder<KvorumStorageOptions>, IProviderBuilder<ISiloBuilder>
{
    public void Configure(ISiloBuilder builder, string? name, IConfigurationSection configurationSection) =>
        builder.AddKvorumGrainStorage(
            name ?? ProviderConstants.DEFAULT_STORAGE_PROVIDER_NAME, options => Bind(options, configurationSection));
}

internal sealed class RemindersBuilder : ProviderBuilder<KvorumReminderTableOptions>, IProviderBuilder<ISiloBuilder>
{
    public void Configure(ISiloBuilder builder, string? name, IConfigurationSection configurationSection) => Bind(
        builder.UseKvorumReminderService().Services.AddOptions<KvorumReminderTableOptions>(), configurationSection);
}
