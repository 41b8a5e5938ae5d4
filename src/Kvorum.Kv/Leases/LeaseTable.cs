namespace Kvorum.Kv;

/// <summary>
/// The leases and their attached keys. The table has no clock and never expires a lease by itself. Instead the leader
/// proposes each expiry as a command, which identifies the renewal from which the leader measured the TTL.
/// </summary>
internal sealed class LeaseTable(int leasesMax, HolderTable holders)
{
    /// <summary>
    /// The estimated total memory per lease: its entry in this table, its entry in the node's expiry tracking, and its
    /// copy in a snapshot that is being written.
    /// </summary>
    public const int BytesPerLease = 640;

    private const int KeyOverheadBytes = 80;

    private readonly SortedDictionary<long, Lease> _leases = [];
    private long _bytes;

    /// <summary>The approximate memory of the leases and their keys. Thread-safe.</summary>
    public long Bytes => Volatile.Read(ref _bytes);

    public int Count => _leases.Count;

    /// <summary>
    /// Tracks which leases have changed and must be written to the storage engine; null if the engine does not persist
    /// them.
    /// </summary>
    public ChangedRecords? Changed { get; set; }

    /// <summary>All leases, sorted by id.</summary>
    public IEnumerable<Lease> All => _leases.Values;

    public bool IsFull => RemainingCapacity <= 0;

    /// <summary>How many more leases fit.</summary>
    public int RemainingCapacity => leasesMax - _leases.Count;

    /// <summary>
    /// Whether a user may create this many more leases. The last ninth of the table's capacity is reserved:
    /// <see cref="FairShare"/> lets only users who hold few leases use it.
    /// </summary>
    public bool Admits(int count, string user) =>
        FairShare.Admits(Count + count, leasesMax - (leasesMax / 9), HeldBy(user) + count - 1, isRoot: false);

    public int HeldBy(string user) => holders.Find(user)?.Leases ?? 0;

    /// <summary>Returns the memory, in bytes, that it takes to attach the given key to a lease.</summary>
    public static long BytesOf(ReadOnlySpan<byte> key) => key.Length + KeyOverheadBytes;

    public Lease? Find(long id) => _leases.GetValueOrDefault(id);

    public Lease Add(long id, long ttlSeconds, ulong renewedAt, string owner)
    {
        var lease = new Lease(id, ttlSeconds, renewedAt, holders.Get(owner));
        _leases.Add(id, lease);
        lease.Owner.Leases++;
        lease.Owner.LeaseIds?.Add(id);
        Charge(lease, BytesPerLease);
        Changed?.Leases.Add(id);
        return lease;
    }

    /// <summary>Removes a lease. The caller must delete its keys.</summary>
    public void Remove(Lease lease)
    {
        _leases.Remove(lease.Id);
        lease.Owner.Leases--;
        lease.Owner.LeaseIds?.Remove(lease.Id);
        Charge(lease, -BytesPerLease - lease.Keys.Sum(static key => BytesOf(key)));
        Changed?.Leases.Add(lease.Id);
        Changed?.LeasedKeys.AddRange(lease.Keys.Select(key => (lease.Id, key)));
    }

    /// <summary>Marks a lease as changed after a renewal or checkpoint, so that it is persisted.</summary>
    public void Touch(Lease lease) => Changed?.Leases.Add(lease.Id);

    public void Attach(long id, ReadOnlySpan<byte> key)
    {
        if (Find(id) is { } lease)
        {
            var bytes = key.ToArray();
            Charge(lease, lease.Keys.Add(bytes) ? BytesOf(key) : 0);
            Changed?.LeasedKeys.Add((id, bytes));
        }
    }

    public void Detach(long id, ReadOnlySpan<byte> key)
    {
        if (Find(id) is { } lease)
        {
            var bytes = key.ToArray();
            Charge(lease, lease.Keys.Remove(bytes) ? -BytesOf(key) : 0);
            Changed?.LeasedKeys.Add((id, bytes));
        }
    }

    public void Clear()
    {
        _leases.Clear();
        _bytes = 0;
    }

    private void Charge(Lease lease, long bytes)
    {
        _bytes += bytes;
        lease.Owner.LeaseBytes += bytes;
    }
}

/// <param name="id">Never 0.</param>
/// <param name="ttlSeconds">The minimum lifetime after a grant or renewal.</param>
/// <param name="renewedAt">Index of the log entry that granted or last renewed it.</param>
internal sealed class Lease(long id, long ttlSeconds, ulong renewedAt, Holder owner)
{
    public long Id { get; } = id;

    /// <summary>The user who granted the lease.</summary>
    public Holder Owner { get; } = owner;

    public long TtlSeconds { get; set; } = ttlSeconds;

    public ulong RenewedAt { get; set; } = renewedAt;

    /// <summary>The remaining TTL as of the last renewal or checkpoint.</summary>
    public long SecondsLeft { get; set; } = ttlSeconds;

    /// <summary>The attached keys, in key order. They are deleted when the lease expires or is revoked.</summary>
    public SortedSet<byte[]> Keys { get; } = new(ByteArrayOrder.Instance);
}
