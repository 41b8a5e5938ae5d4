using System.Diagnostics.CodeAnalysis;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;

namespace Kvorum.Client;

/// <summary>Hosted services that run on only one instance of an application.</summary>
[SuppressMessage("ApiDesign", "RS0026", Justification = "The factory argument tells the overloads apart.")]
public static class KvorumLeaderServices
{
    private const string DefaultPrefix = "leader-services/";

    /// <summary>
    /// Runs a hosted service only while this instance is the leader of an election, which uses the client that
    /// <c>AddKvorumClient</c> registers. Each time the instance is elected, the service is created in a new scope, and
    /// it is disposed when that term as leader ends.
    /// </summary>
    /// <remarks>
    /// <para>If the instance loses its connection to the cluster, the service is told to stop before another instance
    /// is elected, unless the process is paused. While the cluster is unavailable, the application runs without the
    /// service.</para>
    /// <para>If the service finishes normally, the instance keeps the leadership, so that the service does not run
    /// again elsewhere. If the service throws, the instance resigns. It campaigns again if the term had already ended,
    /// or the exception was <see cref="KvorumUnavailableException"/> or <see cref="KvorumOutcomeUnknownException"/>.
    /// For any other exception, <see cref="HostOptions.BackgroundServiceExceptionBehavior"/> applies. It also applies
    /// if the client's user has no access to the election's keys at startup.</para>
    /// </remarks>
    /// <param name="name">
    /// The election's name. It must be the same on all instances, and different for each service in the cluster.
    /// </param>
    /// <param name="ttl">
    /// How long it takes to replace a failed instance. Default 10 s, at most one day; rounded up to whole seconds.
    /// </param>
    /// <param name="prefix">
    /// The election's keys lie under this prefix, followed by the name. It is empty or ends with a slash. Stop all
    /// instances before changing it, because instances with different prefixes each elect a leader.
    /// </param>
    public static IServiceCollection AddKvorumLeaderService<
        [DynamicallyAccessedMembers(DynamicallyAccessedMemberTypes.PublicConstructors)] TService>(
        this IServiceCollection services, string name, TimeSpan? ttl = null, string prefix = DefaultPrefix)
        where TService : class, IHostedService =>
        services.AddKvorumLeaderService(
            name, (provider, _) => ActivatorUtilities.CreateInstance<TService>(provider), ttl, prefix);

    /// <inheritdoc cref="AddKvorumLeaderService{TService}"/>
    /// <param name="create">
    /// Creates the service each time this instance becomes the leader. The service can use the <see cref="Leadership"/>
    /// to make conditional writes, which the cluster refuses once that leadership has ended.
    /// </param>
    public static IServiceCollection AddKvorumLeaderService(
        this IServiceCollection services, string name, Func<IServiceProvider, Leadership, IHostedService> create,
        TimeSpan? ttl = null, string prefix = DefaultPrefix)
    {
        ArgumentNullException.ThrowIfNull(services);
        ArgumentException.ThrowIfNullOrWhiteSpace(name);
        ArgumentNullException.ThrowIfNull(create);
        ArgumentNullException.ThrowIfNull(prefix);
        if (prefix is [.., not '/'])
        {
            throw new ArgumentException(
                $"Prefix of '{name}': expected a slash at its end, found '{prefix}'.", nameof(prefix));
        }

        if (ttl <= TimeSpan.Zero || ttl > TimeSpan.FromDays(1))
        {
            throw new ArgumentOutOfRangeException(
                nameof(ttl), $"Time to live of '{name}': expected more than zero and at most one day, found {ttl}.");
        }

        if (services.Any(service => service.ServiceType == typeof(LeaderService) && name.Equals(service.ServiceKey)))
        {
            throw new ArgumentException($"Name: expected one for each service, found '{name}' twice.", nameof(name));
        }

        HostShutdown.AddTo(services);
        return services
            .AddKeyedSingleton(name, (provider, _) => new LeaderService(provider, name, prefix + name, ttl, create))
            .AddSingleton<IHostedService>(provider => provider.GetRequiredKeyedService<LeaderService>(name));
    }
}
