using System.Collections.Concurrent;
using System.Text;
using Kvorum.Kv;
using Kvorum.Node;
using Kvorum.Protocol.Grpc;
using Kvorum.Server.Api.Grpc;
using Kvorum.Server.Requests;
using Bytes = Kvorum.Client.Bytes;
using QueueKeys = Kvorum.Client.QueueKeys;

namespace Kvorum.Server.Api.Etcd;

/// <summary>
/// Lets all idle consumers of a work queue on this node share one watch, and wakes them one at a time. If each consumer
/// had its own watch, all of them would be notified of every item and compete for it. See
/// <see cref="KvorumMetadata.IdleConsumer"/>. Thread-safe.
/// </summary>
internal sealed class IdleConsumers(ServerContext context)
{
    /// <summary>
    /// The longest queue name for which consumers share a watch. A shared watch's key range is not charged to the
    /// memory budget, so its size must be limited. A queue with a longer name gets an ordinary watch, which is charged
    /// for its key range.
    /// </summary>
    public const int NameBytesMax = 512;

    /// <summary>The interval between calls of <see cref="ConsumerWaitQueue{T}.WakeMore"/>.</summary>
    private static readonly TimeSpan WakeInterval = TimeSpan.FromMilliseconds(100);

    /// <summary>
    /// The shared watches, one for each combination of user and queue. Users do not share a watch, so that one user's
    /// consumers cannot take the wake-ups that another user's consumers need.
    /// </summary>
    private readonly ConcurrentDictionary<(string? User, Bytes Items), SharedWatch> _watches = new();

    /// <summary>
    /// Returns the queue that an idle consumer's watch request refers to; null for an ordinary watch.
    /// </summary>
    public static QueueKeys? QueueOf(GrpcCall call, ReadOnlyMemory<byte> key, ReadOnlyMemory<byte> end)
    {
        var nameBytes = key.Length - "/items/".Length;
        if (call.Metadata(KvorumMetadata.IdleConsumer) != "true" || nameBytes is < 1 or > NameBytesMax)
        {
            return null;
        }

        var keys = new QueueKeys(Encoding.UTF8.GetString(key.Span[..nameBytes]));
        return keys.Watched.From == new Bytes(key) && keys.Watched.End == new Bytes(end) ? keys : null;
    }

    /// <summary>Adds a consumer to the queue's shared watch, and creates that watch if necessary.</summary>
    /// <returns>An action that ends the wait. It must be called even if the consumer was woken.</returns>
    public Action Join(GrpcCall call, QueueKeys keys, IdleConsumer consumer)
    {
        var name = (call.Caller.User?.Name, keys.Items);
        var own = consumer.Watcher.Watcher;
        var from = own.Options.StartRevision > 0 ? own.Options.StartRevision : own.MadeAtRevision + 1;
        while (true)
        {
            var watch = _watches.GetOrAdd(name, _ => new SharedWatch(
                keys, Math.Min(from, own.MadeAtRevision + 1), context.Time,
                closed => _watches.TryRemove(KeyValuePair.Create(name, closed))));
            if (watch.TryJoin(call, consumer, from) is { } leave)
            {
                return leave;
            }
        }
    }

    /// <summary>One watch on a queue, open from the first consumer's arrival until no consumer waits.</summary>
    private sealed class SharedWatch(QueueKeys keys, long fromRevision, TimeProvider time, Action<SharedWatch> onClosed)
    {
        private readonly Lock _lock = new();
        private readonly ConsumerWaitQueue<IdleConsumer> _waiters = new(fromRevision, static one => one.Wake());
        private Watcher? _watcher;
        private ITimer? _timer;
        private bool _isClosed;

        /// <returns>An action that ends the consumer's wait; null if this shared watch is already closed.</returns>
        public Action? TryJoin(GrpcCall call, IdleConsumer consumer, long from)
        {
            lock (_lock)
            {
                if (_isClosed)
                {
                    return null;
                }

                // The node holds its own lock while it invokes the watch callback, so the callback only queues the work
                // to the thread pool.
                _watcher ??= call.Watch(
                    new WatchOptions(keys.Watched.From.Memory, keys.Watched.End.Memory, fromRevision),
                    ready => ThreadPool.UnsafeQueueUserWorkItem(_ => Run(() => Take(ready)), state: null));
                var position = _waiters.Join(consumer, from);
                return () => Run(() => _waiters.Leave(position));
            }
        }

        private void Take(Watcher watcher)
        {
            List<KeyEvent> events = [];
            if (watcher.Take(events).CompactedRevision > 0)
            {
                Close(static consumer => consumer.Wake());
                return;
            }

            _waiters.Apply(keys.ChangesOf(events.Select(one => (new Bytes(one.Row.Key), one.Revision, one.IsDelete))));
        }

        private void Run(Action step)
        {
            lock (_lock)
            {
                if (_isClosed)
                {
                    return;
                }

                try
                {
                    step();
                }
                catch (Exception failure)
                {
                    // Fail each consumer as if its own watcher had failed.
                    Close(consumer => consumer.Fail(failure));
                }

                if (_waiters.Waiting.Count == 0)
                {
                    Close(static _ => { });
                }
                else if (_waiters.HasFreeItems && !_isClosed)
                {
                    _timer ??= time.CreateTimer(_ => Run(_waiters.WakeMore), state: null, WakeInterval, WakeInterval);
                }
                else
                {
                    _timer?.Dispose();
                    _timer = null;
                }
            }
        }

        private void Close(Action<IdleConsumer> notify)
        {
            _isClosed = true;
            _waiters.Waiting.ToList().ForEach(notify);
            _timer?.Dispose();
            _watcher?.Dispose();
            onClosed(this);
        }
    }
}
