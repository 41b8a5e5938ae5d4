using Kvorum.Kv;
using Kvorum.Raft;
using Kvorum.Storage;

namespace Kvorum.Node;

/// <summary>
/// The state that was rebuilt from a <see cref="DamagedDirectory"/>. It is valid while its engine is open.
/// </summary>
/// <param name="Source">
/// The path of the engine or snapshot that the log was applied to; null if the log was applied to an empty state.
/// </param>
internal sealed record RebuiltState(
    NodeCapture Capture, IReadOnlyList<MemberStatus> Members, long KeyCount, bool HasCorruptAlarm, string? Source);

/// <summary>
/// Rebuilds the last consistent state from the damaged data directory of a stopped node. It does not modify or lock the
/// directory.
/// </summary>
internal sealed class DamagedDirectory
{
    private const int EntriesPerBatch = 256;

    /// <summary>
    /// Makes large entries count more towards the limit on entries per batch: one extra entry is counted for each
    /// multiple of this many bytes.
    /// </summary>
    private const int BytesPerExtraEntry = 4096;

    private readonly ReadOnlyDisk _disk = new();
    private readonly List<string> _problems = [];
    private readonly StoredSnapshot[] _snapshots;
    private readonly WalRemains _log;
    private readonly CancellationToken _cancel;
    private NodeIdentity? _identity;
    private bool _hasLostEntries;

    /// <param name="logPath">The directory with the log's segments.</param>
    /// <exception cref="DataDirectoryException">The log is another node's, or the data needs a newer build.</exception>
    public DamagedDirectory(string dataPath, string logPath, CancellationToken cancel)
    {
        _cancel = cancel;
        _log = WalRemains.Read(_disk, logPath, OwnerOf(dataPath), NodeRecovery.Group, cancel);
        _problems.AddRange(_log.Problems);
        _snapshots =
        [
            .. StoredSnapshot.List(_disk, Path.Combine(dataPath, "snap"), NodeRecovery.Group)
                .OrderByDescending(snapshot => snapshot.LastIncluded.Index),
        ];
        LastSeen = _snapshots.Select(snapshot => snapshot.LastIncluded.Index).Append(_log.LastSeen).Max().Value;
    }

    /// <summary>The damage found so far, with one sentence per problem.</summary>
    public IReadOnlyList<string> Problems => _problems;

    /// <summary>The highest log index found in any of the node's files.</summary>
    public ulong LastSeen { get; private set; }

    /// <inheritdoc cref="WalRemains.IsEndKnown"/>
    public bool IsEndKnown => _log.IsEndKnown && !_hasLostEntries;

    /// <summary>
    /// Applies the log to the newest intact starting state, and exports the result. The starting state comes from the
    /// on-disk engine or from a snapshot, or else is empty.
    /// </summary>
    /// <param name="enginePath">The path of the node's engine, used only in messages.</param>
    /// <param name="openKept">Opens a copy of that engine, and reports damage; null if there is none on disk.</param>
    /// <param name="openEmpty">Opens an engine without rows.</param>
    /// <param name="export">
    /// Exports the state. If it finds the engine corrupt while reading the rows, it is called again with a state from
    /// another source.
    /// </param>
    /// <exception cref="InvalidDataException">An intact entry cannot be applied.</exception>
    public T Rebuild<T>(
        string enginePath, Func<Action<string>, IEngine>? openKept, Func<IEngine> openEmpty,
        Func<RebuiltState, T> export)
        where T : class
    {
        // Try the sources from newest to oldest: snapshots that are newer than the on-disk engine's state, then that
        // state, then the older snapshots.
        var snapshots = new Queue<StoredSnapshot>(_snapshots);
        try
        {
            using var kept = openKept?.Invoke(_problems.Add);
            if (kept is { Applied.Value: > 0 })
            {
                LastSeen = Math.Max(LastSeen, kept.Applied.Value);
                return FromSnapshots(snapshots, kept.Applied, openEmpty, export) ?? FromEngine(kept);
            }
        }
        catch (EngineCorruptException)
        {
            _problems.Add($"{enginePath} is damaged, or lacks a file.");
        }

        if (FromSnapshots(snapshots, LogIndex.Zero, openEmpty, export) is { } exported)
        {
            return exported;
        }

        using var empty = openEmpty();
        return export(Apply(new KvMachine(empty, new KvOptions()), EntryId.Start, Membership.Empty, source: null));

        T FromEngine(IEngine kept)
        {
            var machine = new KvMachine(kept, new KvOptions());
            var members = EngineSnapshots.MembersOf(machine, Membership.Empty);
            return export(Apply(machine, machine.Kept?.Entry ?? EntryId.Start, members, enginePath));
        }
    }

    private static MemberStatus[] StatusOf(Membership membership) =>
    [
        .. membership.Members.Select(member =>
            new MemberStatus(member.Node.Value, membership.IsVoter(member.Node), false, false, 0, 0, "")
            {
                Address = MemberAddress.Of(member),
            }),
    ];

    private WalOptions? OwnerOf(string dataPath)
    {
        try
        {
            _identity = DataDirectory.ReadIdentity(_disk, dataPath);
            return new WalOptions { ClusterId = _identity.ClusterId, Node = _identity.Node };
        }
        catch (IOException e)
            when (e is DataDirectoryException { NeedsNewerBuild: false } || DiskErrors.IsUnreadable(e))
        {
            _problems.Add($"{Path.Combine(dataPath, "identity")} is damaged or missing; it holds no data.");
            return null;
        }
    }

    /// <returns>The exported state; null if no snapshot after the given index is usable.</returns>
    private T? FromSnapshots<T>(
        Queue<StoredSnapshot> snapshots, LogIndex after, Func<IEngine> openEmpty, Func<RebuiltState, T> export)
        where T : class
    {
        while (snapshots.TryPeek(out var snapshot) && snapshot.LastIncluded.Index > after)
        {
            snapshots.Dequeue();
            using var engine = openEmpty();
            var machine = new KvMachine(engine, new KvOptions());
            if (Load(machine, snapshot) is { } members)
            {
                return export(Apply(machine, snapshot.LastIncluded, members, snapshot.Path));
            }
        }

        return null;
    }

    /// <returns>The snapshot's members; null if it cannot be used.</returns>
    private Membership? Load(KvMachine machine, StoredSnapshot snapshot)
    {
        var bytes = 0L;
        try
        {
            using var body = snapshot.OpenBody(_disk, out var members);
            machine.Restore(
                buffer =>
                {
                    _cancel.ThrowIfCancellationRequested();
                    var read = body.Read(buffer);
                    bytes += read;
                    return read;
                },
                snapshot.LastIncluded.Term, MembershipCodec.Encode(members));
            return members;
        }
        catch (Exception e) when (e is SnapshotCorruptException or EngineCorruptException)
        {
            _problems.Add(e is EngineCorruptException && bytes == 0
                ? $"{snapshot.Path} leaves the data up to entry {snapshot.LastIncluded.Index} to the engine."
                : e.Message);
            return null;
        }
    }

    private RebuiltState Apply(KvMachine machine, EntryId last, Membership members, string? source)
    {
        machine.ResultBytesMax = KvMachine.ResultBytesMin;
        var unpublished = 0;
        foreach (var entry in _log.After(last))
        {
            _cancel.ThrowIfCancellationRequested();
            try
            {
                machine.Apply(entry);
            }
            catch (InvariantException e)
            {
                throw new InvalidDataException($"Log entry {entry.Index} is malformed or from a newer release.", e);
            }

            last = entry.Id;
            if (entry.Kind is EntryKind.Membership && MembershipCodec.TryDecode(entry.Payload, out var newer, out _))
            {
                members = newer;
            }

            unpublished += 1 + (entry.Payload.Length / BytesPerExtraEntry);
            if (unpublished >= EntriesPerBatch)
            {
                unpublished = 0;
                machine.Publish();
                while (machine.Engine.DoMaintenance())
                {
                    // Drop compacted rows now, so that memory use depends on the state's size and not on the log's
                    // length.
                }
            }
        }

        // If the identity file records that this node lost data, report the loss. Skip this if the leader has since
        // promoted the node with this same directory, because a node is promoted only after it has caught up.
        if (!_hasLostEntries && _identity is { MayVote: false } own
            && members.Find(own.Node)?.Incarnation != own.Incarnation)
        {
            _hasLostEntries = true;
            _problems.Add(
                "The node had already lost entries and its vote; loss.txt says why. If it has set its log aside in "
                + "wal.damaged, try that as --wal-dir too.");
        }

        var capture = new NodeCapture(last.Term.Value, machine.Capture());
        return new RebuiltState(capture, StatusOf(members), machine.Engine.KeyCount, machine.IsCorrupt, source);
    }
}
