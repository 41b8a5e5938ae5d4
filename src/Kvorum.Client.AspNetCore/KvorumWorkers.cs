using System.Diagnostics.CodeAnalysis;
using System.Text.Json.Serialization.Metadata;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Options;

namespace Kvorum.Client;

/// <summary>Hosted services that process a queue on every instance of an application.</summary>
[SuppressMessage("ApiDesign", "RS0026", Justification = "The types of the arguments tell overloads apart.")]
public static class KvorumWorkers
{
    private const int HandlersMax = 1_000;
    private const string Trimming = "Reflection over T; trimmed applications pass a JsonTypeInfo.";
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

    /// <inheritdoc cref="AddKvorumWorker{T, THandler}(IServiceCollection, string, int, int?, TimeSpan?)"/>
    public static IServiceCollection AddKvorumWorker<T, [DynamicallyAccessedMembers(Constructors)] THandler>(
        this IServiceCollection services, string name, JsonTypeInfo<T> type, int concurrencyMax = 1,
        int? attemptsMax = null, TimeSpan? ttl = null)
        where T : notnull
        where THandler : class, IQueueHandler<T> =>
        services.AddKvorumWorker<T, THandler>(name, new JsonValueSerializer<T>(type), concurrencyMax, attemptsMax, ttl);

    /// <summary>
    /// Runs a handler for the items of a queue until the host stops, and stores the last error of each dead letter.
    /// Registers the queue too, unless <c>AddKvorumQueue</c> has. Outages, lost items and failing handlers are logged,
    /// and do not stop the host.
    /// </summary>
    /// <param name="configure">
    /// Sets or binds the options, which are named after the queue. A wrong value makes the host fail at startup.
    /// </param>
    [RequiresUnreferencedCode(Trimming)]
    [RequiresDynamicCode(Trimming)]
    public static IServiceCollection AddKvorumWorker<T, [DynamicallyAccessedMembers(Constructors)] THandler>(
        this IServiceCollection services, string name, Action<QueueWorkerOptions> configure)
        where T : notnull
        where THandler : class, IQueueHandler<T> => Add<T, THandler>(
            CountQueues<T>(services, name) == 0 ? services.AddKvorumQueue<T>(name) : services, name, configure,
            hasSettings: false);

    /// <inheritdoc cref="AddKvorumWorker{T, THandler}(IServiceCollection, string, Action{QueueWorkerOptions})"/>
    public static IServiceCollection AddKvorumWorker<T, [DynamicallyAccessedMembers(Constructors)] THandler>(
        this IServiceCollection services, string name, IValueSerializer<T> serializer,
        Action<QueueWorkerOptions> configure)
        where T : notnull
        where THandler : class, IQueueHandler<T> =>
        Add<T, THandler>(services.AddKvorumQueue(name, serializer), name, configure, hasSettings: true);

    /// <inheritdoc cref="AddKvorumWorker{T, THandler}(IServiceCollection, string, Action{QueueWorkerOptions})"/>
    public static IServiceCollection AddKvorumWorker<T, [DynamicallyAccessedMembers(Constructors)] THandler>(
        this IServiceCollection services, string name, JsonTypeInfo<T> type, Action<QueueWorkerOptions> configure)
        where T : notnull
        where THandler : class, IQueueHandler<T> =>
        services.AddKvorumWorker<T, THandler>(name, new JsonValueSerializer<T>(type), configure);

    /// <summary>
    /// Adds a health check that fails while a worker of <c>AddKvorumWorker</c> cannot work: it is not running, cannot
    /// read its queue, take items or construct its handler, or all its jobs are past their time limit. Failing jobs do
    /// not count.
    /// </summary>
    /// <param name="failureStatus">The status to report; null for unhealthy.</param>
    public static IHealthChecksBuilder AddKvorumWorkers(
        this IHealthChecksBuilder builder, string name = "kvorum-workers", HealthStatus? failureStatus = null,
        IEnumerable<string>? tags = null)
    {
        ArgumentNullException.ThrowIfNull(builder);
        builder.Services.TryAddSingleton<WorkerHealth>();
        return builder.Add(new HealthCheckRegistration(
            name, provider => provider.GetRequiredService<WorkerHealth>(), failureStatus, tags));
    }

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
        return AddService<T, THandler>(services, name, hasSettings, provider =>
            new(provider, name, (queue, handler, stop) => queue.ProcessAsync(handler, concurrencyMax, stop)));
    }

    private static IServiceCollection Add<T, [DynamicallyAccessedMembers(Constructors)] THandler>(
        IServiceCollection services, string name, Action<QueueWorkerOptions> configure, bool hasSettings)
        where T : notnull
        where THandler : class, IQueueHandler<T>
    {
        ArgumentNullException.ThrowIfNull(configure);
        return AddService<T, THandler>(services.Configure(name, configure), name, hasSettings, provider =>
        {
            var options = OptionsOf(provider, name);
            return new(provider, name, (queue, handler, stop) => queue.ProcessAsync(options, handler, stop));
        });
    }

    private static QueueWorkerOptions OptionsOf(IServiceProvider provider, string name)
    {
        var options = provider.GetRequiredService<IOptionsFactory<QueueWorkerOptions>>().Create(name);
        try
        {
            options.Validate();
            return options;
        }
        catch (ArgumentException e)
        {
            throw new OptionsValidationException(name, typeof(QueueWorkerOptions), [$"Worker '{name}': {e.Message}"]);
        }
    }

    private static IServiceCollection AddService<T, [DynamicallyAccessedMembers(Constructors)] THandler>(
        IServiceCollection services, string name, bool hasSettings,
        Func<IServiceProvider, WorkerService<T, THandler>> create)
        where T : notnull
        where THandler : class, IQueueHandler<T>
    {
        services.TryAddScoped<THandler>();
        return services.AddSingleton<IHostedService>(provider =>
        {
            if (hasSettings && CountQueues<T>(services, name) > 1)
            {
                throw new InvalidOperationException(
                    $"Queue '{name}': expected one registration, found several. AddKvorumWorker registers the queue "
                    + "too, so remove AddKvorumQueue, or give the serializer, attemptsMax and ttl only there.");
            }

            var worker = create(provider);
            provider.GetService<WorkerHealth>()?.Add(name, worker.FindProblemAsync);
            return worker;
        });
    }
}
