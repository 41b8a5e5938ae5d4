using Kvorum.Kv;
using Kvorum.Raft;
using Kvorum.Storage;

namespace Kvorum.Node;

/// <summary>
/// Owns the state machine: applies committed entries in order, publishes the new state, completes the waiting callers,
/// and captures the state for snapshots. It is the only writer of the engine.
/// </summary>
internal sealed class Applier
{
    /// <summary>
    /// The applier calls the engine's <c>DoMaintenance</c> once for every this many applied entries or changed keys.
    /// </summary>
    private const int ChangesPerMaintenance = 256;

    /// <summary>
    /// Limits the engine maintenance before one batch to the work for this many changed keys, so that the work after a
    /// large delete is spread over several batches. If more keys than this were put since the last maintenance, the
    /// limit is the number of keys put.
    /// </summary>
    private const int ChangesPerTurnMax = 32 * ChangesPerMaintenance;

    /// <summary>
    /// While the state exceeds its memory limit, a batch ends once its entries' payloads exceed this many bytes.
    /// </summary>
    private const int ShortBatchBytes = 256 * 1024;

    private readonly Lock _lock = new();
    private readonly KvMachine _machine;
    private readonly WatchHub _watches;
    private readonly Action _wakeWatches;
    private readonly RowWritten _written;
    private readonly SnapshotStore _snapshots;
    private readonly Proposals _proposals;
    private readonly PendingReads _reads;
    private readonly CompletionBatcher _completions;
    private readonly TimeProvider _time;
    private readonly NodeMetrics _metrics;
    private readonly Action<Input> _post;
    private CommandResult[] _results = new CommandResult[256];
    private Work _next = new();
    private Work _current = new();
    private Action<EntryId, Membership>? _captureWanted;
    private List<ApplierQuery> _queries = [];
    private Exception? _queryFailure;
    private (LogIndex Index, ulong Hash, int Sessions) _stateHash;
    private EntryId _lastApplied;
    private volatile bool _hasMaintenance;
    private long _maintainedRevision;
    private long _maintainedKeys;
    private long _maintainedPuts;
    private Membership _membership;

    public Applier(
        KvMachine machine, WatchHub watches, Action wakeWatches, EntryId lastApplied, Membership membership,
        SnapshotStore snapshots,
        Proposals proposals, PendingReads reads, CompletionBatcher completions,
        TimeProvider time, NodeMetrics metrics, Action<Input> post)
    {
        _machine = machine;
        _watches = watches;
        _wakeWatches = wakeWatches;
        _written = watches.Written;
        _lastApplied = lastApplied;
        _membership = membership;
        _snapshots = snapshots;
        _proposals = proposals;
        _reads = reads;
        _completions = completions;
        _time = time;
        _metrics = metrics;
        _post = post;
        _stateHash = (machine.Applied, machine.StateHash, machine.SessionCount);
        _reads.Applied(machine.Applied, completions);
        watches.FollowRestore(machine.Migration);
    }

    /// <summary>Observes every applied batch and restored snapshot; null in production.</summary>
    public ReplicaObserver? Observer { get; init; }

    public required ReadableEngine Readable { get; init; }

    public required FileReceiver Receiver { get; init; }

    public required StartProgress Start { get; init; }

    public required AppliedFile AppliedFile { get; init; }

    public required NodeOptions Options { get; init; }

    public required LogMarks Marks { get; init; }

    public EarlyRenewals Renewals { get; } = new();

    /// <summary>Whether a snapshot is being written, during which the engine cannot free compacted rows.</summary>
    public required Func<bool> IsStateCaptured { get; init; }

    /// <summary>Whether an in-memory state exceeds its share of memory. Thread-safe.</summary>
    public bool IsShortOfMemory => StateBytes > Options.Memory.At(_machine.ClusterVersion).StateBytes;

    private long StateBytes => _machine.Engine.KeepsRecords ? 0 : _machine.Engine.BytesUsed;

    /// <summary>
    /// The applied index, the state hash and the number of sessions after the last finished batch. Thread-safe.
    /// </summary>
    public (LogIndex Index, ulong Hash, int Sessions) StateHash
    {
        get
        {
            lock (_lock)
            {
                return _stateHash;
            }
        }
    }

    /// <summary>The term of the last applied entry. Read it only on the applier's thread.</summary>
    public ulong LastTerm => _lastApplied.Term.Value;

    /// <summary>
    /// Records the current time in <c>Marks</c>, together with the last applied index, the revision and the state hash.
    /// Call it on the applier's thread, or before the applier starts.
    /// </summary>
    public void Mark(long bytes)
    {
        var now = _time.GetUtcNow().ToUnixTimeMilliseconds();
        var index = _machine.Applied.Value;
        Marks.Add(new LogMark(index, LastTerm, _machine.Revision, _machine.StateHash, now, now, bytes));
    }

    /// <summary>
    /// Saves the applied index, so that a restarted node can serve this state without a leader. Call it on the
    /// applier's thread, or after the applier has stopped.
    /// </summary>
    /// <param name="logEnd">The last entry of the log.</param>
    /// <returns>False if there is nothing to save.</returns>
    public bool SaveApplied(EntryId logEnd)
    {
        var isKnown = Start.Current.Data is not LocalData.Outdated && _lastApplied.Term != NodeRecovery.InitialTerm;
        if (isKnown)
        {
            AppliedFile.Save(_lastApplied, logEnd);
        }

        return isKnown;
    }

    /// <summary>
    /// Passes a received Raft message to <see cref="Marks"/>, which uses such messages to detect that this node applies
    /// entries long after they were committed. Call it on the replica's thread, before Raft handles the message.
    /// </summary>
    public void OnReceived(Message message, RaftNode raft) =>
        Marks.OnReceived(message, raft.Term, raft.Leader is not null, _time.GetElapsedTime(0));

    /// <summary>Queues committed entries for applying. Runs on the replica's thread.</summary>
    public void Add(IReadOnlyList<LogEntry> entries)
    {
        Renewals.OnCommitted(entries);
        lock (_lock)
        {
            _next.Entries.AddRange(entries);
        }
    }

    /// <summary>
    /// Queues a stored snapshot to replace the state machine's contents, after all entries queued so far are applied.
    /// </summary>
    public void Install(SnapshotDescriptor snapshot)
    {
        lock (_lock)
        {
            _next.Install = snapshot;
        }
    }

    /// <summary>
    /// Schedules a call of <paramref name="capture"/> between two batches, with the last applied entry and the
    /// membership at that entry.
    /// </summary>
    public void RequestCapture(Action<EntryId, Membership> capture)
    {
        lock (_lock)
        {
            _captureWanted = capture;
        }
    }

    /// <summary>
    /// Queues a query of the state machine. The applier's thread runs it later, between batches of entries.
    /// </summary>
    public void Ask(ApplierQuery query)
    {
        lock (_lock)
        {
            if (_queryFailure is null)
            {
                _queries.Add(query);
                return;
            }
        }

        query.Fail(_queryFailure);
    }

    /// <summary>Fails all pending and future queries, because the applier has stopped.</summary>
    public void FailQueries(Exception reason)
    {
        List<ApplierQuery> queries;
        lock (_lock)
        {
            _queryFailure = reason;
            queries = _queries;
            _queries = [];
        }

        foreach (var query in queries)
        {
            query.Fail(reason);
        }
    }

    /// <summary>Whether the engine had maintenance left to do when the applier last ran. Thread-safe.</summary>
    public bool HasMaintenance => _hasMaintenance;

    /// <summary>
    /// Runs the queued queries and applies the queued entries. Returns whether entries or maintenance remain, in which
    /// case the caller must schedule another call.
    /// </summary>
    public bool Turn()
    {
        for (var hasApplied = false; ; hasApplied = true)
        {
            if (IsShortOfMemory && IsStateCaptured())
            {
                // Pause applying, because memory cannot be freed while a snapshot is being written. This worker is
                // woken when the snapshot is finished.
                return false;
            }

            Action<EntryId, Membership>? capture;
            List<ApplierQuery> queries = [];
            lock (_lock)
            {
                if (hasApplied && !_next.IsEmpty)
                {
                    // Return after one batch. Applying it may have woken other workers, which may be waiting to run on
                    // this same thread.
                    return true;
                }

                if (_queries.Count > 0)
                {
                    (queries, _queries) = (_queries, queries);
                }

                capture = _captureWanted;
                _captureWanted = null;
                (_current, _next) = (_next, _current);
            }

            foreach (var query in queries)
            {
                query.Run(_machine);
            }

            var isWatched = _watches.BeginBatch(_machine.Revision);
            _machine.Written = isWatched ? _written : null;
            if (_current.IsEmpty && capture is null)
            {
                _hasMaintenance = _machine.Engine.DoMaintenance();
                return _hasMaintenance;
            }

            if (_current.Entries.Count > 0)
            {
                Maintain(_current.Entries.Count);
                Apply(_current.Entries);
            }

            if (_current.Install is { } snapshot)
            {
                Restore(snapshot);
            }

            _current.Clear();
            capture?.Invoke(_lastApplied, _membership);
        }
    }

    /// <summary>
    /// Runs an amount of engine maintenance that is proportional to the number of applied changes. Maintenance
    /// otherwise runs only when the applier is idle. Without this method, compacted rows would never be dropped during
    /// a backlog, such as the log replay at startup.
    /// </summary>
    private void Maintain(int entries)
    {
        _hasMaintenance |= _machine.Engine.CompactedRevision != _maintainedRevision || IsShortOfMemory;
        _maintainedRevision = _machine.Engine.CompactedRevision;
        var keys = _machine.KeysChanged.Put + _machine.KeysChanged.Deleted;
        var most = Math.Max(ChangesPerTurnMax, _machine.KeysChanged.Put - _maintainedPuts);
        var changes = Math.Max(entries, Math.Min(keys - _maintainedKeys, most));
        _maintainedKeys = Math.Min(keys, _maintainedKeys + changes);
        _maintainedPuts = _machine.KeysChanged.Put;
        for (; _hasMaintenance && (changes > 0 || IsShortOfMemory); changes -= ChangesPerMaintenance)
        {
            _hasMaintenance = _machine.Engine.DoMaintenance();
        }
    }

    private void Apply(List<LogEntry> entries)
    {
        // Skip entries that a restored snapshot already covers.
        var skip = 0;
        while (skip < entries.Count && entries[skip].Index <= _machine.Applied)
        {
            skip++;
        }

        if (_results.Length < entries.Count)
        {
            _results = new CommandResult[Math.Max(entries.Count, _results.Length * 2)];
        }

        var rest = System.Runtime.InteropServices.CollectionsMarshal.AsSpan(entries)[skip..];
        while (!rest.IsEmpty)
        {
            rest = rest[ApplyBatch(rest)..];
            if (IsShortOfMemory && _current.Install is null)
            {
                lock (_lock)
                {
                    // Memory is short. Requeue the remaining entries, to apply them after maintenance or a snapshot has
                    // finished.
                    _next.Entries.InsertRange(0, rest);
                }

                return;
            }
        }
    }

    /// <summary>
    /// Applies and publishes a batch of entries, which ends early if its results, watch events or rows use too much
    /// memory.
    /// </summary>
    /// <remarks>
    /// Responses are sent only when the batch ends. A batch that contains a lease renewal therefore ends before a slow
    /// command, which would delay the renewal's response.
    /// </remarks>
    /// <returns>The number of entries applied.</returns>
    private int ApplyBatch(ReadOnlySpan<LogEntry> span)
    {
        AppliedFile.BeforeApplying(span[^1].Index);
        var start = _time.GetTimestamp();
        var isReplay = Start.Current.Data is LocalData.Outdated;
        var resultBytes = 0L;
        var entryBytes = 0L;
        var hasRenewal = false;
        List<(int Place, CommandStatus Status)>? replaced = null;
        for (var i = 0; i < span.Length; i++)
        {
            _results[i] = _machine.Apply(span[i]);
            Marks.Hashes.OnApplied(span[i].Index.Value, _machine.StateHash);
            Renewals.OnApplied(span[i], _machine);
            Count(span[i], _results[i]);
            resultBytes += _machine.LastResultBytes;
            if (_machine.IsLastResultWithheld || _machine.IsLastCompactionAnticipated)
            {
                var status = _machine.IsLastResultWithheld ? CommandStatus.SequenceReused : CommandStatus.Ok;
                (replaced ??= []).Add((i, status));
            }

            entryBytes += span[i].Payload.Length;
            hasRenewal |= EarlyRenewals.IsRenewal(span[i]);
            var wouldDelayRenewal = hasRenewal && i + 1 < span.Length && EarlyRenewals.MayBeSlow(span[i + 1]);
            if (wouldDelayRenewal || resultBytes > KvMachine.ResultBytesMin || _watches.IsBatchFull
                || (entryBytes > ShortBatchBytes && IsShortOfMemory))
            {
                span = span[..(i + 1)];
            }

            if (span[i].Kind == EntryKind.Membership
                && MembershipCodec.TryDecode(span[i].Payload, out var membership, out _))
            {
                _membership = membership; // A snapshot needs the membership at its last entry.
            }
        }

        _lastApplied = span[^1].Id;
        Mark(entryBytes + (span.Length * EntryCodec.HeaderBytes));
        _machine.Publish();
        if (_machine.Written is not null)
        {
            _watches.Publish(_machine.Revision);
            _wakeWatches();
        }

        Report();
        (_metrics.KeysPut, _metrics.KeysDeleted) = _machine.KeysChanged;
        _metrics.EntriesApplied += span.Length;
        Observer?.Applied(span, _results.AsSpan(0, span.Length), _machine.StateHash);
        foreach (var (i, status) in replaced ?? Enumerable.Empty<(int, CommandStatus)>())
        {
            _results[i] = new CommandResult(status, _machine.Revision);
        }

        _proposals.Settle(span, _results);
        _reads.Applied(_machine.Applied, _completions);
        _completions.Flush();
        Array.Clear(_results, 0, span.Length);
        _metrics.RecordApply(_time.GetElapsedTime(start), isReplay);
        _post(new Applied(_machine.Applied));
        return span.Length;
    }

    private void Count(in LogEntry entry, in CommandResult result)
    {
        _metrics.Operations.CountIfTxn(result);
        if (result.Status is CommandStatus.Ok && EarlyRenewals.IsExpiry(entry))
        {
            _metrics.Operations.OnExpired(entry.Id.Term.Value);
        }
    }

    private void Restore(SnapshotDescriptor snapshot)
    {
        if (snapshot.LastIncluded.Index > _machine.Applied)
        {
            AppliedFile.BeforeApplying(snapshot.LastIncluded.Index);
            if (!Receiver.IsVerified(snapshot))
            {
                LoadRows(snapshot);
            }
            else if (!TryInstallFiles())
            {
                return;
            }

            Invariant.Holds(
                _machine.Applied == snapshot.LastIncluded.Index, "A snapshot's body ends at the entry its header names.");
            _lastApplied = snapshot.LastIncluded;
            _membership = snapshot.Membership;
            Marks.Hashes.Clear();
            Marks.ExpectLate(_lastApplied.Index.Value);
            Mark((long)snapshot.Length);
            _watches.Restored(_machine.Revision);
            Report();
            Observer?.Restored(snapshot, _machine.StateHash);
            _proposals.SettleUnknown(_machine.Applied);
            _metrics.SnapshotsInstalled++;
        }

        _post(new SnapshotInstalled(snapshot));
    }

    private bool TryInstallFiles()
    {
        // Flush now. Otherwise the switch to the received files would do the flush, and reads are blocked during the
        // switch.
        _machine.Engine.Flush();
        return Readable.WithoutReaders(() => Receiver.TryInstall(_post));
    }

    private void LoadRows(SnapshotDescriptor snapshot)
    {
        using var body = _snapshots.OpenBody(snapshot);
        var members = MembershipCodec.Encode(snapshot.Membership);
        Readable.Load(
            () => _machine.Restore(Read, snapshot.LastIncluded.Term, members),
            discardsFirst: StateBytes > Options.Memory.ReplacedStateBytes);

        int Read(Span<byte> buffer)
        {
            Options.Sizing?.Loading();
            return body.Read(buffer);
        }
    }

    private void Report()
    {
        _watches.FollowRestore(_machine.Migration);
        Start.OnApplied(_lastApplied, RevisionJump.IsPending(_machine) ? default : _lastApplied.Index);
        lock (_lock)
        {
            _stateHash = (_machine.Applied, _machine.StateHash, _machine.SessionCount);
        }
    }

    private sealed class Work
    {
        public readonly List<LogEntry> Entries = [];
        public SnapshotDescriptor? Install;

        public bool IsEmpty => Entries.Count == 0 && Install is null;

        public void Clear()
        {
            Entries.Clear();
            Install = null;
        }
    }
}
