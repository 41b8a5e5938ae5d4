using Kvorum.Orleans;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Options;
using Orleans.Providers;
using Orleans.Runtime.Hosting;
using Orleans.Storage;

namespace Orleans.Hosting;

/// <summary>Keeps grain state in Kvorum.</summary>
public static class KvorumGrainStorageExtensions
{
    private const string DefaultName = ProviderConstants.DEFAULT_STORAGE_PROVIDER_NAME;

    /// <summary>Adds Kvorum as the default grain storage provider.</summary>
    public static ISiloBuilder AddKvorumGrainStorageAsDefault(
        this ISiloBuilder builder, Action<KvorumStorageOptions> configureOptions) =>
        builder.AddKvorumGrainStorage(DefaultName, configureOptions);

    /// <summary>Adds Kvorum as the default grain storage provider.</summary>
    /// <param name="configureOptions">
    /// Configures the provider. If null, it uses the default options and the application's <c>KvorumClient</c>.
    /// </param>
    public static ISiloBuilder AddKvorumGrainStorageAsDefault(
        this ISiloBuilder builder, Action<OptionsBuilder<KvorumStorageOptions>>? configureOptions = null) =>
        builder.AddKvorumGrainStorage(DefaultName, configureOptions);

    /// <summary>Adds Kvorum as a named grain storage provider.</summary>
    public static ISiloBuilder AddKvorumGrainStorage(
        this ISiloBuilder builder, string name, Action<KvorumStorageOptions> configureOptions) =>
        builder.AddKvorumGrainStorage(name, options => options.Configure(configureOptions));

    /// <summary>Adds Kvorum as a named grain storage provider.</summary>
    /// <param name="configureOptions">
    /// Configures the provider. If null, it uses the default options and the application's <c>KvorumClient</c>.
    /// </param>
    public static ISiloBuilder AddKvorumGrainStorage(
        this ISiloBuilder builder, string name,
        Action<OptionsBuilder<KvorumStorageOptions>>? configureOptions = null)
    {
        ArgumentNullException.ThrowIfNull(builder);
        builder.Services.AddKvorumGrainStorage(name, configureOptions);
        return builder;
    }

    /// <summary>Adds Kvorum as the default grain storage provider.</summary>
    public static IServiceCollection AddKvorumGrainStorageAsDefault(
        this IServiceCollection services, Action<KvorumStorageOptions> configureOptions) =>
        services.AddKvorumGrainStorage(DefaultName, configureOptions);

    /// <summary>Adds Kvorum as the default grain storage provider.</summary>
    /// <param name="configureOptions">
    /// Configures the provider. If null, it uses the default options and the application's <c>KvorumClient</c>.
    /// </param>
    public static IServiceCollection AddKvorumGrainStorageAsDefault(
        this IServiceCollection services, Action<OptionsBuilder<KvorumStorageOptions>>? configureOptions = null) =>
        services.AddKvorumGrainStorage(DefaultName, configureOptions);

    /// <summary>Adds Kvorum as a named grain storage provider.</summary>
    public static IServiceCollection AddKvorumGrainStorage(
        this IServiceCollection services, string name, Action<KvorumStorageOptions> configureOptions) =>
        services.AddKvorumGrainStorage(name, options => options.Configure(configureOptions));

    /// <summary>Adds Kvorum as a named grain storage provider.</summary>
    /// <param name="configureOptions">
    /// Configures the provider. If null, it uses the default options and the application's <c>KvorumClient</c>.
    /// </param>
    public static IServiceCollection AddKvorumGrainStorage(
        this IServiceCollection services, string name,
        Action<OptionsBuilder<KvorumStorageOptions>>? configureOptions = null)
    {
        ArgumentNullException.ThrowIfNull(services);
        ArgumentException.ThrowIfNullOrEmpty(name);
        configureOptions?.Invoke(services.AddOptions<KvorumStorageOptions>(name));
        services.TryAddEnumerable(ServiceDescriptor.Transient<
            IPostConfigureOptions<KvorumStorageOptions>,
            DefaultStorageProviderSerializerOptionsConfigurator<KvorumStorageOptions>>());
        return services
            .AddTransient<IConfigurationValidator>(provider => new ProviderValidator(provider, Options(provider), name))
            .AddGrainStorage(name, (provider, _) => new KvorumGrainStorage(provider, Options(provider), name));

        KvorumStorageOptions Options(IServiceProvider provider) =>
            provider.GetRequiredService<IOptionsMonitor<KvorumStorageOptions>>().Get(name);
    }
}
