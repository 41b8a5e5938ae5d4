using Kvorum.Raft;
using Kvorum.Storage;
using Microsoft.Extensions.Logging;

namespace Kvorum.Node;

/// <summary>
/// Remembers durably which data directory (incarnation) each peer had when first met, or with which it was promoted. A
/// node that comes back with another one has forgotten its votes and must not count as a voter.
/// </summary>
/// <param name="newIncarnation">What this directory is called when it loses something; not used otherwise.</param>
internal sealed class PeerIncarnationStore(
    DataDirectory directory, ulong newIncarnation, NodeNames names, ILogger logger, Action<Input> post)
{
    /// <summary>Part of a refusal only if the caller's removal is committed.</summary>
    public const string RemovedText = "was removed from this cluster";

    /// <summary>The most peers whose present directory is remembered: members, and strangers now and then.</summary>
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

    /// <summary>The nodes that the transport connects to. Replica's thread.</summary>
    public ReadOnlySpan<ulong> Reachable => _reachable;

    /// <summary>What peers are known to have promised.</summary>
    public PeerDurabilityTracker Promises { get; } = new();

    /// <summary>The term and the end of the log that this process found on its disk.</summary>
    public (ulong Term, ulong LastIndex) Found { get; init; } = (ulong.MaxValue, ulong.MaxValue);

    /// <summary>Why this directory has no vote; null when nothing speaks against it. Any thread.</summary>
    public string? Reason
    {
        get => _reason;
        init => _reason = value is null ? null : names.Resolve(value);
    }

    /// <summary>
    /// The other voters of the initial cluster, when this directory's log is empty: it votes once it has met them all.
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

    /// <summary>This node hears a leader: so it knows every member, and a stranger is none.</summary>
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
    /// Without the lock: under it the disk may be waited for, and the replica reads this at every status.
    /// </summary>
    public NodeIdentity Identity => directory.Identity;

    /// <summary>Of this directory and the peers it has met; one list until they change. Replica's thread.</summary>
    public IReadOnlyList<(ulong Node, ulong Incarnation)> Incarnations
    {
        get
        {
            if (Identity is var identity && !ReferenceEquals(identity, _listed.Identity))
            {
                var peers = identity.Peers.Where(peer => peer.Incarnation != 0)
                    .Select(peer => (peer.Node.Value, peer.Incarnation));
                _listed = (identity, [.. peers.Append((identity.Node.Value, identity.Incarnation)).Order()]);
            }

            return _listed.Incarnations;
        }
    }

    /// <summary>What a peer's entry says when it comes back with the directory we know.</summary>
    public static Standing StandingOf(PeerIdentity known) => StandingOf(known, known.Incarnation);

    /// <summary>Which of them this directory never met.</summary>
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

    /// <returns>Null to let the peer in, else why not.</returns>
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
                // The incarnation changes, because a leader that never met the former directory would trust this one.
                GiveUpVote(LogOwnReplacement(hello));
                return "this node's data directory was replaced; it reconnects as a new incarnation.";
            }

            if (verdict is HelloVerdict.PeerLags)
            {
                // Raft goes by the membership, so this node still votes.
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

    /// <summary>Who is a member now, and with whom else this node talks.</summary>
    public void SetMembership(Membership membership, IReadOnlyList<MemberRecord> reachable)
    {
        lock (_lock)
        {
            _membership = names.Membership = membership;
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
    /// A leader sent this node entries: the cluster has begun, and nobody can found it again. So whoever was not met
    /// yet is not waited for; the next start, which finds those entries, would not do so either.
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
    /// This directory lost entries it had acknowledged: durably, it votes no more, and begins anew as another one.
    /// </summary>
    /// <param name="reason">What shows it, for people.</param>
    public void GiveUpVote(string reason)
    {
        lock (_lock)
        {
            if (_nextIncarnation == directory.Identity.Incarnation)
            {
                _nextIncarnation++; // The directory is as old as this process.
            }

            Explain(reason);
            directory.GiveUpVote(_nextIncarnation++);
            post(new Standing(directory.Identity.Node, MayVote: false, directory.Identity.Incarnation));
        }
    }

    /// <summary>
    /// The log is damaged beyond mending: like <see cref="GiveUpVote"/>, and until it is repaired every start goes on
    /// with that.
    /// </summary>
    public void GiveUpLog(string reason)
    {
        directory.RememberDamage();
        GiveUpVote(reason);
    }

    /// <summary>The peer's directory lost entries it had acknowledged: durably, its votes count no more.</summary>
    public void DistrustVotes(NodeId peer, ulong lostIncarnation)
    {
        lock (_lock)
        {
            var identity = directory.Identity;
            var known = HelloRule.RecordOf(identity, peer.Value);
            var incarnation = lostIncarnation != 0 ? lostIncarnation : known.Incarnation;
            if (_membership.Find(peer) is { Incarnation: not 0 } record && record.Incarnation != incarnation)
            {
                return; // It was promoted with another directory since.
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
    /// A peer has this directory now: what that means for its vote, durably before anything it says counts.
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

    /// <returns>The reason to store with the loss of the vote.</returns>
    private string LogOwnReplacement(in PeerHello hello)
    {
        Log.SelfReplaced(
            logger, Identity.Incarnation.ToString("x", null), hello.RememberedIncarnation.ToString("x", null),
            names.NameOrId(hello.Node));
        return $"node {hello.Node:x} knows this node with another directory: what that one promised is lost.";
    }

    /// <summary>
    /// A new directory of an initial voter may be a wiped one, and so may be all it meets, while those that know better
    /// are away. When it has met every initial voter and none knew it with another directory, the cluster is new.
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
