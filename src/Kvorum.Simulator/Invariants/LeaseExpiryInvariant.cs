using Kvorum.Kv;
using Kvorum.Raft;

namespace Kvorum.Simulator;

/// <summary>
/// Checks four invariants of lease expiry. Time is measured in ticks of the leader that proposes the expiry.
/// <para>L1: a lease expires no later than one TTL plus a margin after the leader applied its last renewal. A leader
/// change may add the margin but must not restart the TTL, because repeated elections would then keep the lease alive
/// forever.</para>
/// <para>L2: after an outage longer than its TTL, a lease gets time to be renewed.</para>
/// <para>L3: a long stall in applying entries is treated as an outage. A lease that was alive when the stall began does
/// not expire during the stall, unless an earlier outage has already extended the lease.</para>
/// <para>L4: if a renewal is acknowledged before it is applied, applying it must succeed with the acknowledged
/// TTL.</para>
/// </summary>
internal sealed class LeaseExpiryInvariant(SimSettings settings) : WorldObserver
{
    private readonly NodeTime?[] _nodes = new NodeTime?[SimSettings.NodeSlotsMax + 1];
    private readonly Dictionary<long, long> _seconds = [];

    /// <summary>
    /// The leases whose remaining TTL was checkpointed in the log. They get less than a full TTL after an outage, so
    /// the check for premature expiry after an outage (L2) skips them.
    /// </summary>
    private readonly HashSet<long> _checkpointed = [];

    /// <summary>
    /// Maps the log index of each lease renewal to the TTL that a node reported for it, when acknowledging or applying
    /// it. The TTL is 0 if the renewal was refused.
    /// </summary>
    private readonly Dictionary<LogIndex, long> _renewals = [];

    public override void Started(int node, RaftNode raft, KvMachine machine, RecoveredState recovered) => Begin(node);

    /// <summary>Resets a node's tick count when its process starts.</summary>
    public void Begin(int node) => _nodes[node] = new NodeTime();

    /// <summary>
    /// Treats a full disk or a clock jump as a possible outage: a leader without disk space cannot renew leases, and a
    /// clock jump may look like a pause.
    /// </summary>
    public override void FaultInjected(Fault fault)
    {
        if (fault.Kind is FaultKind.DiskFull or FaultKind.NoSpace or FaultKind.ClockJump)
        {
            _nodes[fault.Nodes[0]]?.GapUntil = Now + fault.Duration;
        }
    }

    public override void Restored(int node, SnapshotDescriptor snapshot, ulong stateHash) => _nodes[node]?.ForgetAll();

    public override void RenewalAnswered(LogIndex index, long ttlSeconds)
    {
        if (!_renewals.TryAdd(index, ttlSeconds) && _renewals[index] != ttlSeconds)
        {
            Report("L4", $"The renewal at index {index} gives {_renewals[index]} s, and also {ttlSeconds} s.");
        }
    }

    public override void Applied(
        int node, ReadOnlySpan<LogEntry> entries, ReadOnlySpan<CommandResult> results, ulong stateHash)
    {
        for (var i = 0; i < entries.Length; i++)
        {
            ref readonly var entry = ref entries[i];
            if (entry.Kind is EntryKind.Command
                && KindOf(entry.Payload) is CommandKind.LeaseGrant or CommandKind.LeaseRenew
                && CommandCodec.TryDecode(entry.Payload, out var command))
            {
                var id = command is LeaseRenew renew ? renew.Id : Granted((LeaseGrant)command!);
                _nodes[node]?.RecordRenewal(id, entry.Index);
                if (command is LeaseRenew { Session: null })
                {
                    RenewalAnswered(entry.Index, results[i].Status is CommandStatus.Ok ? results[i].Count : 0);
                }
            }
            else if (entry.Kind is EntryKind.Command && KindOf(entry.Payload) is CommandKind.LeaseCheckpoint
                && CommandCodec.TryDecode(entry.Payload, out command))
            {
                _checkpointed.UnionWith(((LeaseCheckpoint)command!).Leases.Select(static lease => lease.Id));
            }
        }
    }

    public override void Stepped(int node, RaftNode raft, Input input, Effects effects)
    {
        if (input is Tick)
        {
            var term = raft.Role is Role.Leader ? raft.Term.Value : 0;
            Ticked(node, term, hasLeader: raft.Leader is not null, raft.CommitIndex, raft.AppliedIndex);
        }
        else if (input is Propose propose && raft.Role is Role.Leader)
        {
            Led(node, raft.Term.Value);
            foreach (var payload in propose.Commands.Span)
            {
                if (KindOf(payload) is CommandKind.LeaseExpire && CommandCodec.TryDecode(payload, out var command))
                {
                    Proposed(node, (LeaseExpire)command!);
                }
            }
        }
    }

    /// <param name="term">The term in which the node is leader; 0 if it is not leader.</param>
    public void Ticked(
        int node, ulong term, bool hasLeader = true, LogIndex commit = default, LogIndex applied = default)
    {
        _nodes[node]?.Tick(term, commit, applied);
        if (hasLeader && _nodes[node]?.StallTicks == 0)
        {
            _nodes[node]?.Served(Now, settings);
        }
    }

    /// <summary>
    /// Records that a node has become leader of a term. This must be recorded immediately rather than at the node's
    /// next tick, because before that tick the new leader may already propose a lease expiry that was delayed from an
    /// earlier term.
    /// </summary>
    public void Led(int node, ulong term) => _nodes[node]?.Lead(term);

    public void Proposed(int node, LeaseExpire expire)
    {
        if (_nodes[node] is not { } time || !time.IsFirst(expire) || !_seconds.TryGetValue(expire.Id, out var seconds))
        {
            return;
        }

        // The expiry may be late by two election timeouts: one is the margin that the production code adds to a TTL,
        // and the other allows for the proposal waiting in a queue.
        var life = seconds * 1_000_000 / settings.TickMicroseconds;
        var due = Math.Max(time.RenewalTickOf(expire.Id) + life, time.LeadsSince) + (2 * settings.ElectionTicks);
        due = time.GapEnd is { } gapEnd ? Math.Max(due, gapEnd + life + (2 * settings.ElectionTicks)) : due;
        var outage = time.Outage;
        if (outage.Ticks > life + (2 * settings.ElectionTicks) && expire.Term == time.Term
            && time.RenewalTickOf(expire.Id) > outage.GapEndBefore && !_checkpointed.Contains(expire.Id)
            && time.GapEnd == outage.End && time.Now < outage.End + life && Now < outage.EndTime + (seconds * 400_000))
        {
            Report("L2", $"Node {node} expires lease {expire.Id} at tick {time.Now}, although nobody could renew it "
                + $"for {outage.Ticks} ticks until tick {outage.End}; its time to live is {life} ticks.");
        }

        if (time.StallTicks > settings.ElectionTicks + Node.TickClock.TicksMax && expire.Term == time.Term
            && time.IsUnextended(expire) && time.Now - time.StallTicks < time.RenewalTickOf(expire.Id) + life)
        {
            Report("L3", $"Node {node} expires lease {expire.Id} at tick {time.Now}, although it was alive when "
                + $"applying stalled, {time.StallTicks} ticks ago.");
        }

        if (time.Now > due)
        {
            Report("L1", $"Node {node} expires lease {expire.Id} too late, at tick {time.Now}: last renewal at tick "
                + $"{time.RenewalTickOf(expire.Id)}, leader since tick {time.LeadsSince}, time to live {life} ticks.");
        }
    }

    private static CommandKind KindOf(ReadOnlyMemory<byte> payload)
    {
        var input = new ByteReader(payload);
        return CommandCodec.ReadEnvelope(ref input).Kind;
    }

    private long Granted(LeaseGrant grant)
    {
        _seconds[grant.Id] = grant.TtlSeconds;
        return grant.Id;
    }

    /// <summary>
    /// Tracks the lease renewals and outages that one node process has seen. Times are measured in that process's
    /// ticks.
    /// </summary>
    private sealed class NodeTime
    {
        private readonly Dictionary<long, (long Tick, LogIndex Index)> _lastRenewals = [];
        private readonly HashSet<LeaseExpire> _proposed = [];
        private long _restoredAt;
        private LogIndex _awaited;
        private (long Tick, long Time)? _served;

        public ulong Term { get; private set; }

        /// <summary>
        /// The tick at which the most recent interruption of service ended. An interruption is a process pause or a
        /// period without a leader, and the node may treat it as an outage.
        /// </summary>
        public long? GapEnd { get; private set; }

        /// <summary>
        /// The virtual time at which an injected fault that may cause an outage ends. Until then, the checker assumes
        /// at every tick that an outage may just have ended.
        /// </summary>
        public long GapUntil { get; set; }

        /// <summary>
        /// The most recent interruption of service. <c>Ticks</c> is its length. <c>End</c> is the tick at which it
        /// ended, and <c>EndTime</c> is the same moment in virtual time. <c>GapEndBefore</c> is the tick at which the
        /// previous interruption ended or a snapshot was last restored, whichever is later.
        /// </summary>
        public (long Ticks, long End, long EndTime, long GapEndBefore) Outage { get; private set; }

        public long Now { get; private set; }

        public long LeadsSince { get; private set; }

        /// <summary>
        /// The number of ticks for which the applied index has been below the last sampled commit index.
        /// </summary>
        public long StallTicks { get; private set; }

        public void Tick(ulong term, LogIndex commit, LogIndex applied)
        {
            Now++;
            if (applied >= _awaited)
            {
                _awaited = commit;
                StallTicks = 0;
            }
            else
            {
                StallTicks++;
            }

            Lead(term);
        }

        public void Served(long time, SimSettings settings)
        {
            var ticks = Now - (_served?.Tick ?? 0);
            var lasted = time - (_served?.Time ?? time);
            if (ticks >= settings.ElectionTicks || lasted >= settings.ElectionTicks * settings.TickMicroseconds / 2
                || _served?.Time < GapUntil)
            {
                Outage = (ticks, Now, time, Math.Max(GapEnd ?? 0, _restoredAt));
                GapEnd = Now;
            }

            _served = (Now, time);
        }

        public void Lead(ulong term)
        {
            if (term != Term)
            {
                Term = term;
                LeadsSince = Now;
            }
        }

        /// <summary>
        /// Discards the renewal times when the node restores a snapshot, which does not contain them.
        /// </summary>
        public void ForgetAll()
        {
            _lastRenewals.Clear();
            _restoredAt = Now;
        }

        public void RecordRenewal(long lease, LogIndex index) => _lastRenewals[lease] = (Now, index);

        public long RenewalTickOf(long lease) =>
            _lastRenewals.TryGetValue(lease, out var heard) ? heard.Tick : _restoredAt;

        /// <summary>
        /// Whether the lease cannot have been extended by an outage. That is the case if no outage has ended since this
        /// node applied the renewal that the expiry command refers to.
        /// </summary>
        public bool IsUnextended(LeaseExpire expire) => _lastRenewals.TryGetValue(expire.Id, out var heard)
            && heard.Index.Value == expire.RenewedAt && heard.Tick > GapEnd.GetValueOrDefault();

        /// <summary>Records a proposed expiry. Returns false if it is a retry of an earlier proposal.</summary>
        public bool IsFirst(LeaseExpire expire) => _proposed.Add(expire);
    }
}
