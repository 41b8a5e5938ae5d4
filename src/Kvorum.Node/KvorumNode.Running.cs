using Kvorum.Raft;

namespace Kvorum.Node;

public sealed partial class KvorumNode
{
    /// <summary>The election timer runs out now; nothing happens to a leader, which has none.</summary>
    /// <param name="skipsPreVote">Without asking first whether it could win, which may depose a healthy leader.</param>
    public void Campaign(bool skipsPreVote = false) => Post(new ElectionDue(skipsPreVote));

    private void PrepareSegment()
    {
        _running?.Snapshots.PrepareSegment();
        _snapshotWorker.Wake();
    }

    private void Install(SnapshotDescriptor snapshot)
    {
        _running?.Applier.Install(snapshot);
        _applierWorker.Wake();
    }

    /// <summary>The parts of a node that need its log; made when that is whole.</summary>
    private sealed class RunningReplica
    {
        public RunningReplica(KvorumNode node, long now, ulong metAs)
        {
            var (options, recovery, time) = (node._options, node._recovery, node._time);
            var state = recovery.State;
            Raft = new RaftNode(
                node._raftOptions with { Incarnation = recovery.Directory.Identity.Incarnation }, state);
            node._leases.Begin(now);
            node._checkpoints.Begin(now, Raft.LastEntry.Index.Value);
            node.FollowLeases(); // Nobody could renew a lease here while the log was being repaired.
            Compactor = new LogCompactor(
                options.SnapshotLogBytes, (long)(state.Snapshot?.Length ?? 0), Raft.RecoveredLogBytes, time)
            {
                IsStateKept = recovery.Machine.Engine.KeepsRecords,
            };
            Writer = new LogWriter(
                NodeRecovery.Group, recovery.Wal, node._room, node._syncs, new Outbox(node._transport), time,
                node.Metrics, node.Post, node.PrepareSegment)
            {
                Logger = node._logger,
                Observer = options.Observer,
            };
            Applier = new Applier(
                recovery.Machine, node._watches, node._watchWorker.Wake,
                recovery.Machine.Kept?.Entry ?? state.Snapshot?.LastIncluded ?? EntryId.Start,
                EngineSnapshots.MembersOf(recovery.Machine, state.Membership), recovery.Snapshots,
                node._pendingProposals, node._pendingReads,
                new Completions(node._executor, node._readable, time, node.Metrics), time, node.Metrics, node.Post)
            {
                Readable = node._readable,
                Memory = options.Memory,
                IsStateCaptured = () => node._running?.Snapshots.HoldsState == true,
                Observer = options.Observer,
            };
            Snapshots = new SnapshotWorker(
                NodeRecovery.Group, recovery, new SnapshotPace(time, options.SnapshotBytesPerSecond), node._room,
                node.Metrics, node.Post, node.Install, Compactor, time, node._logger);
            Replica = new Replica(Parts(node, now, metAs));
            Snapshots.CaptureReleased = () =>
            {
                if (Applier.IsShortOfMemory)
                {
                    node._applierWorker.Wake();
                }
            };
            Snapshots.RequestSnapshot = Replica.RequestSnapshot;
        }

        public RaftNode Raft { get; }

        public LogCompactor Compactor { get; }

        public LogWriter Writer { get; }

        public Applier Applier { get; }

        public SnapshotWorker Snapshots { get; }

        public Replica Replica { get; }

        private ReplicaParts Parts(KvorumNode node, long now, ulong metAs) => new()
        {
            Raft = Raft,
            Inbox = node._inbox,
            Outbox = new Outbox(node._transport),
            Writer = Writer,
            WriterWorker = node._writerWorker,
            Applier = Applier,
            ApplierWorker = node._applierWorker,
            Snapshots = Snapshots,
            SnapshotsWorker = node._snapshotWorker,
            Proposals = node._proposals,
            Reads = node._reads,
            Compactor = Compactor,
            Room = node._room,
            Syncs = node._syncs,
            Options = node._options,
            Ledger = node._ledger,
            Admin = node._admin,
            Transport = node._transport,
            Contacts =
            [
                .. node._options.Initial.Where(member => member.Node != node._options.Node)
                    .Select(member => member.ToRecord()),
            ],
            Clock = node._clock,
            Now = now,
            MetAs = metAs,
            Leases = node._leases,
            Checkpoints = node._checkpoints,
            Machine = node._recovery.Machine,
            Sessions = new SessionClock((long)(node._options.SessionIdleMax.TotalSeconds * node._ticksPerSecond)),
            RoundTrips = node._options.RoundTripInterval is { } interval
                ? new RoundTrips(
                    node._time, node.Metrics, Math.Max(1, interval.Ticks / node._options.TickInterval.Ticks))
                : null,
            Recorder = node._recorder,
            Metrics = node.Metrics,
            Logger = node._logger,
            Observer = node._options.Observer,
            EventRecorder = node._events,
        };
    }
}
