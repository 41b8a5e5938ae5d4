using System.Diagnostics.CodeAnalysis;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Hosting;

namespace Kvorum.Client;

/// <summary>Hosted services that process a queue on every instance of an application.</summary>
[SuppressMessage("ApiDesign", "RS0026", Justification = "The type of the third argument tells overloads apart.")]
public static class KvorumWorkers
{
    private const int HandlersMax = 1_000;
    private const string Trimming = "Reflection over T; trimmed applications pass a serializer.";
    private const DynamicallyAccessedMemberTypes Constructors = DynamicallyAccessedMemberTypes.PublicConstructors;

    /// <summary>
    /// Registers a queue as <c>AddKvorumQueue</c> does, and runs a handler for its items until the host stops. Outages,
    /// lost items and failing handlers are logged, and do not stop the host.
    /// </summary>
    /// <remarks>
    /// If the queue is also registered with <c>AddKvorumQueue</c>, pass its settings only there. Passing them here too
    /// makes the host fail at startup.
    /// </remarks>
    /// <param name="concurrencyMax">How many jobs this instance runs at a time: 1 to 1,000.</param>
    /// <param name="attemptsMax">See <see cref="DistributedQueue{T}.AttemptsMax"/>.</param>
    /// <param name="ttl">
    /// How long an item stays reserved after the instance that was processing it has failed. The default is 10 s.
    /// </param>
    [RequiresUnreferencedCode(Trimming)]
    [RequiresDynamicCode(Trimming)]
    public static IServiceCollection AddKvorumWorker<T, [DynamicallyAccessedMembers(Constructors)] THandler>(
        this IServiceCollection services, string name, int concurrencyMax = 1, int? attemptsMax = null,
        TimeSpan? ttl = null)
        where T : notnull
        where THandler : class, IQueueHandler<T>
    {
        var hasSettings = attemptsMax is not null || ttl is not null;
        if (hasSettings || CountQueues<T>(services, name) == 0)
        {
            services.AddKvorumQueue<T>(name, attemptsMax, ttl);
        }

        return Add<T, THandler>(services, name, concurrencyMax, hasSettings);
    }

    /// <inheritdoc cref="AddKvorumWorker{T, THandler}(IServiceCollection, string, int, int?, TimeSpan?)"/>
    public static IServiceCollection AddKvorumWorker<T, [DynamicallyAccessedMembers(Constructors)] THandler>(
        this IServiceCollection services, string name, IValueSerializer<T> serializer, int concurrencyMax = 1,
        int? attemptsMax = null, TimeSpan? ttl = null)
        where T : notnull
        where THandler : class, IQueueHandler<T> => Add<T, THandler>(
            services.AddKvorumQueue(name, serializer, attemptsMax, ttl), name, concurrencyMax, hasSettings: true);

    private static int CountQueues<T>(IServiceCollection services, string name)
        where T : notnull => services.Count(service =>
            service.IsKeyedService && service.ServiceType == typeof(DistributedQueue<T>)
            && Equals(service.ServiceKey, name));

    private static IServiceCollection Add<T, [DynamicallyAccessedMembers(Constructors)] THandler>(
        IServiceCollection services, string name, int concurrencyMax, bool hasSettings)
        where T : notnull
        where THandler : class, IQueueHandler<T>
    {
        ArgumentOutOfRangeException.ThrowIfLessThan(concurrencyMax, 1);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(concurrencyMax, HandlersMax);
        services.TryAddScoped<THandler>();
        return services.AddSingleton<IHostedService>(provider => hasSettings && CountQueues<T>(services, name) > 1
            ? throw new InvalidOperationException(
                $"Queue '{name}': expected one registration, found several. AddKvorumWorker registers the queue too, "
                + "so remove AddKvorumQueue, or give the serializer, attemptsMax and ttl only there.")
            : new Worker<T, THandler>(
                provider, provider.GetRequiredKeyedService<DistributedQueue<T>>(name), concurrencyMax));
    }

    private sealed class Worker<T, THandler>(IServiceProvider provider, DistributedQueue<T> queue, int concurrencyMax)
        : BackgroundService
        where T : notnull
        where THandler : class, IQueueHandler<T>
    {
        protected override Task ExecuteAsync(CancellationToken stoppingToken) =>
            queue.ProcessAsync(HandleAsync, concurrencyMax, stoppingToken);

        private async Task HandleAsync(TakenItem<T> item, CancellationToken cancel)
        {
            await using var scope = provider.CreateAsyncScope();
            await scope.ServiceProvider.GetRequiredService<THandler>().HandleAsync(item, cancel).ConfigureAwait(false);
        }
    }
}
