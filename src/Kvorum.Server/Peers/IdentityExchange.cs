using System.Diagnostics;
using Kvorum.Node;
using Kvorum.Server.Documents;
using Kvorum.Server.Settings;

namespace Kvorum.Server.Peers;

/// <summary>
/// Supplies this node's identity for peer handshakes. It also collects rejected handshakes that suggest that this
/// member runs twice, that it was removed, or that its cluster was replaced. Thread-safe.
/// </summary>
/// <remarks>
/// A node trusts such information only on connections that it opened itself, because the responder has then passed the
/// same certificate check as a member. An incoming connection can at most cause this node to connect back to the
/// caller, or pause a single node that has never taken a write.
/// </remarks>
internal sealed class IdentityExchange(ServerOptions options, MemberMetadata note)
{
    /// <summary>
    /// The line that is appended to a handshake rejection's reason if the connecting node's removal from the cluster
    /// has been committed.
    /// </summary>
    public const string RemovedLine = "\nremoved";

    /// <summary>
    /// In the reason of a <see cref="PeerVerdict.Duplicate"/> rejection, this text precedes the URL of the other
    /// process that runs as the same member.
    /// </summary>
    public const string DuplicateMarker = "\nat ";

    /// <summary>A member that has not dialled for this long is considered gone.</summary>
    private static readonly TimeSpan CallSilenceMax = PeerLimits.HandshakeTimeout + PeerLimits.BackOffMax;

    private readonly Lock _lock = new();
    private readonly ulong _process = Math.Max(1, (ulong)Random.Shared.NextInt64());
    private readonly SplitRecord _splits = new(options.DataPath);

    /// <summary>The latest rejected handshake for each node id, since the last call of <c>TakeRefusals</c>.</summary>
    private readonly Dictionary<ulong, Contact> _refusals = [];
    private Contact[] _taken = [];
    private TaskCompletionSource _news = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private Action<bool>? _suspend;
    private bool _wasSuspended;
    private volatile bool _isSuspended;
    private volatile bool _hasWorked;
    private ulong _foreignCluster;
    private (Contact Caller, long At)? _memberCall;

    /// <summary>
    /// Completes with a peer's name if that peer rejects this node as a removed member before this process has seen a
    /// working cluster.
    /// </summary>
    public TaskCompletionSource<string> Removal { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <summary>This node's status; null until it is open.</summary>
    public Func<NodeStatus?> Status { get; set; } = () => null;

    /// <summary>
    /// Returns whether the first connection attempt to every member has finished, successfully or not.
    /// </summary>
    public Func<bool> HasDialledAll { get; set; } = () => false;

    public ProcessLine Line => new(_process, Observe(Status()), _splits.Clusters);

    public Uri PeerUrl { get; } = MemberUrl.OwnPeerUrl(options);

    /// <summary>
    /// A node that keeps dialling this single node as a member of its own cluster; null if there is none. The cluster
    /// ids differ if the caller's cluster was restored or forced.
    /// </summary>
    public Contact? CallingMember
    {
        get
        {
            lock (_lock)
            {
                return _memberCall is var (caller, at) && Stopwatch.GetElapsedTime(at) < CallSilenceMax ? caller : null;
            }
        }
    }

    /// <summary>Returns the first line of a refusal's reason, without the machine-readable lines that follow.</summary>
    public static string TextOf(string reason) => reason.Split('\n')[0];

    /// <summary>
    /// Records that this process has seen a working cluster, once the node has a leader and has tried to connect to
    /// every member. The second condition is needed because the members of a cluster that was replaced could elect a
    /// leader before those connections tell them of the replacement.
    /// </summary>
    /// <returns><see cref="ProcessLine.HasWorked"/>.</returns>
    public bool Observe(NodeStatus? status)
    {
        if (!_hasWorked && status?.Leader is not null && HasDialledAll() && !_isSuspended)
        {
            _hasWorked = true;
        }

        return _hasWorked;
    }

    /// <summary>
    /// Returns and clears the cluster id of the last node outside this cluster that dialled this node; null if there
    /// was none.
    /// </summary>
    public ulong? TakeForeignCaller() => Interlocked.Exchange(ref _foreignCluster, 0) is not 0 and var id ? id : null;

    /// <summary>
    /// Builds the handshake response for a connecting node that belongs to another cluster. The response tells that
    /// node that this cluster has replaced its cluster.
    /// </summary>
    /// <returns>Null if this cluster does not claim to be the replacement.</returns>
    public (PeerVerdict Verdict, string Reason)? RespondToOtherCluster(in PeerHello caller)
    {
        Volatile.Write(ref _foreignCluster, caller.ClusterId);

        // Claim to have replaced the caller's cluster only if this cluster has had a leader (LastLogTerm > 0).
        return Status() is { LastLogTerm: > 0 } status && !_splits.Clusters.Contains(caller.ClusterId)
            && !ReplacementClaim.IsWithheld(note, options, status.Members.Count)
            && ReplacementClaim.Of(note, PeerUrl, caller.To) is { } claim
                ? (claim.Verdict, claim.ToReason(caller.ClusterId, note.Created ?? DateTimeOffset.UnixEpoch))
                : null;
    }

    /// <summary>
    /// Handles an incoming connection that this node rejected. If this node is its cluster's only member and the caller
    /// has the same cluster id, schedules a probe of the caller's address.
    /// </summary>
    public void OnCallerRefused(in ReceivedHello caller, PeerVerdict verdict)
    {
        var node = caller.Hello.Node;
        if (Status() is not { Members: [var only] } status || only.Node != note.Node
            || status.RemovedMembers.Contains(node))
        {
            return;
        }

        var name = node.ToString("x16", null);
        var isSameCluster = Contact.ReasonFor(verdict) is not null;
        var knewThisNode = verdict is PeerVerdict.OtherCluster && caller.Hello.To == note.Node
            && caller.Hello.RememberedIncarnation != 0;
        if (caller.Directory.PeerUrl is { } from && (isSameCluster || knewThisNode))
        {
            OnMemberCall(new Contact(ContactReason.Caller, name, node, from));
        }

        if (!isSameCluster)
        {
            return;
        }

        Volatile.Write(ref _foreignCluster, caller.Hello.ClusterId);

        // A node with peer TLS does not probe a plaintext URL, because it could not trust the response.
        if (caller.Directory.PeerUrl is { } url && (url.Scheme, PeerUrl.Scheme) is not ("http", "https"))
        {
            Add(new ServerMember(name, node, url), new Contact(ContactReason.Caller, name, node, url));
        }
    }

    /// <summary>
    /// Records that a peer rejected this node's handshake at the URL that the membership lists for that peer.
    /// </summary>
    /// <param name="hasMet">
    /// Whether this node has ever connected to the peer, even before a restart. If so, the peer's URL is not mistyped.
    /// </param>
    /// <param name="hasConnected">Whether this process has connected to the peer since it started.</param>
    public void OnDialRefused(ServerMember peer, Uri url, PeerRefusedException refusal, bool hasMet, bool hasConnected)
    {
        var reason = refusal.Reason;
        var status = Status();
        var contact = new Contact(ContactReason.Member, peer.Name, peer.Node, url);
        switch (refusal.Verdict)
        {
            // Ignore removed members, which a leader keeps dialling for a while to notify them of their removal.
            case PeerVerdict.OtherCluster or PeerVerdict.Replaced
                when status?.RemovedMembers.Contains(peer.Node) != true:
                Add(peer, contact with { Claim = hasMet ? ReplacementClaim.Parse(reason) : null });
                break;
            case PeerVerdict.Duplicate when reason.Split(DuplicateMarker) is [_, var text]
                && ServerMember.Of("", 0, text).PeerUrl is { Scheme: "http" or "https" } other:
                Add(peer, new(ContactReason.Duplicate, note.Name, note.Node, other));
                break;

            // The peer says that this node was removed. If this process has not yet seen a working cluster, stop
            // immediately. Waiting until this node has no leader would not work: removed members that restart together
            // may form a majority of their outdated membership and elect a leader.
            case PeerVerdict.NotAMember when !hasConnected && reason.EndsWith(RemovedLine, StringComparison.Ordinal):
                if (Observe(status))
                {
                    Add(peer, contact with { Reason = ContactReason.Removal });
                }
                else
                {
                    Removal.TrySetResult(peer.Name);
                }

                break;
            case var verdict when Contact.ReasonFor(verdict) is { } cause
                && status?.RemovedMembers.Contains(peer.Node) != true:
                Add(peer, contact with { Reason = cause });
                break;
        }
    }

    /// <returns>
    /// The rejected handshakes since the last call; whether serving is suspended; and a task that completes when a
    /// handshake is rejected that is not a repeat of the returned ones.
    /// </returns>
    public (Contact[] Refusals, bool IsSuspended, Task News) TakeRefusals()
    {
        lock (_lock)
        {
            _taken = [.. _refusals.Values];
            _news = new(TaskCreationOptions.RunContinuationsAsynchronously);
            _refusals.Clear();
            return (_taken, _isSuspended, _news.Task);
        }
    }

    /// <summary>
    /// Registers the callback that suspends and resumes serving clients. Serving is suspended when a peer first claims
    /// that this node's cluster was replaced, if this process has not yet seen a working cluster. It stays suspended
    /// until <see cref="Resume"/> is called.
    /// </summary>
    /// <param name="suspend">
    /// Receives true to suspend and false to resume. It is called under a lock, first with the current state and then
    /// on each change.
    /// </param>
    public void OnSuspended(Action<bool> suspend)
    {
        lock (_lock)
        {
            _suspend = suspend;
            suspend(_isSuspended);
        }
    }

    public void Resume()
    {
        lock (_lock)
        {
            _isSuspended = false;
            _suspend?.Invoke(false);
        }
    }

    /// <inheritdoc cref="SplitRecord.Add"/>
    public void RecordSplit(ulong cluster) => _splits.Add(cluster);

    private void OnMemberCall(Contact caller)
    {
        lock (_lock)
        {
            var isNews = CallingMember is null;
            _memberCall = (caller, Stopwatch.GetTimestamp());
            if (isNews)
            {
                _news.TrySetResult();
            }
        }
    }

    private void Add(ServerMember peer, Contact contact)
    {
        var isInDoubt = contact.Claim is { } claim && (claim.IsProven || claim.Name == peer.Name)
            && !Observe(Status()) && !_splits.Clusters.Contains(claim.Cluster);
        lock (_lock)
        {
            if (contact.Reason is ContactReason.Caller && _refusals.Count >= PeerLimits.GuestsMax)
            {
                return;
            }

            _refusals[peer.Node] = contact;
            if (isInDoubt && !_wasSuspended)
            {
                _isSuspended = true;
                _wasSuspended = true;
                _suspend?.Invoke(true);
            }

            if (!_taken.Any(known => known.Key == contact.Key))
            {
                _news.TrySetResult();
            }
        }
    }
}
