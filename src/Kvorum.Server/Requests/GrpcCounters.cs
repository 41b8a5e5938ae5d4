using Kvorum.Protocol.Grpc;

namespace Kvorum.Server.Requests;

/// <summary>
/// The counters of every gRPC method. Each method's handler looks up its counters once, not on every call. Thread-safe.
/// </summary>
internal sealed class GrpcCounters
{
    private readonly Lock _lock = new();
    private readonly SortedList<string, MethodCounters> _methods = new(StringComparer.Ordinal);
    private long _watchStreams;

    public ClientVersions Clients { get; } = new();

    /// <summary>The number of open Watch streams.</summary>
    public long WatchStreams => Volatile.Read(ref _watchStreams);

    public void AddWatchStreams(int count) => Interlocked.Add(ref _watchStreams, count);

    public MethodCounters Of(string service, string name, string kind)
    {
        lock (_lock)
        {
            _methods.TryAdd($"{service}/{name}", new MethodCounters(service, name, kind));
            return _methods[$"{service}/{name}"];
        }
    }

    /// <summary>Returns the counters of all methods, ordered by service and name.</summary>
    public MethodCounters[] All()
    {
        lock (_lock)
        {
            return [.. _methods.Values];
        }
    }
}

/// <summary>Counts the calls of one method, over both gRPC and the JSON gateway. Thread-safe and lock-free.</summary>
internal sealed class MethodCounters(string service, string name, string kind)
{
    private readonly long[] _handled = new long[(int)GrpcStatusCode.Unauthenticated + 1];
    private readonly long[] _durations = new long[BoundsMicroseconds.Length + 1];
    private long _started;
    private long _sumMicroseconds;
    private long _bytesReceived;
    private long _bytesSent;
    private long _messagesReceived;
    private long _messagesSent;

    /// <summary>
    /// The upper bounds of the duration buckets. They are the same as etcd's, so that histograms from Kvorum and etcd
    /// can be added together.
    /// </summary>
    public static ReadOnlySpan<long> BoundsMicroseconds =>
        [5_000, 10_000, 25_000, 50_000, 100_000, 250_000, 500_000, 1_000_000, 2_500_000, 5_000_000, 10_000_000];

    public (string Name, string Value)[] Labels { get; } =
        [("grpc_type", kind), ("grpc_service", service), ("grpc_method", name)];

    public long Started => Volatile.Read(ref _started);

    /// <summary>Completed calls, indexed by status code.</summary>
    public ReadOnlySpan<long> Handled => _handled;

    /// <summary>The number of completed calls in each duration bucket. The last bucket has no upper bound.</summary>
    public ReadOnlySpan<long> Durations => _durations;

    public long SumMicroseconds => Volatile.Read(ref _sumMicroseconds);

    public long BytesReceived => Volatile.Read(ref _bytesReceived);

    public long BytesSent => Volatile.Read(ref _bytesSent);

    public long MessagesReceived => Volatile.Read(ref _messagesReceived);

    public long MessagesSent => Volatile.Read(ref _messagesSent);

    public void CountStarted() => Interlocked.Increment(ref _started);

    public void CountReceived(long bytes, int messages = 1)
    {
        Interlocked.Add(ref _bytesReceived, bytes);
        Interlocked.Add(ref _messagesReceived, messages);
    }

    public void CountSent(long bytes, int messages = 1)
    {
        Interlocked.Add(ref _bytesSent, bytes);
        Interlocked.Add(ref _messagesSent, messages);
    }

    /// <param name="call">The request; null if it was rejected before being admitted.</param>
    public void CountHandled(GrpcStatusCode code, ClientRequest? call)
    {
        var microseconds = (call?.Duration.Ticks ?? 0) / TimeSpan.TicksPerMicrosecond;
        var bounds = BoundsMicroseconds;
        var bucket = 0;
        while (bucket < bounds.Length && microseconds > bounds[bucket])
        {
            bucket++;
        }

        Interlocked.Increment(ref _handled[(int)code]);
        Interlocked.Increment(ref _durations[bucket]);
        Interlocked.Add(ref _sumMicroseconds, microseconds);
    }
}
