using Kvorum.Raft;
using Kvorum.Storage;
using Microsoft.Extensions.Logging;

namespace Kvorum.Node;

/// <summary>
/// Records each peer's incarnation on disk. An incarnation is the random id of a node's data directory, and is recorded
/// when the peer first connects or is promoted. A peer that returns with a different incarnation has forgotten its
/// votes, and must not count as a voter. This class also makes the local node stop voting if a handshake shows that the
/// local node has lost data.
/// </summary>
/// <param name="newIncarnation">The incarnation that this node's directory gets if it loses data.</param>
internal sealed class PeerIncarnationStore(
    DataDirectory directory, ulong newIncarnation, NodeNames names, ILogger logger, Action<Input> post)
{
    /// <summary>
    /// The phrase in a handshake refusal that tells a node that it was removed. It is sent only if the removal is
    /// committed.
    /// </summary>
    public const string RemovedText = "was removed from this cluster";

    /// <summary>
    /// The maximum number of peers whose current data directory id (incarnation) is tracked. The limit leaves room for
    /// all members, and for the occasional node that connects without being a member.
    /// </summary>
    public const int PresentMax = 4 * Membership.NodesMax;

    private readonly Lock _lock = new();
    private readonly SortedDictionary<ulong, ulong> _present = [];
    private Membership _membership = Membership.Empty;
    private ulong[] _reachable = [];
    private ulong _nextIncarnation = newIncarnation;
    private volatile bool _hasLeader;
    private volatile bool _hasHadLeader;
    private volatile string? _reason;
    private ulong[] _awaited = [];
    private ulong[] _helloSenders = [];
    private (NodeIdentity? Identity, (ulong, ulong)[] Incarnations) _listed = (null, []);

    public NodeNames Names => names;

    /// <summary>The nodes that the transport connects to. Read it only on the replica's thread.</summary>
    public ReadOnlySpan<ulong> Reachable => _reachable;

    /// <summary>Tracks the term and log index that each peer is known to have written durably to its disk.</summary>
    public PeerDurabilityTracker Promises { get; } = new();

    /// <summary>The term and the last log index that this node found on its disk at startup.</summary>
    public (ulong Term, ulong LastIndex) Found { get; init; } = (ulong.MaxValue, ulong.MaxValue);

    /// <summary>Why this node may not vote; null if no reason is known. Thread-safe.</summary>
    public string? Reason
    {
        get => _reason;
        init => _reason = value is null ? null : names.Resolve(value);
    }

    /// <summary>
    /// The cluster's initial voters that have not yet connected to this node. A node that started with an empty log
    /// does not vote until all of them have connected.
    /// </summary>
    public IReadOnlyList<ulong> Awaited
    {
        get => _awaited;
        init
        {
            _awaited = [.. Unmet(directory.Identity, value)];
            _reason ??= WaitingFor(_awaited);
        }
    }

    /// <summary>
    /// Whether this node knows of a current leader. If so, this node knows every member, and can refuse connections
    /// from other nodes.
    /// </summary>
    public bool HasLeader
    {
        get => _hasLeader;
        set
        {
            _hasHadLeader |= value;
            _hasLeader = value;
        }
    }

    /// <summary>
    /// The data directory's identity. It is read without the lock, because the lock may be held during disk I/O and the
    /// replica reads this for every status update.
    /// </summary>
    public NodeIdentity Identity => directory.Identity;

    /// <summary>
    /// The incarnations (ids of the data directories) of this node and of the peers that have connected. The same list
    /// is returned until one of them changes. Read it only on the replica's thread.
    /// </summary>
    public IReadOnlyList<(ulong Node, ulong Incarnation)> Incarnations
    {
        get
        {
            var identity = Identity;
            if (!ReferenceEquals(identity, _listed.Identity))
            {
                var peers = identity.Peers.Where(peer => peer.Incarnation != 0)
                    .Select(peer => (peer.Node.Value, peer.Incarnation));
                _listed = (identity, [.. peers.Append((identity.Node.Value, identity.Incarnation)).Order()]);
            }

            return _listed.Incarnations;
        }
    }

    /// <summary>
    /// Returns whether a peer may vote, assuming that it reconnects with the same data directory that this node has
    /// recorded for it.
    /// </summary>
    public static Standing StandingOf(PeerIdentity known) => StandingOf(known, known.Incarnation);

    /// <summary>
    /// Returns the other voters for which <paramref name="identity"/> records no handshake, meaning that they have
    /// never connected to this data directory's node.
    /// </summary>
    public static IEnumerable<ulong> Unmet(NodeIdentity identity, IEnumerable<ulong> voters) =>
        voters.Where(voter => voter != identity.Node.Value && HelloRule.RecordOf(identity, voter).Incarnation == 0);

    public PeerHello HelloTo(ulong peer)
    {
        var identity = Identity;
        var known = HelloRule.RecordOf(identity, peer).Incarnation;
        return new PeerHello(identity.ClusterId, identity.Node.Value, peer, identity.Incarnation, known)
        {
            Promise = Promises.Of(new NodeId(peer), known),
        };
    }

    /// <summary>
    /// Checks a peer's handshake, and records the id (incarnation) of the peer's data directory on disk. If the
    /// handshake shows that the local node has lost data, the local node stops voting.
    /// </summary>
    /// <returns>Null to accept the peer; otherwise the reason to close the connection.</returns>
    public string? Judge(in PeerHello hello)
    {
        lock (_lock)
        {
            var isFirst = !_helloSenders.Contains(hello.Node);
            var verdict = CurrentRule().Decide(hello, isFirst);
            if (RefusalText(verdict, hello) is { } reason)
            {
                return names.Resolve(reason);
            }

            if (isFirst)
            {
                _helloSenders = [.. _helloSenders, hello.Node];
            }

            if (verdict is HelloVerdict.BrokenPromise)
            {
                OnBrokenPromise(hello);
                return "this node lost durable state and reconnects as a new incarnation.";
            }

            Remember(hello);
            if (verdict is HelloVerdict.DirectoryReplaced)
            {
                // A peer remembers this node with a different data directory, so this node has lost its data. Stop
                // voting, and give the directory a new incarnation (id). Otherwise a leader that never saw the old
                // directory would trust the current one.
                GiveUpVote(LogOwnReplacement(hello));
                return "this node's data directory was replaced; it reconnects as a new incarnation.";
            }

            if (verdict is HelloVerdict.PeerLags)
            {
                // The peer has an out-of-date record of this node's data directory. Record that mismatch as MayVote =
                // false. This node keeps voting regardless, because the membership lists the directory's current id,
                // and the Raft core gives the membership priority over MayVote.
                Explain(LogOwnReplacement(hello));
                directory.Save(Identity with { MayVote = false });
                post(new Standing(Identity.Node, MayVote: false, Identity.Incarnation));
            }

            StopWaiting();
            return null;
        }
    }

    /// <inheritdoc cref="HelloRule.IsForeign"/>
    public bool IsForeign(PeerHello hello, IReadOnlyList<ulong> peerIncarnations)
    {
        lock (_lock)
        {
            return CurrentRule().IsForeign(hello, peerIncarnations);
        }
    }

    /// <summary>
    /// Updates the membership and the list of nodes that the transport connects to, and drops the records of removed
    /// nodes.
    /// </summary>
    public void SetMembership(Membership membership, IReadOnlyList<MemberRecord> reachable)
    {
        lock (_lock)
        {
            names.Membership = membership;
            _membership = membership;
            _reachable = [.. reachable.Select(member => member.Node.Value)];
            Promises.Keep(_reachable);
            foreach (var node in _present.Keys.Where(node => !_reachable.Contains(node)).ToArray())
            {
                _present.Remove(node);
            }

            var peers = directory.Identity.Peers.Where(peer => !membership.WasRemoved(peer.Node)).ToArray();
            if (peers.Length != directory.Identity.Peers.Count)
            {
                directory.Save(directory.Identity with { Peers = peers });
            }

            foreach (var (node, incarnation) in _present.ToArray())
            {
                RecordIncarnation(node, incarnation);
            }
        }
    }

    /// <summary>
    /// Lets this node vote without waiting any longer for all initial voters to connect. Call it when the node has
    /// received entries from a leader. The cluster has then started, so there is no risk of bootstrapping it a second
    /// time. A restart would have the same effect, because the node would find those entries on its disk.
    /// </summary>
    public void RecordClusterStarted()
    {
        lock (_lock)
        {
            var identity = directory.Identity;
            if (_awaited.Length > 0 && identity.MayVote)
            {
                _reason = null;
                post(new Standing(identity.Node, MayVote: true, identity.Incarnation));
            }

            _awaited = [];
        }
    }

    /// <summary>
    /// Records on disk that this node must not vote because it has lost data, and gives the node's data directory a new
    /// incarnation (id).
    /// </summary>
    /// <param name="reason">A human-readable description of the evidence for the loss.</param>
    public void GiveUpVote(string reason)
    {
        lock (_lock)
        {
            if (_nextIncarnation == directory.Identity.Incarnation)
            {
                _nextIncarnation++; // Skip this id: it was used when this process created the directory.
            }

            Explain(reason);
            directory.GiveUpVote(_nextIncarnation++);
            post(new Standing(directory.Identity.Node, MayVote: false, directory.Identity.Incarnation));
        }
    }

    /// <summary>
    /// Makes this node stop voting, because its log cannot be repaired from peers. First records on disk that the log
    /// is damaged, so that the node resumes salvaging the log if it restarts before the log is rebuilt.
    /// </summary>
    public void GiveUpLog(string reason)
    {
        directory.RememberDamage();
        GiveUpVote(reason);
    }

    /// <summary>
    /// Durably records that the peer has lost entries that it acknowledged, so that its votes are ignored.
    /// </summary>
    public void DistrustVotes(NodeId peer, ulong lostIncarnation)
    {
        lock (_lock)
        {
            var identity = directory.Identity;
            var known = HelloRule.RecordOf(identity, peer.Value);
            var incarnation = lostIncarnation != 0 ? lostIncarnation : known.Incarnation;
            if (_membership.Find(peer) is { Incarnation: not 0 } record && record.Incarnation != incarnation)
            {
                return; // Stale report: the peer has since become a voter under another data directory id.
            }

            if (!known.IsReplaced || known.Incarnation != incarnation)
            {
                Save(identity, new PeerIdentity(peer, incarnation, IsReplaced: true));
                Log.PeerTailLost(logger, names.NameOrId(peer.Value));
            }
        }
    }

    private static Standing StandingOf(PeerIdentity known, ulong present)
    {
        var isKnown = known.Incarnation == present;
        return new Standing(
            known.Node, MayVote: isKnown && !known.IsReplaced, present, IsVoid: isKnown && known.IsReplaced);
    }

    private HelloRule CurrentRule() => new(Identity, _membership, _reachable)
    {
        HasLeader = _hasLeader,
        HasHistory = _hasHadLeader || Found is (Term: > 0, LastIndex: > 0),
        Found = Found,
    };

    private string? RefusalText(HelloVerdict verdict, in PeerHello hello) => verdict switch
    {
        HelloVerdict.WrongCluster => $"wrong cluster: expected {Identity.ClusterId:x}, found {hello.ClusterId:x}.",
        HelloVerdict.WrongRecipient =>
            $"it expects node {hello.To:x}, but this is node {Identity.Node}: check the peer addresses.",
        HelloVerdict.OwnId => $"it claims to be node {Identity.Node}, which is this node: two nodes share one name.",
        HelloVerdict.Removed => $"node {hello.Node:x} {RemovedText}: add it as a new member with an empty data "
            + "directory (kvorum member add).",
        HelloVerdict.NotAMember => $"node {hello.Node:x} is not a member of this cluster.",
        _ => null,
    };

    private void Remember(in PeerHello hello)
    {
        if (_present.Count < PresentMax || _present.ContainsKey(hello.Node))
        {
            _present[hello.Node] = hello.Incarnation;
        }

        RecordIncarnation(hello.Node, hello.Incarnation);
    }

    /// <summary>
    /// Records the incarnation (data directory id) with which a peer is connected, and reports to Raft whether the peer
    /// may vote. The record is durable before Raft handles any of the peer's messages.
    /// </summary>
    private void RecordIncarnation(ulong node, ulong incarnation)
    {
        var identity = directory.Identity;
        var record = _membership.Find(new NodeId(node));
        var before = HelloRule.RecordOf(identity, node);
        var known = HelloRule.RecordAfter(before, record, incarnation);
        if (known.IsReplaced && !before.IsReplaced)
        {
            Log.PeerReplaced(
                logger, names.NameOrId(node), incarnation.ToString("x", null), known.Incarnation.ToString("x", null));
        }

        if (known != before && record is not null)
        {
            Save(identity, known);
        }

        post(StandingOf(known, incarnation));
    }

    private void OnBrokenPromise(in PeerHello hello)
    {
        var promise = hello.Promise;
        var reason = $"node {hello.Node:x} remembers term {promise.Term} and entries up to "
            + $"{promise.AcknowledgedIndex}, acknowledged in term {promise.AcknowledgedTerm}; found were term "
            + $"{Found.Term} and entries up to {Found.LastIndex}: the disk lost entries, or an older copy of the "
            + "directory was put back.";
        Log.PromiseLost(logger, names.Resolve(reason));
        GiveUpVote(reason);
    }

    /// <summary>Logs that a peer remembers this node with a different data directory.</summary>
    /// <returns>An explanation, which the caller stores on disk as the reason why this node stopped voting.</returns>
    private string LogOwnReplacement(in PeerHello hello)
    {
        Log.SelfReplaced(
            logger, Identity.Incarnation.ToString("x", null), hello.RememberedIncarnation.ToString("x", null),
            names.NameOrId(hello.Node));
        return $"node {hello.Node:x} knows this node with another directory: what that one promised is lost.";
    }

    /// <summary>
    /// Lets this node vote once every initial voter has connected. The wait is needed because an empty data directory
    /// does not prove that the cluster is new. This node's directory may have been wiped, as may those of the first
    /// peers to connect, while the nodes that remember the old directories are offline. The cluster is really new only
    /// if no initial voter remembers a different directory for this node.
    /// </summary>
    private void StopWaiting()
    {
        var identity = directory.Identity;
        if (_awaited.Length == 0 || !identity.MayVote)
        {
            return;
        }

        _awaited = [.. Unmet(identity, _awaited)];
        _reason = WaitingFor(_awaited);
        if (_awaited.Length == 0)
        {
            post(new Standing(identity.Node, MayVote: true, identity.Incarnation));
        }
    }

    private void Explain(string reason)
    {
        _reason = names.Resolve(reason);
        directory.Explain(reason);
    }

    private string? WaitingFor(ulong[] nodes) => nodes.Length == 0
        ? null
        : "its data directory is new, so it votes only after contacting every voter of the initial cluster. Waiting "
            + $"for: {string.Join(", ", nodes.Select(names.NameOrId))}.";

    private void Save(NodeIdentity identity, PeerIdentity peer)
    {
        var peers = identity.Peers.Where(other => other.Node != peer.Node).Append(peer).OrderBy(other => other.Node).ToArray();
        directory.Save(identity with { Peers = peers });
    }
}
