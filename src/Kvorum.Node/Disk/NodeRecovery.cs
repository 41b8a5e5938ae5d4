using Kvorum.Kv;
using Kvorum.Raft;
using Kvorum.Storage;
using Microsoft.Extensions.Logging;

namespace Kvorum.Node;

/// <summary>
/// Recovers a node from its data directory, and owns the results: the log, the snapshots and the restored state
/// machine.
/// </summary>
internal sealed class NodeRecovery : IDisposable
{
    /// <summary>The id of the only Raft group.</summary>
    public static readonly GroupId Group = new(1);

    /// <summary>
    /// The term of a cluster's initial snapshot (<see cref="InitialDirectory"/>). No leader is elected in this term, so
    /// no other snapshot has it.
    /// </summary>
    public static readonly Term InitialTerm = Term.Zero;

    private readonly NodeOptions _options;
    private readonly LogRecovery _repair;
    private Wal? _wal;
    private RecoveredState? _state;

    private NodeRecovery(
        NodeOptions options, IDisk disk, DataDirectory directory, LogRecovery repair, SnapshotStore snapshots,
        KvMachine machine, ILogger logger)
    {
        _options = options;
        _repair = repair;
        Disk = disk;
        Directory = directory;
        Snapshots = snapshots;
        Machine = machine;
        Receiver = new FileReceiver(machine, snapshots, logger);
    }

    public IDisk Disk { get; }

    public DataDirectory Directory { get; }

    /// <summary>The open log. Throws while the log is being repaired.</summary>
    public Wal Wal => _wal ?? throw new InvalidOperationException("The log is being repaired.");

    public SnapshotStore Snapshots { get; }

    public FileReceiver Receiver { get; }

    /// <summary>
    /// The state machine, restored from the newest intact snapshot or from its persistent engine. It is also available
    /// during log repair.
    /// </summary>
    public KvMachine Machine { get; }

    /// <summary>The state with which Raft starts. Throws while the log is being repaired.</summary>
    public RecoveredState State => _state ?? throw new InvalidOperationException("The log is being repaired.");

    /// <summary>
    /// The intact parts of a log that must be repaired before the replica can start; null once the log is open.
    /// </summary>
    public BrokenLog? Broken => _wal is null ? _repair.Broken : null;

    /// <summary>
    /// Describes the log damage that made this node give up its right to vote during this startup; null if there was
    /// none.
    /// </summary>
    public string? Damage => _repair.Reason;

    /// <summary>Why this node gave up its right to vote, at this startup or earlier; null if it did not.</summary>
    public string? NoVoteReason => Damage ?? EarlierLossOf(Directory);

    /// <summary>
    /// The nodes that this node must contact before it votes: the other initial voters if it is bootstrapping, and
    /// otherwise none.
    /// </summary>
    public IReadOnlyList<ulong> Awaited { get; private set; } = [];

    /// <summary>Whether this node is an initial member of the cluster and its log is empty.</summary>
    public bool IsBootstrapping { get; private set; }

    /// <summary>The term and the last log index that were found on disk at startup.</summary>
    public (ulong Term, ulong LastIndex) Found
    {
        get
        {
            var covered = Snapshots.Newest?.LastIncluded.Index ?? LogIndex.Zero;
            var (term, last) = Broken is { } broken
                ? (InTermOf(Snapshots.Newest, broken.HardState).Term, broken.LastIndex)
                : (State.HardState.Term, State.LogStart.Index.Plus((ulong)State.Entries.Count));
            return (term.Value, LogIndex.Max(last, covered).Value);
        }
    }

    public static NodeRecovery Open(NodeOptions options, IDisk disk, ulong newIncarnation, ILogger logger)
    {
        var node = new NodeId(options.Node);
        var directory = DataDirectory.Open(
            disk, options.DataPath, options.ClusterId, node, newIncarnation, options.OwnerNote,
            options.TakeOverLock?.Invoke());
        Wal? wal = null;
        IEngine? engine = null;
        try
        {
            DataDirectory.CheckVersion(directory.Path, directory.RequiredVersion, options.SupportedVersion);
            var snapshots = new SnapshotStore(disk, directory.SnapshotPath, Group);
            foreach (var damaged in snapshots.Damaged)
            {
                Log.SnapshotDamaged(logger, damaged);
            }

            var repair = new LogRecovery(options, disk, directory, snapshots, newIncarnation, logger);
            wal = repair.Open(out var log);
            engine = options.OpenEngine();
            if (engine.KeepsRecords)
            {
                // Sync the data directory. The engine syncs its own files, but not the data directory's entry for the
                // engine's subdirectory.
                disk.SyncDirectory(directory.Path);
            }

            var machine = new KvMachine(engine, new KvOptions());
            var recovery = new NodeRecovery(options, disk, directory, repair, snapshots, machine, logger)
            {
                _wal = wal,
            };
            EngineSnapshots.Restore(machine, snapshots, options.Sizing?.Loading);
            if (wal is not null)
            {
                recovery.Recover(directory.Identity, wal, log);
            }

            return recovery;
        }
        catch
        {
            wal?.Dispose();
            engine?.Dispose();
            directory.Dispose();
            throw;
        }
    }

    /// <summary>Returns the membership that applies before any membership entry.</summary>
    public static Membership InitialOf(NodeOptions options) => options.IsJoining
        ? Membership.Empty
        : Membership.Initial(options.Initial.Select(member => member.ToRecord()));

    /// <summary>Starts a log repair. Valid only while <see cref="Broken"/> is not null.</summary>
    public LogMender Mend() =>
        _repair.Mender(Broken ?? throw new InvalidOperationException("The log is not broken."));

    /// <summary>Writes the repaired log next to the corrupt one. It may be retried if the disk was full.</summary>
    public void WriteMended(MendedLog mended) => _repair.WriteMended(mended);

    /// <summary>Replaces the corrupt log with the repaired one. If this fails, the node must restart.</summary>
    public void Adopt()
    {
        _wal = _repair.Adopt(out var log);
        Recover(_repair.Identity, _wal, log);
    }

    /// <summary>
    /// Abandons the log repair. The node durably gives up its right to vote, and continues with only the entries that
    /// are provably intact.
    /// </summary>
    public void GiveUp(Action<string> giveUpVote)
    {
        _wal = _repair.GiveUp(giveUpVote, out var log);
        Recover(_repair.Identity, _wal, log);
    }

    public void Dispose()
    {
        try
        {
            _wal?.Dispose();
        }
        finally
        {
            // Release the directory's lock even if closing the log failed.
            Snapshots.DropFiles();
            Machine.Engine.Dispose();
            Directory.Dispose();
        }
    }

    private void Recover(NodeIdentity identity, Wal wal, RecoveredLog log)
    {
        var snapshot = EngineSnapshots.Follow(Snapshots, Machine, last => Holds(log, last), InitialOf(_options));
        var logStart = log.LogStart;
        var entries = log.Entries;
        if (snapshot is not null && !Holds(log, snapshot.LastIncluded))
        {
            // The log lacks the snapshot's last entry: the node crashed while installing a leader's snapshot, or its
            // engine is ahead of the log. Reset the log to start after the snapshot (paper §7).
            logStart = snapshot.LastIncluded;
            entries = [];
            wal.AppendReset(Group, logStart);
            wal.Sync();
        }

        IsBootstrapping = log.Entries.Count == 0 && !_options.IsJoining
            && (Snapshots.Newest?.LastIncluded ?? log.LogStart).Term == InitialTerm;
        Awaited = IsBootstrapping
            ? [.. _options.Initial.Select(member => member.Node).Where(node => node != _options.Node)]
            : [];
        _state = new RecoveredState(
            InTermOf(snapshot, log.HardState), logStart, snapshot, Machine.Applied,
            EngineSnapshots.MembersOf(Machine, snapshot?.Membership ?? InitialOf(_options)), entries,
            identity.MayVote && !PeerIncarnationStore.Unmet(identity, Awaited).Any(), NonVoters: [])
        {
            Standings =
                [.. identity.Peers.Where(peer => peer.Incarnation != 0).Select(PeerIncarnationStore.StandingOf)],
        };
    }

    /// <summary>
    /// Raises the recovered term to the snapshot's term, if that is higher. A node may apply committed entries before
    /// it has synced them, so a snapshot can reach the disk before the log records those entries and their term.
    /// </summary>
    private static HardState InTermOf(SnapshotDescriptor? snapshot, HardState found) =>
        snapshot is null ? found : found.In(snapshot.LastIncluded.Term);

    private static string? EarlierLossOf(DataDirectory directory) => directory.Identity.MayVote
        ? null
        : directory.ReadExplanation() ?? "this directory lost data in an earlier run.";

    private static bool Holds(RecoveredLog log, EntryId id)
    {
        if (log.LogStart == id)
        {
            return true;
        }

        if (id.Index <= log.LogStart.Index || id.Index.CountSince(log.LogStart.Index) > (ulong)log.Entries.Count)
        {
            return false;
        }

        return log.Entries[(int)(id.Index.Value - log.LogStart.Index.Value - 1)].Id == id;
    }
}
