using Kvorum.Raft;

namespace Kvorum.Node;

/// <summary>
/// Publishes the node's status as immutable snapshots. The replica's thread updates it, and any thread may read it.
/// </summary>
internal sealed class StatusPublisher
{
    private readonly Lock _lock = new();
    private readonly NodeOptions _options;
    private readonly PeerIncarnationStore _ledger;
    private readonly VersionFence _fence;
    private readonly PeerFitnessTable _fitness;
    private readonly NodeRecovery _recovery;
    private readonly LogSpace _space;
    private readonly ImpairmentDetector _detector;
    private readonly MemoryArbiter _memory;
    private readonly StartProgress _start;
    private ulong[] _connected = []; // Copy-on-write, so readers need no lock.
    private readonly List<(Func<NodeStatus, bool> Condition, TaskCompletionSource Done)> _waiters = [];
    private Membership? _membership;
    private MemberStatus[]? _members; // The array is reused until a member's status changes.
    private ulong[] _removed = [];
    private NodeStatus _current;

    public StatusPublisher(
        NodeOptions options, PeerIncarnationStore ledger, VersionFence fence, PeerFitnessTable fitness,
        NodeRecovery recovery, LogSpace space, ImpairmentDetector detector, MemoryArbiter memory, StartProgress start)
    {
        _options = options;
        _ledger = ledger;
        _fence = fence;
        _fitness = fitness;
        _recovery = recovery;
        _space = space;
        _detector = detector;
        _memory = memory;
        _start = start;
        _current = Empty();
    }

    public NodeStatus Current => Volatile.Read(ref _current);

    /// <summary>The value to publish in the next update. It is set on the replica's thread.</summary>
    public TimeSpan? OldestRevisionAge { private get; set; }

    public bool IsConnected(ulong peer) => Array.IndexOf(Volatile.Read(ref _connected), peer) >= 0;

    public void OnConnection(ulong peer, bool isUp)
    {
        lock (_lock)
        {
            ulong[] others = [.. _connected.Where(other => other != peer)];
            Volatile.Write(ref _connected, isUp ? [.. others, peer] : others);
        }
    }

    public void Update(RaftNode raft, (LogIndex Index, ulong Hash, int Sessions) state)
    {
        var engine = _recovery.Machine.Engine;
        var bytes = _recovery.Machine.BytesUsed;
        var unused = Math.Max(0, engine.BytesUsed - engine.DataBytes);
        var (freeBytes, spareBytes) = _memory.ForClients(raft);
        var status = Current with
        {
            Role = (NodeRole)raft.Role,
            Term = raft.Term.Value,
            Leader = raft.Leader?.Value,
            Phase = _start.Advance(
                raft.Role is Role.Leader, raft.Leader is not null, _detector.KnowsLeaderCommit, state.Index),
            CommitIndex = raft.CommitIndex.Value,
            AppliedIndex = state.Index.Value,
            LastLogIndex = raft.LastEntry.Index.Value,
            LastLogTerm = raft.LastEntry.Term.Value,
            LogStartIndex = raft.LogStart.Index.Value,
            Revision = engine.Revision,
            CompactedRevision = engine.CompactedRevision,
            KeyCount = engine.KeyCount,
            EngineBytes = bytes + unused,
            EngineBytesMax = _options.QuotaOf(_recovery.Machine),
            HistoryBytes = Math.Clamp(engine.HistoryBytes, 0, Math.Max(0, bytes)),
            UnusedBytes = unused,
            SpareMemoryBytes = Math.Max(0, spareBytes),
            FreeMemoryBytes = Math.Max(0, freeBytes),
            OldestRevisionAge = OldestRevisionAge,
            TrimsHistory = _options.TrimsHistory(_recovery.Machine),
            LimitsHistory = _options.LimitsHistory(_recovery.Machine),
            Alarms = _recovery.Machine.Alarms,
            WalBytes = _recovery.Wal.BytesOnDisk,
            IsDiskFull = _space.IsRefusing,
            SessionCount = state.Sessions,
            StateHash = state.Hash,
            StateHashIndex = state.Index.Value,
            HasQuorum = raft.Leader is not null,
            MayVote = raft.MayVote,
            NoVoteReason = ReasonOf(raft.MayVote),
            AwaitedVoters = _ledger.Awaited,
            Damage = _recovery.Damage,
            Mending = null,
            IsRemoved = raft.IsRemoved,
            IsJoint = raft.Membership.IsJoint,
            IsChanging = raft.IsChanging,
            CommittedPeerUrl = raft.CommittedMembership.Find(raft.Node)?.PeerUrl,
            Incarnation = _ledger.Identity.Incarnation,
            Incarnations = _ledger.Incarnations,
            Members = Members(raft),
            RemovedMembers = _removed,
            ClusterVersion = _recovery.Machine.ClusterVersion,
            RequiredVersion = _fence.Own.Required,
        };
        Publish(_detector.Describe(status));
    }

    /// <summary>
    /// Publishes the status during a log repair. <paramref name="reason"/> describes the repair's progress.
    /// </summary>
    public void UpdateMending(string reason, (ulong Term, ulong LastIndex) found)
    {
        if (Current.Mending != reason)
        {
            Publish(Current with
            {
                Term = found.Term,
                LastLogIndex = found.LastIndex,
                Incarnation = _ledger.Identity.Incarnation,
                MayVote = false,
                NoVoteReason = reason,
                Mending = reason,
            });
        }
    }

    /// <summary>Publishes the final status. <paramref name="reason"/> is null after a requested stop.</summary>
    public void Stop(string? reason) =>
        Publish(Current with
        {
            Role = NodeRole.Stopped,
            Leader = null,
            HasQuorum = false,
            StopReason = reason ?? "it was asked to stop",
        });

    /// <summary>Completes at the first status that meets the condition.</summary>
    public Task WaitForAsync(Func<NodeStatus, bool> condition)
    {
        lock (_lock)
        {
            if (condition(_current))
            {
                return Task.CompletedTask;
            }

            var done = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
            _waiters.Add((condition, done));
            return done.Task;
        }
    }

    private void Publish(NodeStatus status)
    {
        lock (_lock)
        {
            if (_current.Role is NodeRole.Stopped)
            {
                return;
            }

            Volatile.Write(ref _current, status);
            for (var i = _waiters.Count - 1; i >= 0; i--)
            {
                if (_waiters[i].Condition(status))
                {
                    _waiters[i].Done.TrySetResult();
                    _waiters.RemoveAt(i);
                }
            }
        }
    }

    private MemberStatus[] Members(RaftNode raft)
    {
        var membership = raft.Membership;
        var peers = raft.Peers;
        if (!ReferenceEquals(_membership, membership))
        {
            _membership = membership;
            _members = null;
            _removed = Array.ConvertAll(membership.Removed.ToArray(), node => node.Value);
        }

        var connected = Volatile.Read(ref _connected);
        var isNew = _members is null;
        var members = _members ?? new MemberStatus[membership.Members.Count];
        for (var i = 0; i < members.Length; i++)
        {
            var record = membership.Members[i];
            var member = (record.Node == raft.Node ? Myself(raft, record) : Peer(raft, record, peers, connected)) with
            {
                Address = _members is { } known ? known[i].Address
                    : record.Name.Length + record.PeerUrl.Length > 0 ? MemberAddress.Of(record) : null,
                IsJoining = record.JoinsByItself && membership.IsLearner(record.Node),
                Replaces = membership.IsLearner(record.Node) ? record.Replaces?.Value : null,
                SupportedVersion = _fence.SupportedBy(record.Node.Value),
                LeaderPriority = _fitness.PriorityOf(record.Node.Value),
                IsLeaving = membership.IsVoter(record.Node) && !membership.Voters.Contains(record.Node),
            };
            if (!isNew && members[i] != member)
            {
                members = [.. members]; // Copy the array, because other threads read the published one.
                isNew = true;
            }

            members[i] = member;
        }

        _members = members;
        return members;
    }

    private static MemberStatus Myself(RaftNode raft, MemberRecord record)
    {
        var last = raft.Role is Role.Leader ? raft.LastEntry.Index : LogIndex.Zero;
        var next = raft.Role is Role.Leader ? last.Next : LogIndex.Zero;
        var isVoter = raft.Membership.IsVoter(record.Node);
        return new MemberStatus(record.Node.Value, isVoter, true, raft.MayVote, last.Value, next.Value, "");
    }

    private static MemberStatus Peer(
        RaftNode raft, MemberRecord record, IReadOnlyList<PeerStatus> peers, ulong[] connected)
    {
        PeerStatus progress = default;
        for (var i = 0; i < peers.Count; i++)
        {
            if (peers[i].Node == record.Node)
            {
                progress = peers[i];
            }
        }

        var isConnected = Array.IndexOf(connected, record.Node.Value) >= 0;
        return new MemberStatus(
            record.Node.Value, raft.Membership.IsVoter(record.Node), isConnected, raft.MayVoteOf(record.Node),
            progress.Match.Value, progress.Next.Value, progress.State ?? "")
        {
            IsActive = progress.IsActive,
        };
    }

    private string? ReasonOf(bool mayVote) =>
        mayVote ? null : _ledger.Reason ?? "it was not promoted to a voter with this directory.";

    private NodeStatus Empty() => new()
    {
        ClusterId = _options.ClusterId,
        Node = _options.Node,
        Name = _options.Name,
        LeaderPriority = _options.LeaderPriority,
        Incarnation = _ledger.Identity.Incarnation,
        Role = NodeRole.Follower,
        Term = 0,
        Leader = null,
        CommitIndex = 0,
        AppliedIndex = 0,
        LastLogIndex = 0,
        LastLogTerm = 0,
        LogStartIndex = 0,
        Revision = 0,
        CompactedRevision = 0,
        KeyCount = 0,
        EngineBytes = 0,
        EngineBytesMax = _options.QuotaOf(_recovery.Machine),
        WalBytes = 0,
        SessionCount = 0,
        StateHash = 0,
        StateHashIndex = 0,
        HasQuorum = false,
        MayVote = _ledger.Identity.MayVote,
        NoVoteReason = ReasonOf(_ledger.Identity.MayVote && _ledger.Reason is null),
        AwaitedVoters = _ledger.Awaited,
        Damage = _recovery.Damage,
        StopReason = null,
        Members = [],
        ClusterVersion = _recovery.Machine.ClusterVersion,
        SupportedVersion = _fence.Own.Supported,
        RequiredVersion = _fence.Own.Required,
    };
}
