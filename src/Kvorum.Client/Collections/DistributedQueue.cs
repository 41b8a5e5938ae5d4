using System.Collections.Concurrent;
using System.Diagnostics.CodeAnalysis;
using System.Runtime.CompilerServices;
using System.Text.Json.Serialization.Metadata;

namespace Kvorum.Client;

/// <summary>
/// A first-in, first-out queue that processes share. Each item goes to one consumer at a time. Thread-safe; several
/// consumers may share an instance.
/// </summary>
/// <remarks>
/// <para>After an enqueue completes, the item stays in the queue until a consumer gets it, even if nodes fail. There
/// are two ways to consume:</para>
/// <list type="bullet">
/// <item><see cref="DequeueAsync"/> delivers <b>at most once</b>. It removes the item first, so a consumer crash or a
/// <see cref="KvorumOutcomeUnknownException"/> loses the item. Cancellation does not.</item>
/// <item><see cref="TakeAsync"/> delivers <b>at least once</b>. If the consumer fails before completing the item, it
/// returns to the queue. This costs three more writes. An item that keeps failing is delayed, and after
/// <see cref="AttemptsMax"/> attempts moves to <c>NAME/dead/</c>.</item>
/// </list>
/// <para>Items are keys under <c>NAME/items/</c>, in the order of the queue, so the cost of taking one does not depend
/// on the backlog. Items that releases up to 0.4 enqueued are found by a scan.</para>
/// </remarks>
[SuppressMessage("ApiDesign", "RS0026", Justification = "The type of the first argument tells overloads apart.")]
public sealed class DistributedQueue<T>
    where T : notnull
{
    private readonly KvorumClient _client;
    private readonly ValueCodec<T> _codec;
    private readonly TimeSpan _ttl;
    private readonly QueueKeys _keys;
    private readonly QueueWriter _writer;
    private readonly QueueConsumer<T> _consumer;
    private readonly ConcurrentDictionary<QueueWorker<T>, bool> _workers = new();

    /// <param name="name">Items are stored under <c>NAME/</c>.</param>
    /// <param name="ttl">
    /// How long an item stays reserved for a consumer that has failed, before the item returns to the queue. Defaults
    /// to <see cref="DistributedLock.DefaultTtl"/>; rounded up to whole seconds.
    /// </param>
    [RequiresUnreferencedCode(JsonReflection.Reason)]
    [RequiresDynamicCode(JsonReflection.Reason)]
    public DistributedQueue(KvorumClient client, string name, TimeSpan? ttl = null)
        : this(client, name, new JsonValueSerializer<T>(), ttl)
    {
    }

    /// <param name="name">Items are stored under <c>NAME/</c>.</param>
    /// <param name="type">Source-generated JSON metadata, for trimmed and AOT applications.</param>
    /// <param name="ttl">
    /// How long an item stays reserved for a consumer that has failed, before the item returns to the queue. Defaults
    /// to <see cref="DistributedLock.DefaultTtl"/>; rounded up to whole seconds.
    /// </param>
    public DistributedQueue(KvorumClient client, string name, JsonTypeInfo<T> type, TimeSpan? ttl = null)
        : this(client, name, new JsonValueSerializer<T>(type), ttl)
    {
    }

    /// <param name="name">Items are stored under <c>NAME/</c>.</param>
    /// <param name="serializer">Converts values to and from bytes.</param>
    /// <param name="ttl">
    /// How long an item stays reserved for a consumer that has failed, before the item returns to the queue. Defaults
    /// to <see cref="DistributedLock.DefaultTtl"/>; rounded up to whole seconds.
    /// </param>
    public DistributedQueue(KvorumClient client, string name, IValueSerializer<T> serializer, TimeSpan? ttl = null)
    {
        ArgumentNullException.ThrowIfNull(client);
        ArgumentException.ThrowIfNullOrEmpty(name);
        _ttl = ttl ?? DistributedLock.DefaultTtl;
        ArgumentOutOfRangeException.ThrowIfLessThanOrEqual(_ttl, TimeSpan.Zero, nameof(ttl));
        _client = client;
        _codec = new ValueCodec<T>(serializer, client.ChangedValues);
        _keys = new QueueKeys(name);
        _writer = new QueueWriter(client, _keys);
        _consumer = new QueueConsumer<T>(client, _keys, _writer, _codec);
    }

    /// <summary>
    /// The number of attempts after which this consumer moves an item to the dead letters. An attempt also counts if
    /// the consumer that made it crashed or could not deserialize the item. At least 1; null for no limit.
    /// </summary>
    public int? AttemptsMax
    {
        get => _consumer.AttemptsMax;
        init
        {
            ArgumentOutOfRangeException.ThrowIfLessThan(value ?? 1, 1, nameof(AttemptsMax));
            _consumer.AttemptsMax = value;
        }
    }

    /// <summary>
    /// A token that signals the application's shutdown, such as <c>IHostApplicationLifetime.ApplicationStopping</c>.
    /// Once it is cancelled, disposing a taken item returns the item to the queue at once, and does not count as a
    /// failed attempt. No failed attempt is counted either if, during the shutdown, the client is disposed before the
    /// item.
    /// </summary>
    public CancellationToken Stopping
    {
        get => _consumer.Stopping;
        init => _consumer.Stopping = value;
    }

    /// <summary>Why a running worker of this object cannot work; otherwise null. For health checks.</summary>
    internal string? WorkerProblem => _workers.Keys.Select(worker => worker.Problem).OfType<string>().FirstOrDefault();

    /// <summary>Adds an item at the end. Completes when a majority of the nodes has it on disk.</summary>
    public Task EnqueueAsync(T item, CancellationToken cancellationToken = default) =>
        EnqueueAsync([item], cancellationToken);

    /// <summary>Atomically adds 1 to 128 items at the end, in this order.</summary>
    public Task EnqueueAsync(IReadOnlyList<T> items, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(items);
        ArgumentOutOfRangeException.ThrowIfZero(items.Count, nameof(items));
        ArgumentOutOfRangeException.ThrowIfGreaterThan(items.Count, ItemKeys.AppendMax, nameof(items));
        return _writer.AppendAsync([.. items.Select(_codec.Encode)], cancellationToken);
    }

    /// <summary>
    /// Returns a step that enqueues the item, so that one transaction makes a write and enqueues its job, or does
    /// neither. The item follows every item that was enqueued before this call.
    /// </summary>
    /// <example>
    /// <code>
    /// await orders.CommitAsync(new Transaction()
    ///     .If(orders.IsMissing("17"))
    ///     .Then(orders.SetStep("17", order), await mails.EnqueueStepAsync(confirmation)));
    /// </code>
    /// </example>
    /// <remarks>
    /// This call reads the end of the queue, and writes nothing. Get a new step for each job: a step that is committed
    /// twice may enqueue one item or two. It can be used again after a transaction whose conditions failed.
    /// </remarks>
    public Task<Step> EnqueueStepAsync(T item, CancellationToken cancellationToken = default) =>
        _writer.AppendStepAsync(_codec.Encode(item), cancellationToken);

    /// <summary>
    /// Removes and returns the first item, waiting while the queue is empty or unavailable. Delivers at most once.
    /// </summary>
    /// <exception cref="KvorumOutcomeUnknownException">A removal got no response; an item may be lost.</exception>
    /// <exception cref="KvorumUnreadableValueException">
    /// The first item cannot be deserialized, and <see cref="AttemptsMax"/> is null. That counts as a failed attempt.
    /// </exception>
    public Task<T> DequeueAsync(CancellationToken cancellationToken = default) =>
        _consumer.DequeueAsync(cancellationToken);

    /// <summary>Removes and returns the first item, if there is one. Delivers at most once.</summary>
    /// <exception cref="KvorumUnreadableValueException">
    /// The first item cannot be deserialized, and <see cref="AttemptsMax"/> is null. That counts as a failed attempt.
    /// </exception>
    public async Task<(bool Found, T? Item)> TryDequeueAsync(CancellationToken cancellationToken = default)
    {
        var (item, empty) = await _consumer.TryDequeueAsync(cancellationToken).ConfigureAwait(false);
        return (empty is null, item);
    }

    /// <summary>
    /// Reserves the first item until it is completed, waiting while the queue is empty or unavailable. Delivers at
    /// least once.
    /// </summary>
    /// <example>
    /// <code>
    /// await using var job = await jobs.TakeAsync(cancellationToken);
    /// await WorkAsync(job.Value, job.Lost);
    /// await job.CompleteAsync();
    /// </code>
    /// </example>
    /// <exception cref="KvorumUnreadableValueException">
    /// The first item cannot be deserialized, and <see cref="AttemptsMax"/> is null. That counts as a failed attempt.
    /// </exception>
    public Task<TakenItem<T>> TakeAsync(CancellationToken cancellationToken = default) =>
        _consumer.TakeAsync(_ttl, onIdle: null, isStopping: static () => false, cancellationToken);

    /// <summary>
    /// Runs a handler for each item, at least once, until the token or <see cref="Stopping"/> is cancelled. Then waits
    /// for the running handlers and returns. Outages, lost item reservations and handler exceptions are logged, and
    /// processing continues.
    /// </summary>
    /// <param name="handler">
    /// Processes one item. When the handler returns, the item is completed, unless the handler has already completed or
    /// disposed it, or its token has fired. If the handler throws, the attempt counts as failed. The handler's token
    /// fires when the item's reservation is lost or the worker stops. A stopping worker returns every item that its
    /// handler has not completed to the queue, and that uses no attempt.
    /// </param>
    /// <param name="concurrencyMax">How many handlers run at a time: 1 to 1,000. Each needs a lease.</param>
    /// <exception cref="ObjectDisposedException">The client was disposed before the worker was stopped.</exception>
    public Task ProcessAsync(
        Func<TakenItem<T>, CancellationToken, Task> handler, int concurrencyMax = 1,
        CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(handler);
        ArgumentOutOfRangeException.ThrowIfLessThan(concurrencyMax, 1);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(concurrencyMax, QueueWorkerOptions.HandlersMax);
        var options = new QueueWorkerOptions { ConcurrencyMax = concurrencyMax };
        return RunAsync(new QueueWorker<T>(_client, _keys, _consumer, _ttl, options, handler), cancellationToken);
    }

    /// <inheritdoc cref="ProcessAsync(Func{TakenItem{T}, CancellationToken, Task}, int, CancellationToken)"/>
    /// <param name="options">The settings of this worker, which also stores the errors of its dead letters.</param>
    /// <exception cref="ArgumentException">An option is invalid; the message names it.</exception>
    public Task ProcessAsync(
        QueueWorkerOptions options, Func<TakenItem<T>, CancellationToken, Task> handler,
        CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(options);
        ArgumentNullException.ThrowIfNull(handler);
        options.Validate();
        var consumer = new QueueConsumer<T>(_client, _keys, new QueueWriter(_client, _keys, options), _codec)
        {
            AttemptsMax = options.AttemptsMax ?? AttemptsMax,
            Stopping = Stopping,
            Errors = new LetterErrors(_client, _keys, options.StoresErrorMessages),
        };
        return RunAsync(
            new QueueWorker<T>(_client, _keys, consumer, options.Ttl ?? _ttl, options, handler), cancellationToken);
    }

    /// <summary>Counts the items, including those that are taken or delayed, but no dead letters.</summary>
    public Task<long> CountAsync(CancellationToken cancellationToken = default) =>
        QueueKeys.CountAsync(_client, _keys.Items, cancellationToken);

    /// <summary>Yields the dead letters at a single revision, in no particular order.</summary>
    public async IAsyncEnumerable<DeadLetter<T>> ReadDeadLettersAsync(
        [EnumeratorCancellation] CancellationToken cancellationToken = default)
    {
        var errors = new LetterErrors(_client, _keys);
        var pages = _client.PagesAsync(ItemKeys.RangeOf(_keys.Dead), new() { SkipsCount = true }, cancellationToken);
        await foreach (var page in pages.ConfigureAwait(false))
        {
            KeyValue[] letters = [.. page.Items.Where(item => _keys.IsLetter(item.Key))];
            var texts = await errors.ReadAsync(letters, cancellationToken).ConfigureAwait(false);
            foreach (var item in letters)
            {
                yield return new DeadLetter<T>(
                    item, texts.GetValueOrDefault(item.Key), errors,
                    () => _codec.Decode(item.Value, item.Key, item.ModRevision));
            }
        }
    }

    /// <summary>Atomically moves a dead letter to the end of this queue, and resets its count of attempts.</summary>
    /// <returns>False if the dead letter had already been requeued or deleted.</returns>
    public async Task<bool> RequeueAsync(DeadLetter<T> letter, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(letter);
        var isRequeued = await _writer.RequeueAsync(letter.Stored, cancellationToken).ConfigureAwait(false);
        if (isRequeued && letter.Error is not null)
        {
            await letter.Errors.RemoveAsync(letter.Key, cancellationToken).ConfigureAwait(false);
        }

        return isRequeued;
    }

    private async Task RunAsync(QueueWorker<T> worker, CancellationToken cancellationToken)
    {
        _workers[worker] = true;
        try
        {
            await worker.RunAsync(Stopping, cancellationToken).ConfigureAwait(false);
        }
        finally
        {
            _workers.TryRemove(worker, out _);
        }
    }
}
