namespace Kvorum.Kv;

/// <summary>
/// Computes a checksum of all readable rows up to a revision (etcd v3 API, HashKVRequest). It is equal on all nodes,
/// regardless of which compacted rows each has physically dropped.
/// </summary>
/// <param name="AtRevision">The last revision to hash; 0 or less for the newest.</param>
internal sealed record HashQuery(long AtRevision)
{
    /// <summary>
    /// For a value that was built by appends, whether to hash only the stored delta of each version instead of its
    /// complete value. This keeps the work linear in the stored bytes, but the hashes can be compared only between
    /// engines that store the same deltas.
    /// </summary>
    public bool HashesDeltas { get; init; }

    /// <summary>Computes the hash by reading every row of the view. Thread-safe.</summary>
    public HashResult Execute(IEngineView view) => Execute(view, CancellationToken.None);

    /// <summary>Computes the hash, and checks for cancellation at each row.</summary>
    public HashResult Execute(IEngineView view, CancellationToken cancel)
    {
        var revision = AtRevision <= 0 ? view.Revision : AtRevision;
        if (revision > view.Revision || revision < view.CompactedRevision)
        {
            var status = revision > view.Revision ? CommandStatus.FutureRevision : CommandStatus.Compacted;
            return new HashResult(status, 0, view.Revision, view.CompactedRevision, revision);
        }

        var visitor = new Visitor(view.CompactedRevision, revision, HashesDeltas, cancel);
        view.ScanAll(ref visitor);
        return new HashResult(CommandStatus.Ok, visitor.Finish(), view.Revision, view.CompactedRevision, revision);
    }

    /// <summary>
    /// Hashes the versions of each key that are still readable after compaction. These are all versions after the
    /// compacted revision, plus the latest version at or before that revision unless it is a tombstone.
    /// </summary>
    private struct Visitor(long compacted, long revision, bool hashesDeltas, CancellationToken cancel) : IRowVisitor
    {
        private readonly ListBuffer _list = new();
        private bool _isInChain;
        private StateHash _hash;
        private byte[] _key = [];
        private StateHash _older;
        private bool _hasOlder;

        public bool Visit(in Row row)
        {
            cancel.ThrowIfCancellationRequested();
            if (row.Header.Mod.Main > revision)
            {
                return true;
            }

            if (!row.Key.SequenceEqual(_key))
            {
                TakeOlder();
                _key = row.Key.ToArray();
            }

            if (row.Header.Mod.Main > compacted)
            {
                TakeOlder();
                Add(ref _hash, row);
                return true;
            }

            _hasOlder = !row.Header.IsTombstone;
            _older = default;
            Add(ref _older, row);
            return true;
        }

        /// <summary>Returns the 32-bit hash. It is never 0, which clients would interpret as absent.</summary>
        public uint Finish()
        {
            TakeOlder();
            var folded = (uint)(_hash.Value >> 32) ^ (uint)_hash.Value;
            return Math.Max(1, folded);
        }

        private void TakeOlder()
        {
            if (_hasOlder)
            {
                _hash.Add(_older.Value, 0);
                _hasOlder = false;
            }
        }

        private void Add(ref StateHash hash, in Row row)
        {
            hash.Add(row.Key);
            hash.Add(!row.IsDelta ? row.Value
                : hashesDeltas && row.IsDeltaAfter(compacted) ? row.Delta.Encoded
                : _isInChain && row.IsDeltaAfter(compacted) ? _list.Apply(row.Delta)
                : _list.Set(row));
            _isInChain = row.IsDelta;
            hash.Add((ulong)row.Header.Mod.Main, (ulong)row.Header.Mod.Sub);
            hash.Add((ulong)row.Header.CreateRevision, (ulong)row.Header.Version);
            hash.Add((ulong)row.Header.Lease, row.Header.IsTombstone ? 1u : 0u);
        }
    }
}

/// <summary>The result of a <see cref="HashQuery"/>.</summary>
/// <param name="Status">Ok, Compacted or FutureRevision.</param>
/// <param name="Hash">Never 0 when it was computed.</param>
/// <param name="Revision">The store's current revision.</param>
/// <param name="CompactedRevision">The oldest revision readable; 0 when never compacted.</param>
/// <param name="HashRevision">The last revision that the hash covers.</param>
internal sealed record HashResult(
    CommandStatus Status, uint Hash, long Revision, long CompactedRevision, long HashRevision);
