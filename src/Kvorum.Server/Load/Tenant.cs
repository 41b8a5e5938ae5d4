namespace Kvorum.Server.Load;

/// <summary>The resource usage of one user, as tracked by the <see cref="TenantLedger"/>. Thread-safe.</summary>
internal sealed class Tenant(string name, Func<Rank> rank, TimeProvider time)
{
    private readonly long[] _bytes = new long[2];
    private long _requests;
    private long _refused;
    private int _connections;
    private int _streams;
    private int _watchers;

    public string Name => name;

    public Rank Rank => rank();

    /// <summary>The token bucket for the user's request rate quota.</summary>
    public RateLimit Rate { get; } = new(time);

    public long Bytes => BytesOf(Pool.Connections) + BytesOf(Pool.Requests);

    public long Requests => Volatile.Read(ref _requests);

    public long Refused => Volatile.Read(ref _refused);

    public int Connections => Volatile.Read(ref _connections);

    public int Streams => Volatile.Read(ref _streams);

    public int Watchers => Volatile.Read(ref _watchers);

    /// <summary>
    /// The last two values of <see cref="Requests"/> that the <c>TenantLedger</c> sampled. Guarded by the ledger's
    /// lock.
    /// </summary>
    public (long Older, long Newer) Samples { get; set; }

    public long BytesOf(Pool pool) => Volatile.Read(ref _bytes[(int)pool]);

    public void Add(MemoryUse use, long bytes) => Interlocked.Add(ref _bytes[(int)use.Pool()], bytes);

    public void CountRequest() => Interlocked.Increment(ref _requests);

    public void CountRefusal() => Interlocked.Increment(ref _refused);

    public void AddConnections(int count) => Interlocked.Add(ref _connections, count);

    public void AddStreams(int count) => Interlocked.Add(ref _streams, count);

    /// <returns>The user's number of watchers after the change.</returns>
    public int AddWatchers(int count) => Interlocked.Add(ref _watchers, count);
}
