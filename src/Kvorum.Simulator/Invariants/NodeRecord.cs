using Kvorum.Kv;
using Kvorum.Raft;

namespace Kvorum.Simulator;

/// <summary>The state that the invariant checks track for one node.</summary>
internal sealed class NodeRecord
{
    private readonly Queue<DurableStep> _unsynced = new();
    private readonly List<(LogIndex Index, Membership Membership)> _memberships = [];
    private LogIndex _older;
    private LogImage? _before;

    /// <summary>The log that results from all writes the replica has issued, synced or not.</summary>
    public LogImage Log { get; } = new();

    /// <summary>The log as of the last completed sync.</summary>
    public LogImage Durable { get; } = new();

    public bool IsRunning { get; set; }

    /// <summary>Whether a fault has destroyed durable data on this node.</summary>
    public bool IsDamaged { get; private set; }

    /// <summary>
    /// Whether faults have damaged the disk only once, and in one location. In that case the node is required to detect
    /// the loss of any log data that had been synced before its latest write.
    /// </summary>
    public bool IsDamagedOnce { get; private set; }

    /// <summary>Counts the node's starts.</summary>
    public int StartCount { get; private set; }

    public ReplicaView View { get; set; }

    /// <summary>The last term in which the node was leader since its latest start.</summary>
    public Term LedTerm { get; set; }

    /// <summary>The match index of each peer, by node id, while this node leads <see cref="LedTerm"/>.</summary>
    public Dictionary<ulong, LogIndex> Matches { get; } = [];

    /// <summary>Checks the reads that the node serves as leader.</summary>
    public ConfirmedReads Reads { get; } = new();

    /// <summary>The state machine of the node's current process.</summary>
    public KvMachine? Machine { get; set; }

    /// <summary>
    /// Whether the state was restored from a snapshot and has yet to be compared with a replay of the log.
    /// </summary>
    public bool IsRestored { get; set; }

    public LogIndex Applied { get; set; }

    /// <summary>The membership in force: the newest one in the log, committed or not (thesis §4.1).</summary>
    public Membership Membership => _memberships[^1].Membership;

    /// <summary>
    /// The membership that the replica was using when it was last checked against <see cref="Expected"/>, the newest
    /// membership in its log. The check is repeated only when one of the two changes.
    /// </summary>
    public Membership? Seen { get; set; }

    public Membership? Expected { get; set; }

    public LogIndex MembershipIndex => _memberships[^1].Index;

    /// <summary>The membership that preceded the current one; null if unknown.</summary>
    public (LogIndex Index, Membership Membership)? MembershipBefore =>
        _memberships.Count > 1 ? _memberships[^2] : null;

    /// <summary>
    /// Whether the node has synced the entry. This stays true if a data-loss fault destroys the entry later, because
    /// the leader may still count an acknowledgement that was sent before the fault.
    /// </summary>
    public bool HasSynced(LogIndex index, ulong chain) =>
        Durable.Has(index, chain) || _before?.Has(index, chain) == true;

    public void Damage(Fault fault)
    {
        if (LossPlan.IsLoss(fault.Kind))
        {
            _before = new LogImage();
            _before.CopyFrom(Durable);
        }

        IsDamagedOnce = !IsDamaged && fault is { Kind: FaultKind.BitRot or FaultKind.RottenCopies, Amount: 1 }
            or { Kind: FaultKind.StaleWrite };
        IsDamaged = true;
    }

    public void ResetMemberships(LogIndex index, Membership membership)
    {
        _memberships.Clear();
        _memberships.Add((index, membership));
    }

    public void AddMembership(LogIndex index, Membership membership) => _memberships.Add((index, membership));

    public void TruncateMemberships(LogIndex from)
    {
        while (_memberships.Count > 1 && _memberships[^1].Index >= from)
        {
            _memberships.RemoveAt(_memberships.Count - 1);
        }
    }

    /// <summary>Queues a log write, which is added to <see cref="Durable"/> once it is synced.</summary>
    public void QueueWrite(WriteId write, bool isReset, EntryId id, ulong chain) =>
        _unsynced.Enqueue(new DurableStep(write, isReset, id, chain));

    public void Sync(WriteId last)
    {
        if (_unsynced.TryPeek(out var first) && first.Write <= last)
        {
            _older = Durable.Last.Index;
        }

        while (_unsynced.TryPeek(out var step) && step.Write <= last)
        {
            _unsynced.Dequeue();
            _older = step.IsReset ? LogIndex.Zero : LogIndex.Min(_older, step.Id.Index.Previous);
            if (step.IsReset)
            {
                Durable.Reset(step.Id, step.Chain);
            }
            else if (Durable.Reaches(step.Id.Index))
            {
                Durable.Append(step.Id, step.Chain);
            }
        }
    }

    /// <summary>
    /// Returns the index and hash of the last log entry that must survive a restart, and forgets the unsynced writes.
    /// Later entries need not survive, because a write that was in flight when the process ended may have overwritten
    /// them.
    /// </summary>
    /// <param name="withoutNewest">Whether to exclude the entries of the most recent sync.</param>
    public (LogIndex Index, ulong Chain) SurelySynced(bool withoutNewest)
    {
        var index = withoutNewest ? LogIndex.Min(_older, Durable.Last.Index) : Durable.Last.Index;
        foreach (var step in _unsynced)
        {
            index = LogIndex.Min(index, step.IsReset ? LogIndex.Zero : step.Id.Index.Previous);
        }

        _unsynced.Clear();
        _older = LogIndex.Min(_older, index);
        return index < Durable.Start.Index ? default : (index, Durable.ChainAt(index));
    }

    /// <summary>Resets the per-process state when the node starts.</summary>
    public void Begin(in ReplicaView view, RecoveredState recovered)
    {
        StartCount++;
        IsRunning = true;
        View = view;
        LedTerm = default;
        Matches.Clear();
        Applied = recovered.Applied;
        IsRestored = recovered.Applied > LogIndex.Zero;
        ResetMemberships(recovered.Applied, recovered.Membership);
    }

    private readonly record struct DurableStep(WriteId Write, bool IsReset, EntryId Id, ulong Chain);
}
