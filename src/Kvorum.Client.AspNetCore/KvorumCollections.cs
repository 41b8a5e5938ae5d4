using System.Diagnostics.CodeAnalysis;
using System.Text.Json.Serialization.Metadata;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Hosting;

namespace Kvorum.Client;

/// <summary>Registers collections as singletons that use the application's <see cref="KvorumClient"/>.</summary>
/// <remarks>
/// Each collection is a keyed service, with its name as the key. If it is the only collection of its type, it can also
/// be injected without the key. Trimmed and AOT applications pass the <see cref="JsonTypeInfo{T}"/> of a
/// source-generated context.
/// </remarks>
[SuppressMessage("ApiDesign", "RS0026", Justification = "The type of the third argument tells overloads apart.")]
public static class KvorumCollections
{
    private const string Trimming = "Reflection over T; trimmed applications pass a JsonTypeInfo.";

    private static readonly TimeSpan RetryPause = TimeSpan.FromMilliseconds(250);

    /// <summary>
    /// Registers a dictionary that keeps an up-to-date local copy of its contents. The first injection blocks until the
    /// dictionary has loaded. If the cluster is unavailable while the host is starting, the injection waits for it.
    /// After startup, the injection throws <see cref="KvorumUnavailableException"/> instead, and the next injection
    /// tries again.
    /// </summary>
    public static IServiceCollection AddKvorumDictionary<T>(
        this IServiceCollection services, string name, IValueSerializer<T> serializer)
        where T : notnull =>
        Add(services, name, (client, provider) =>
        {
            var host = provider.GetService<IHostApplicationLifetime>();
            return Task.Run(() => OpenAsync(client, name, serializer, host)).GetAwaiter().GetResult();
        });

    /// <inheritdoc cref="AddKvorumDictionary{T}(IServiceCollection, string, IValueSerializer{T})"/>
    [RequiresUnreferencedCode(Trimming)]
    [RequiresDynamicCode(Trimming)]
    public static IServiceCollection AddKvorumDictionary<T>(this IServiceCollection services, string name)
        where T : notnull => services.AddKvorumDictionary(name, new JsonValueSerializer<T>());

    /// <inheritdoc cref="AddKvorumDictionary{T}(IServiceCollection, string, IValueSerializer{T})"/>
    public static IServiceCollection AddKvorumDictionary<T>(
        this IServiceCollection services, string name, JsonTypeInfo<T> type)
        where T : notnull => services.AddKvorumDictionary(name, new JsonValueSerializer<T>(type));

    /// <summary>
    /// Registers a queue. If the host's shutdown interrupts the work on an item, that does not count as a failed
    /// attempt.
    /// </summary>
    /// <param name="attemptsMax">See <see cref="DistributedQueue{T}.AttemptsMax"/>.</param>
    /// <param name="ttl">
    /// How long an item stays reserved after its consumer crashes or loses its connection. Default 10 s.
    /// </param>
    public static IServiceCollection AddKvorumQueue<T>(
        this IServiceCollection services, string name, IValueSerializer<T> serializer, int? attemptsMax = null,
        TimeSpan? ttl = null)
        where T : notnull =>
        Add(services, name, (client, provider) => new DistributedQueue<T>(client, name, serializer, ttl)
        {
            AttemptsMax = attemptsMax,
            Stopping = provider.GetService<IHostApplicationLifetime>()?.ApplicationStopping ?? default,
        });

    /// <inheritdoc cref="AddKvorumQueue{T}(IServiceCollection, string, IValueSerializer{T}, int?, TimeSpan?)"/>
    [RequiresUnreferencedCode(Trimming)]
    [RequiresDynamicCode(Trimming)]
    public static IServiceCollection AddKvorumQueue<T>(
        this IServiceCollection services, string name, int? attemptsMax = null, TimeSpan? ttl = null)
        where T : notnull => services.AddKvorumQueue(name, new JsonValueSerializer<T>(), attemptsMax, ttl);

    /// <inheritdoc cref="AddKvorumQueue{T}(IServiceCollection, string, IValueSerializer{T}, int?, TimeSpan?)"/>
    public static IServiceCollection AddKvorumQueue<T>(
        this IServiceCollection services, string name, JsonTypeInfo<T> type, int? attemptsMax = null,
        TimeSpan? ttl = null)
        where T : notnull => services.AddKvorumQueue(name, new JsonValueSerializer<T>(type), attemptsMax, ttl);

    /// <summary>Registers a list.</summary>
    public static IServiceCollection AddKvorumList<T>(
        this IServiceCollection services, string name, IValueSerializer<T> serializer)
        where T : notnull => Add(services, name, (client, _) => new DistributedList<T>(client, name, serializer));

    /// <summary>Registers a list.</summary>
    [RequiresUnreferencedCode(Trimming)]
    [RequiresDynamicCode(Trimming)]
    public static IServiceCollection AddKvorumList<T>(this IServiceCollection services, string name)
        where T : notnull => services.AddKvorumList(name, new JsonValueSerializer<T>());

    /// <summary>Registers a list.</summary>
    public static IServiceCollection AddKvorumList<T>(
        this IServiceCollection services, string name, JsonTypeInfo<T> type)
        where T : notnull => services.AddKvorumList(name, new JsonValueSerializer<T>(type));

    /// <summary>Registers a set.</summary>
    public static IServiceCollection AddKvorumSet<T>(
        this IServiceCollection services, string name, IValueSerializer<T> serializer)
        where T : notnull => Add(services, name, (client, _) => new DistributedSet<T>(client, name, serializer));

    /// <summary>Registers a set.</summary>
    [RequiresUnreferencedCode(Trimming)]
    [RequiresDynamicCode(Trimming)]
    public static IServiceCollection AddKvorumSet<T>(this IServiceCollection services, string name)
        where T : notnull => services.AddKvorumSet(name, new JsonValueSerializer<T>());

    /// <summary>Registers a set.</summary>
    public static IServiceCollection AddKvorumSet<T>(
        this IServiceCollection services, string name, JsonTypeInfo<T> type)
        where T : notnull => services.AddKvorumSet(name, new JsonValueSerializer<T>(type));

    /// <summary>Registers a counter.</summary>
    /// <param name="ttl">The time to live of the counter's key, from its creation; null for no expiry.</param>
    public static IServiceCollection AddKvorumCounter(
        this IServiceCollection services, string name, TimeSpan? ttl = null) =>
        Add(services, name, (client, _) => new DistributedCounter(client, name, ttl));

    private static async Task<DistributedDictionary<T>> OpenAsync<T>(
        KvorumClient client, string name, IValueSerializer<T> serializer, IHostApplicationLifetime? host)
        where T : notnull
    {
        while (true)
        {
            try
            {
                return await DistributedDictionary<T>.OpenAsync(client, name, serializer).ConfigureAwait(false);
            }
            catch (KvorumUnavailableException e)
                when (e.IsOutage && host is { ApplicationStarted.IsCancellationRequested: false })
            {
                await Task.Delay(RetryPause, host.ApplicationStopping).ConfigureAwait(false);
            }
        }
    }

    private static IServiceCollection Add<TCollection>(
        IServiceCollection services, string name, Func<KvorumClient, IServiceProvider, TCollection> create)
        where TCollection : class
    {
        ArgumentNullException.ThrowIfNull(services);
        ArgumentException.ThrowIfNullOrEmpty(name);
        HostShutdown.AddTo(services);
        services.AddKeyedSingleton(name, (provider, _) =>
            create(HostShutdown.Track(provider, provider.GetRequiredService<KvorumClient>()), provider));
        services.TryAddSingleton(provider =>
        {
            var names = services.Where(service => service.IsKeyedService && service.ServiceType == typeof(TCollection))
                .Select(service => service.ServiceKey).Distinct().ToArray();
            return names.Length == 1
                ? provider.GetRequiredKeyedService<TCollection>(names[0])
                : throw new InvalidOperationException(
                    $"Expected one {typeof(TCollection)}, found {string.Join(" and ", names)}. Choose with "
                    + $"[FromKeyedServices(\"{name}\")].");
        });
        return services;
    }
}
