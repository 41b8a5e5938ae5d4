using System.Diagnostics.CodeAnalysis;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;

namespace Kvorum.Client;

/// <summary>Hosted services that run on only one instance of an application.</summary>
public static class KvorumLeaderServices
{
    /// <summary>
    /// Runs a hosted service while this instance leads the election <c>leader-services/NAME</c>, through the client of
    /// <c>AddKvorumClient</c>. Each term creates the service anew, in its own scope, and disposes it afterwards.
    /// </summary>
    /// <remarks>
    /// When the instance loses the cluster, the service is told to stop before another instance is elected, unless
    /// the process is paused. While the cluster is unavailable, the application runs without the service. A service
    /// that returns keeps the leadership, so that it does not run again elsewhere. One that throws resigns. After
    /// <see cref="KvorumUnavailableException"/>, <see cref="KvorumOutcomeUnknownException"/> or the end of its term,
    /// the instance campaigns again. Otherwise <see cref="HostOptions.BackgroundServiceExceptionBehavior"/> applies,
    /// as it does if the client's user has no access to the election at startup.
    /// </remarks>
    /// <param name="name">The same on all instances, and different for each service in the cluster.</param>
    /// <param name="ttl">
    /// How long a failed instance is not replaced. Default 10 s, at most one day; rounded up to whole seconds.
    /// </param>
    public static IServiceCollection AddKvorumLeaderService<
        [DynamicallyAccessedMembers(DynamicallyAccessedMemberTypes.PublicConstructors)] TService>(
        this IServiceCollection services, string name, TimeSpan? ttl = null)
        where TService : class, IHostedService =>
        services.AddKvorumLeaderService(
            name, (provider, _) => ActivatorUtilities.CreateInstance<TService>(provider), ttl);

    /// <inheritdoc cref="AddKvorumLeaderService{TService}"/>
    /// <param name="create">Creates the service for one term. Its leadership offers fenced writes.</param>
    public static IServiceCollection AddKvorumLeaderService(
        this IServiceCollection services, string name, Func<IServiceProvider, Leadership, IHostedService> create,
        TimeSpan? ttl = null)
    {
        ArgumentNullException.ThrowIfNull(services);
        ArgumentException.ThrowIfNullOrWhiteSpace(name);
        ArgumentNullException.ThrowIfNull(create);
        if (ttl <= TimeSpan.Zero || ttl > TimeSpan.FromDays(1))
        {
            throw new ArgumentOutOfRangeException(
                nameof(ttl), $"Time to live of '{name}': expected more than zero and at most one day, found {ttl}.");
        }

        if (services.Any(service => service.ServiceType == typeof(LeaderService) && name.Equals(service.ServiceKey)))
        {
            throw new ArgumentException($"Name: expected one for each service, found '{name}' twice.", nameof(name));
        }

        return services
            .AddKeyedSingleton(name, (provider, _) => new LeaderService(provider, name, ttl, create))
            .AddSingleton<IHostedService>(provider => provider.GetRequiredKeyedService<LeaderService>(name));
    }
}
