using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.ServiceDiscovery;

namespace Kvorum.Client;

/// <summary>
/// Registers services in the cluster, and finds them for <c>HttpClient</c>, gRPC and YARP. Both methods use the
/// container's <see cref="KvorumClient"/>, such as that of <c>AddKvorumClient</c> or of an embedded node.
/// </summary>
public static class KvorumServiceDiscovery
{
    /// <summary>
    /// Lists this application as an instance of a service while it listens and is healthy. The entry is written in the
    /// background, returns after a lost lease, a deletion or a restore, and is withdrawn before the server stops.
    /// </summary>
    /// <param name="name">
    /// The host name that callers use: lower-case ASCII letters, digits, <c>-</c>, <c>_</c> and <c>.</c>. Register a
    /// second port under a name of its own, such as <c>_grpc.orders</c>.
    /// </param>
    /// <param name="configure">Sets the options. It runs before this method returns.</param>
    /// <remarks>The host fails to start if the server's listeners give no address that callers can dial.</remarks>
    /// <exception cref="ArgumentException">The name or an option is invalid, or the name is added twice.</exception>
    public static IServiceCollection AddKvorumRegistration(
        this IServiceCollection services, string name, Action<ServiceRegistrationOptions>? configure = null)
    {
        ArgumentNullException.ThrowIfNull(services);
        ServiceNames.RequireName(name, nameof(name));
        if (InstancesOf<RegistrationSettings>(services).Any(other => other.Name == name))
        {
            throw new ArgumentException(
                $"The service '{name}' is already registered. Give each further port a name of its own, such as "
                + $"'_grpc.{name}'.",
                nameof(name));
        }

        var options = new ServiceRegistrationOptions();
        configure?.Invoke(options);
        services.AddLogging().AddSingleton(RegistrationSettings.From(name, options));
        services.TryAddSingleton<Registry>();
        return services.AddHostedService<RegistrationService>();
    }

    /// <summary>
    /// Lets Microsoft's service discovery resolve these names from a copy in memory, which follows the cluster and
    /// stays usable during an outage. No client changes implicitly: call <c>AddServiceDiscovery</c> on each
    /// <c>HttpClient</c> or gRPC client, and <c>AddServiceDiscoveryDestinationResolver</c> on YARP.
    /// </summary>
    /// <param name="names">
    /// The services to resolve; other hosts never involve the cluster. <c>orders</c> includes its named endpoints, such
    /// as <c>_grpc.orders</c>, unless the prefix is empty or <c>/</c>. Further calls add names.
    /// </param>
    /// <param name="keyPrefix">The services' <see cref="ServiceRegistrationOptions.KeyPrefix"/>.</param>
    /// <exception cref="ArgumentException">
    /// There is no name, a name or the prefix is invalid, or a name is already listed under another prefix.
    /// </exception>
    public static IServiceCollection AddKvorumServiceDiscovery(
        this IServiceCollection services, IEnumerable<string> names, string keyPrefix = ServiceNames.DefaultPrefix)
    {
        ArgumentNullException.ThrowIfNull(services);
        ArgumentNullException.ThrowIfNull(names);
        ServiceNames.RequirePrefix(keyPrefix, nameof(keyPrefix));
        var added = new ListedNames(keyPrefix, [.. names]);
        var earlier = InstancesOf<ListedNames>(services).ToList();
        added.Validate(earlier, nameof(names));
        if (earlier.Count == 0)
        {
            // Providers run in the order of registration, so Microsoft's configuration provider takes precedence.
            services.AddServiceDiscovery();
            services.TryAddSingleton<Registry>();
            services.AddSingleton<EndpointProviderFactory>();
            services.AddSingleton<IServiceEndpointProviderFactory>(
                provider => provider.GetRequiredService<EndpointProviderFactory>());
            services.AddHostedService(provider => provider.GetRequiredService<EndpointProviderFactory>());
        }

        return services.AddSingleton(added);
    }

    private static IEnumerable<T> InstancesOf<T>(IServiceCollection services) => services
        .Where(service => !service.IsKeyedService).Select(service => service.ImplementationInstance).OfType<T>();
}
