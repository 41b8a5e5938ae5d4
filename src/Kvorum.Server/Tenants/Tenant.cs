namespace Kvorum.Server;

/// <summary>One user's row in the <see cref="TenantLedger"/>. Thread-safe.</summary>
internal sealed class Tenant(string name, Func<Rank> rank, TimeProvider time) : BudgetHolder
{
    /// <summary>A refused body of this size costs the node about as much as a refusal itself.</summary>
    private const double BodyBytesPerRefusal = 4 * 1024;

    /// <summary>Holds one caller that retries at once to about 160 refusals per second, and 200 to 1,500.</summary>
    private readonly Backoff _refusals = new(free: 100, TimeSpan.FromMicroseconds(100), time);

    /// <summary>Of anonymous callers only, whose bodies are not counted in <see cref="_refusals"/>.</summary>
    private readonly Backoff _refusedBodies = new(free: 100, TimeSpan.FromMicroseconds(100), time);

    private readonly Backoff _shortConnections =
        new(free: 100 * Environment.ProcessorCount, TimeSpan.FromMicroseconds(500), time);

    private long _requests;
    private long _refused;
    private int _streams;
    private int _watchers;
    private int _webSockets;
    private int _renewals;

    public string Name => name;

    public override Rank Rank => rank();

    public RateLimit Rate { get; } = new(time);

    /// <summary>While other users are active: holds 200 callers that wait for it to 500 refusals per second.</summary>
    public Backoff StrictRefusals { get; } = new(free: 100, TimeSpan.FromMilliseconds(1), time);

    public RenewalPace RenewalPace { get; } = new(time);

    /// <summary>Lets one of its requests at a time queue in <see cref="LeaseListings"/>.</summary>
    public SemaphoreSlim ListingTurn { get; } = new(1);

    public long Requests => Volatile.Read(ref _requests);

    public long Refused => Volatile.Read(ref _refused);

    public int Streams => Volatile.Read(ref _streams);

    public int Watchers => Volatile.Read(ref _watchers);

    /// <summary><see cref="Requests"/> at the ledger's last two samples. Guarded by its lock.</summary>
    public (long Older, long Newer) Samples { get; set; }

    /// <summary>How long the first request on a new connection should wait.</summary>
    public TimeSpan ConnectionDelay => _shortConnections.Add(0);

    public void CountRequest() => Interlocked.Increment(ref _requests);

    /// <returns>How long the response should wait.</returns>
    public TimeSpan CountRefusal(long bodyBytes, int count = 1)
    {
        Interlocked.Add(ref _refused, count);
        var weight = bodyBytes / BodyBytesPerRefusal;
        if (Rank is var current and not Rank.Anonymous)
        {
            return current is Rank.User ? _refusals.Add(count + weight) : TimeSpan.Zero;
        }

        // Strangers share this row, and a length is only declared. So bodies delay a response by at most 1 ms for
        // each refusal that its own body is worth.
        var bodyMilliseconds = Math.Min(_refusedBodies.Add(weight).TotalMilliseconds, weight);
        return TimeSpan.FromMilliseconds(Math.Max(_refusals.Add(count).TotalMilliseconds, bodyMilliseconds));
    }

    public void AddStreams(int count) => Interlocked.Add(ref _streams, count);

    /// <returns>The new number.</returns>
    public int AddWatchers(int count) => Interlocked.Add(ref _watchers, count);

    /// <returns>The new number.</returns>
    public int AddWebSockets(int count) => Interlocked.Add(ref _webSockets, count);

    /// <returns>The new number.</returns>
    public int AddRenewals(int count) => Interlocked.Add(ref _renewals, count);

    public override void OnShortConnection(int weight = 1)
    {
        if (Rank is Rank.User)
        {
            _shortConnections.Add(weight);
        }
    }
}
