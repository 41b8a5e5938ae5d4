using Kvorum.Raft;
using Kvorum.Storage;
using Microsoft.Extensions.Logging;

namespace Kvorum.Node;

/// <summary>
/// Runs instead of the replica while the log is repaired: requests missing entries from peers, and serves their repair
/// requests. It does not vote, acknowledge entries or serve clients, whose requests wait until their deadlines. Except
/// for <see cref="Now"/>, it is used only on the replica's thread.
/// </summary>
internal sealed class PeerLogRepair
{
    /// <summary>The delay before retrying a write on a full disk, in ticks.</summary>
    public const int FullDiskRetryTicks = 200;

    private readonly NodeRecovery _recovery;
    private readonly NodeOptions _options;
    private readonly ReplicaInbox _inbox;
    private readonly Outbox _outbox;
    private readonly ITransport _transport;
    private readonly PeerIncarnationStore _ledger;
    private readonly Proposals _proposals;
    private readonly ReadCoordinator _reads;
    private readonly AdminCoordinator _admin;
    private readonly TickClock _clock;
    private readonly ILogger _logger;
    private readonly LogMender _mender;
    private MemberRecord[] _peers;

    /// <summary>
    /// The log index of the newest committed membership that <see cref="_peers"/> was updated from. Membership entries
    /// in this node's own log do not count, because they may be uncommitted and overwritten since.
    /// </summary>
    private LogIndex _knownAt;
    private List<Input> _inputs = [];
    private List<PendingRead> _newReads = [];
    private long _adoptAt;
    private long _now;

    public PeerLogRepair(
        NodeRecovery recovery, NodeOptions options, ReplicaInbox inbox, ITransport transport,
        PeerIncarnationStore ledger,
        Proposals proposals, ReadCoordinator reads, AdminCoordinator admin, TickClock clock, ILogger logger)
    {
        _recovery = recovery;
        _options = options;
        _inbox = inbox;
        _outbox = new Outbox(transport);
        _transport = transport;
        _ledger = ledger;
        _proposals = proposals;
        _reads = reads;
        _admin = admin;
        _clock = clock;
        _logger = logger;
        _mender = recovery.Mend();
        _peers = [.. PeersOf(recovery, options)];
        _knownAt = recovery.Snapshots.Newest?.LastIncluded.Index ?? LogIndex.Zero;
        _mender.Peers = [.. _peers.Select(peer => peer.Node)];
    }

    /// <summary>
    /// The node's logical time: the ticks since startup. The replica continues from this value. Thread-safe.
    /// </summary>
    public long Now => Volatile.Read(ref _now);

    /// <summary>The incarnation (id of the data directory) that this node presents in its handshakes.</summary>
    public ulong AnnouncedIncarnation { get; private set; }

    /// <summary>A human-readable status: which entries are missing, and which peer is asked for them.</summary>
    public string Reason
    {
        get
        {
            if (_mender.Mended is not null)
            {
                return "it is writing its repaired log.";
            }

            var asked = Array.Find(_peers, peer => peer.Node == _mender.Asked);
            var from = asked is null ? "" : $" from {(asked.Name.Length > 0 ? asked.Name : asked.Node.ToString())}";
            var first = _mender.MissingFirst;
            var last = _mender.MissingLast;
            return "it is repairing its log: "
                + $"{(first == last ? $"entry {last}" : $"entries {first} to {last}")}{from}.";
        }
    }

    /// <summary>
    /// Passes the peer list to the transport and to <see cref="PeerIncarnationStore"/>. The cluster's membership is not
    /// known for certain during a repair, so an empty membership is passed, and nothing that depends on it is
    /// persisted.
    /// </summary>
    public void PublishPeers()
    {
        AnnouncedIncarnation = _ledger.Identity.Incarnation;
        _ledger.SetMembership(Membership.Empty, _peers);
        _transport.SetPeers([.. _peers.Select(MemberAddress.Of)]);
    }

    /// <summary>Processes all queued inputs and elapsed ticks.</summary>
    /// <returns>Whether the log is repaired or salvaged, so that the replica can start.</returns>
    public bool Turn()
    {
        _inbox.Drain(ref _inputs, ref _newReads);
        foreach (var input in _inputs)
        {
            Take(input);
        }

        _proposals.TakeSubmitted();
        _reads.Add(_newReads);
        _admin.Add(_inbox.DrainAdmins());
        for (var ticks = _clock.TakeTicks(); ticks > 0; ticks--)
        {
            Volatile.Write(ref _now, _now + 1);
            Send(_mender.OnTick());
            _proposals.Expire(_now);
            _reads.Expire(_now);
            _admin.Expire(_now);
        }

        _inbox.HoldReads(_reads.Count);
        return TryEnd();
    }

    private void Take(Input input)
    {
        if (input is Receive { Message: var message })
        {
            if (message is MembershipNotice notice && notice.Index > _knownAt)
            {
                Learn(notice);
            }

            Send(_mender.OnMessage(message));
        }
        else if (input is Standing own && own.Peer.Value == _options.Node && own.Incarnation != AnnouncedIncarnation)
        {
            // Reconnect, so that the peers see this node's new incarnation (data directory id).
            _transport.SetPeers([]);
            PublishPeers();
        }
    }

    /// <summary>
    /// Updates the peer list from a membership notice. Members that have joined or changed their address may be the
    /// only ones that have the missing entries.
    /// </summary>
    private void Learn(MembershipNotice notice)
    {
        _knownAt = notice.Index;
        var listed = notice.Membership.Members.Where(member => member.Node.Value != _options.Node).ToArray();
        _peers =
        [
            .. listed,
            .. _peers.Where(peer => notice.Membership.Find(peer.Node) is null)
                .Take(Math.Max(0, PeerIncarnationStore.PresentMax - listed.Length)),
        ];
        _mender.Peers = [.. _peers.Select(peer => peer.Node)];
        PublishPeers();
    }

    private void Send(Message? message)
    {
        if (message is not null)
        {
            _outbox.Send(message);
        }
    }

    private bool TryEnd()
    {
        if (_mender.Mended is { } mended)
        {
            return _now >= _adoptAt && TryAdopt(mended);
        }

        if (!_mender.IsHopeless)
        {
            return false;
        }

        _recovery.GiveUp(_ledger.GiveUpLog);
        return true;
    }

    private bool TryAdopt(MendedLog mended)
    {
        try
        {
            _recovery.WriteMended(mended);
        }
        catch (IOException e) when (DiskErrors.IsFull(e))
        {
            Log.MendedLogNotWritten(_logger, e.Message);
            _adoptAt = _now + FullDiskRetryTicks;
            return false;
        }

        _recovery.Adopt();
        return true;
    }

    /// <summary>
    /// Returns the member record of every peer that appears in the options, the snapshot or the log. If a peer appears
    /// more than once, its newest record is used.
    /// </summary>
    private static IEnumerable<MemberRecord> PeersOf(NodeRecovery recovery, NodeOptions options)
    {
        var known = new SortedList<ulong, MemberRecord>();
        void Add(IEnumerable<MemberRecord> members)
        {
            foreach (var member in members)
            {
                if (known.Count < PeerIncarnationStore.PresentMax || known.ContainsKey(member.Node.Value))
                {
                    known[member.Node.Value] = member;
                }
            }
        }

        Add(options.Initial.Select(member => member.ToRecord()));
        Add(recovery.Snapshots.Newest?.Membership.Members ?? []);
        foreach (var entry in recovery.Broken!.Runs.SelectMany(run => run.Entries)) // Not null during a repair.
        {
            if (entry.Kind is EntryKind.Membership
                && MembershipCodec.TryDecode(entry.Payload, out var membership, out _))
            {
                Add(membership.Members);
            }
        }

        return known.Values.Where(member => member.Node.Value != options.Node);
    }
}
