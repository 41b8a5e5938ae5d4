namespace Kvorum.Server;

/// <summary>One party among which the memory budget and the connections are shared. Thread-safe.</summary>
internal class BudgetHolder
{
    private readonly long[] _bytes = new long[Enum.GetValues<MemoryUse>().Length];
    private int _connections;

    public virtual Rank Rank => Rank.Unranked;

    public int Connections => Volatile.Read(ref _connections);

    /// <summary>Its reservations, and the usual cost of its connections.</summary>
    public long Bytes => Enum.GetValues<MemoryUse>().Sum(BytesOf) + ((long)Connections * MemoryCosts.ConnectionBytes);

    public long BytesOf(MemoryUse use) => Volatile.Read(ref _bytes[(int)use]);

    public void Add(MemoryUse use, long bytes) => Interlocked.Add(ref _bytes[(int)use], bytes);

    public void AddConnections(int count) => Interlocked.Add(ref _connections, count);

    /// <summary>One of its connections has ended soon after it was opened.</summary>
    public virtual void OnShortConnection(int weight = 1)
    {
    }

    /// <summary>Orders holders for closing connections: the highest loses first.</summary>
    /// <param name="held">How much it holds of the resource that is short.</param>
    public long Weigh(long held) => Rank switch
    {
        Rank.User => held,
        Rank.Anonymous => long.MaxValue,
        _ => 0,
    };
}
