using Kvorum.Raft;

namespace Kvorum.Kv;

/// <summary>
/// Builds a non-empty initial state for a new cluster from imported rows, which keep their original revisions. Every
/// node of the cluster starts from the same state.
/// </summary>
internal sealed class InitialState : IDisposable
{
    /// <summary>
    /// The log index of the state. It is 1, not 0, so that a node without the state cannot catch up from the log alone
    /// and must be sent a snapshot.
    /// </summary>
    private static readonly LogIndex Applied = new(1);

    private readonly IEngine _engine = MemoryEngine.Create();
    private readonly SortedDictionary<long, LeaseView> _leases = [];
    private bool _hasLargeValue;

    /// <summary>
    /// The users and roles. If set, the cluster starts at <see cref="ClusterVersion.Authentication"/> or later.
    /// </summary>
    public AuthState? Auth { get; set; }

    /// <summary>
    /// The quotas. If there are any, or a lease has an owner, the cluster starts at
    /// <see cref="ClusterVersion.Quotas"/>.
    /// </summary>
    public QuotaState Quotas { get; set; } = QuotaState.Empty;

    /// <summary>
    /// Whether the state refuses writes until a leader has raised its revision (<see cref="Migration.IsRestore"/>). If
    /// so, the cluster starts at <see cref="ClusterVersion.Migration"/> or later.
    /// </summary>
    public bool AwaitsRevision { get; init; }

    /// <summary>
    /// Fetches values on demand, so that they need not be held in memory. If it is set, add every row with
    /// <see cref="PutReference"/>.
    /// </summary>
    public ValueResolver? Resolver { get; init; }

    /// <summary>Adds a version of a key. Its revision must be higher than that of every row added before.</summary>
    public void Put(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, in RowHeader header) =>
        PutReference(key, value, value.Length, header);

    /// <summary>
    /// Like <see cref="Put"/>, but stores a reference from which <see cref="Resolver"/> gets the value.
    /// </summary>
    public void PutReference(ReadOnlySpan<byte> key, ReadOnlySpan<byte> reference, int valueLength, in RowHeader header)
    {
        _hasLargeValue |= valueLength > KvLimits.ValueBytesMax;
        _engine.Put(key, reference, header);
    }

    /// <summary>
    /// Adds a tombstone. The tombstone is kept even if the row that it deletes was compacted away, because a watch that
    /// starts at the compacted revision must see the deletion.
    /// </summary>
    public void Delete(ReadOnlySpan<byte> key, Revision revision) =>
        _engine.Put(key, default, new RowHeader(revision, 0, 0, 0, IsTombstone: true));

    /// <summary>Adds a lease whose TTL starts when the cluster starts.</summary>
    /// <returns>False if the id is in use or the lease limit is reached.</returns>
    public bool Grant(long id, long ttlSeconds) =>
        _leases.Count < new KvOptions().LeasesMax
        && _leases.TryAdd(id, new LeaseView(id, ttlSeconds, Applied.Value, []) { SecondsLeft = ttlSeconds });

    /// <summary>Sets the user who owns a lease. It does nothing if there is no such lease.</summary>
    public void SetOwner(long id, string user)
    {
        if (_leases.TryGetValue(id, out var lease))
        {
            _leases[id] = lease with { Owner = user };
        }
    }

    public bool HasLease(long id) => _leases.ContainsKey(id);

    /// <summary>
    /// Visits the latest version of every key. For a row added with <c>PutReference</c>, the visitor sees the stored
    /// reference instead of the value.
    /// </summary>
    public void ScanNewest<TVisitor>(ref TVisitor visitor)
        where TVisitor : IRowVisitor, allows ref struct => _engine.ScanNewest(KeyRange.From(default), ref visitor);

    /// <summary>
    /// Captures the finished state, after the last row was added. The lease of every live key must exist.
    /// </summary>
    /// <param name="revision">The store's revision, which must be at least that of the last row.</param>
    /// <param name="compactedRevision">The oldest revision that can be read; 0 for all.</param>
    public KvCapture Capture(long revision, long compactedRevision)
    {
        _engine.Compact(compactedRevision);
        _engine.Publish(Applied, revision);

        // Seed the state hash with the content, so that nodes with different initial states keep different hashes.
        var hash = default(StateHash);
        using (var view = OpenView())
        {
            hash.Add(new HashQuery(revision).Execute(view).Hash, revision);
        }

        foreach (var lease in _leases.Values)
        {
            hash.Add(lease.Id, lease.TtlSeconds);
        }

        foreach (var (id, content) in Auth is null ? [] : AuthRecord.All(Auth).Select(record => record.Digest()))
        {
            hash.Add(id, content);
        }

        var owned = _leases.Values.Where(static lease => lease.Owner.Length > 0).ToList();
        foreach (var bytes in Quotas.All.Select(static quota => quota.Encode())
            .Concat(owned.Select(static lease => ShortText.Encode(lease.Owner))))
        {
            hash.Add(bytes);
        }

        return new KvCapture(OpenView(), new SessionCapture([], []), [.. _leases.Values], [], hash.Value)
        {
            Auth = Auth ?? AuthState.Empty,
            Quotas = [.. Quotas.All],
            Migration = AwaitsRevision ? new(Migration.BackupSource, MigrationPhase.Copying, compactedRevision) : null,
            ClusterVersion = Quotas.Count + owned.Count > 0 ? ClusterVersion.Quotas
                : _hasLargeValue || AwaitsRevision ? ClusterVersion.Migration
                : Auth is null ? ClusterVersion.Initial : ClusterVersion.Authentication,
        };
    }

    public void Dispose() => _engine.Dispose();

    private IEngineView OpenView() =>
        Resolver is null ? _engine.OpenView() : new ResolvingView((MemoryView)_engine.OpenView(), Resolver);
}
