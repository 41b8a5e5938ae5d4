using Kvorum.Node;

namespace Kvorum.Server;

/// <summary>
/// What this node says about itself in handshakes, and the refusals that call its identity into question. Thread-safe.
/// </summary>
/// <remarks>
/// A node only believes the response to its own call. So the sender has passed the same check of its certificate as a
/// member. An incoming call can at most make this node call back.
/// </remarks>
internal sealed class IdentityExchange(ServerOptions options, MemberMetadata note)
{
    /// <summary>Ends the reason of a refusal if the caller's removal is committed.</summary>
    public const string RemovedLine = "\nremoved";

    /// <summary>Precedes the URL of the other process in <see cref="PeerVerdict.Duplicate"/>.</summary>
    public const string DuplicateMarker = "\nat ";

    private readonly Lock _lock = new();
    private readonly ulong _process = Math.Max(1, (ulong)Random.Shared.NextInt64());
    private readonly SplitRecord _splits = new(options.DataPath);

    /// <summary>The latest refusal by each member, since they were last taken.</summary>
    private readonly Dictionary<ulong, Contact> _refusals = [];
    private Contact[] _taken = [];
    private TaskCompletionSource _news = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private Action<bool>? _suspend;
    private bool _wasSuspended;
    private volatile bool _isSuspended;
    private volatile bool _hasWorked;
    private ulong _foreignCluster;

    /// <summary>Completes with the name of a peer whose first response says that this node was removed.</summary>
    public TaskCompletionSource<string> Removal { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <summary>This node's status; null until it is open.</summary>
    public Func<NodeStatus?> Status { get; set; } = () => null;

    /// <summary>Whether a first dial of every member has ended.</summary>
    public Func<bool> HasDialledAll { get; set; } = () => false;

    public ProcessLine Line => new(_process, Observe(Status()), _splits.Clusters);

    public Uri PeerUrl { get; } = MemberUrl.OwnPeerUrl(options);

    /// <summary>The reason without the lines for programs.</summary>
    public static string TextOf(string reason) => reason.Split('\n')[0];

    /// <summary>
    /// A leader counts only once every member could have objected. Otherwise former members could outrun a claim.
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

    /// <summary>The last other cluster that has called this node since the previous time; null for none.</summary>
    public ulong? TakeForeignCaller() => Interlocked.Exchange(ref _foreignCluster, 0) is not 0 and var id ? id : null;

    /// <summary>Responds to a caller of another cluster.</summary>
    /// <returns>Null if this cluster does not claim to have replaced it.</returns>
    public (PeerVerdict Verdict, string Reason)? RespondToOtherCluster(in PeerHello caller)
    {
        Volatile.Write(ref _foreignCluster, caller.ClusterId);

        // A cluster that has never had a leader has replaced nothing.
        return Status() is { LastLogTerm: > 0 } status && !_splits.Clusters.Contains(caller.ClusterId)
            && !ReplacementClaim.IsWithheld(note, options, status.Members.Count)
            && ReplacementClaim.Of(note, PeerUrl, caller.To) is { } claim
                ? (claim.Verdict, claim.ToReason(caller.ClusterId, note.Created ?? DateTimeOffset.UnixEpoch))
                : null;
    }

    /// <summary>Has a stranger with this cluster's id called back, if this node is its cluster's only member.</summary>
    public void OnCallerRefused(in ReceivedHello caller, PeerVerdict verdict)
    {
        var node = caller.Hello.Node;
        if (Contact.ReasonFor(verdict) is null || Status() is not { Members: [var only] } status
            || only.Node != note.Node || status.RemovedMembers.Contains(node))
        {
            return;
        }

        Volatile.Write(ref _foreignCluster, caller.Hello.ClusterId);

        // A node with peer TLS does not believe a response in clear text.
        if (caller.Directory.PeerUrl is { } url && (url.Scheme, PeerUrl.Scheme) is not ("http", "https"))
        {
            var name = node.ToString("x16", null);
            Add(new ServerMember(name, node, url), new Contact(ContactReason.Caller, name, node, url));
        }
    }

    /// <summary>Notes the refusal of a dial to the URL that the membership lists.</summary>
    /// <param name="hasMet">This directory has met the member, so its URL was not mistyped.</param>
    /// <param name="hasConnected">This process has been connected to the member.</param>
    public void OnDialRefused(ServerMember peer, Uri url, PeerRefusedException refusal, bool hasMet, bool hasConnected)
    {
        var (reason, status) = (refusal.Reason, Status());
        var contact = new Contact(ContactReason.Member, peer.Name, peer.Node, url);
        switch (refusal.Verdict)
        {
            // A leader still calls a member for a while to tell it of its removal.
            case PeerVerdict.OtherCluster or PeerVerdict.Replaced
                when status?.RemovedMembers.Contains(peer.Node) != true:
                Add(peer, contact with { Claim = hasMet ? ReplacementClaim.Parse(reason) : null });
                break;
            case PeerVerdict.Duplicate when reason.Split(DuplicateMarker) is [_, var text]
                && ServerMember.Of("", 0, text).PeerUrl is { Scheme: "http" or "https" } other:
                Add(peer, new(ContactReason.Duplicate, note.Name, note.Node, other));
                break;

            // Removed members that return together are a majority of the membership that they remember.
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

    /// <returns>The refusals since the last call, and a task that completes at the next one of another kind.</returns>
    public (Contact[] Refusals, bool IsSuspended, Task News) TakeRefusals()
    {
        lock (_lock)
        {
            (_taken, _news) = ([.. _refusals.Values], new(TaskCreationOptions.RunContinuationsAsynchronously));
            _refusals.Clear();
            return (_taken, _isSuspended, _news.Task);
        }
    }

    /// <summary>A node that has not worked serves nothing from the first claim until <see cref="Resume"/>.</summary>
    /// <param name="suspend">Is called with each change, under a lock.</param>
    public void OnSuspended(Action<bool> suspend)
    {
        lock (_lock)
        {
            (_suspend = suspend)(_isSuspended);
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
                _wasSuspended = _isSuspended = true;
                _suspend?.Invoke(true);
            }

            if (!_taken.Any(known => known.Key == contact.Key))
            {
                _news.TrySetResult();
            }
        }
    }
}
