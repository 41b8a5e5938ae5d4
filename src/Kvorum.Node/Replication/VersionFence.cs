using Kvorum.Kv;
using Kvorum.Raft;
using Kvorum.Storage;
using Microsoft.Extensions.Logging;

namespace Kvorum.Node;

/// <summary>
/// Raises the cluster version in two phases. First, every member "fences" its data directory, which means durably
/// marking it as requiring the new version, so that older builds cannot open it. A fenced member notifies its peers,
/// and those that support the version fence themselves too. Second, once all members are fenced, the leader proposes
/// <see cref="SetClusterVersion"/>. A member that is rolled back to an older build before it is fenced keeps working,
/// but delays the second phase.
/// </summary>
internal sealed class VersionFence
{
    private readonly Lock _lock = new();
    private readonly SortedDictionary<ulong, Peer> _peers = [];
    private readonly NodeOptions _options;
    private readonly DataDirectory _directory;
    private readonly KvMachine _machine;
    private readonly ITransport _transport;
    private readonly ILogger _logger;

    /// <summary>
    /// The initial members that have not connected yet; null unless this node is bootstrapping a new cluster.
    /// </summary>
    private SortedSet<ulong>? _unmet;
    private int _bootstrapVersion;
    private int _target;
    private long _proposeAt;
    private long _turnAt;
    private volatile bool _hasNews;

    public VersionFence(NodeOptions options, NodeRecovery recovery, ITransport transport, ILogger logger)
    {
        _options = options;
        _transport = transport;
        _logger = logger;
        _directory = recovery.Directory;
        _machine = recovery.Machine;
        _bootstrapVersion = options.SupportedVersion;
        if (recovery.IsBootstrapping && _directory.Identity.Peers.Count == 0)
        {
            _unmet = [.. recovery.Awaited];
            Bootstrap(options.Node, options.SupportedVersion);
        }
    }

    public PeerVersions Own => new(_options.SupportedVersion, _directory.RequiredVersion)
    {
        FileFormat = (_machine.Engine as IFileEngine)?.FileFormat ?? 0,
    };

    /// <summary>
    /// Returns the id of the database file format that a node announced in its last handshake; 0 if it announced none.
    /// </summary>
    public ulong FileFormatOf(ulong node)
    {
        lock (_lock)
        {
            return _peers.GetValueOrDefault(node)?.FileFormat ?? 0;
        }
    }

    /// <summary>The highest version that a node supported at its last handshake; null if there was none.</summary>
    public int? SupportedBy(ulong node)
    {
        lock (_lock)
        {
            return node == _options.Node ? Own.Supported : _peers.GetValueOrDefault(node)?.Supported;
        }
    }

    /// <summary>Returns the reason to refuse a peer whose build is too old, or null to accept it.</summary>
    /// <remarks>
    /// If this node is lagging, it may not know that the cluster version has been raised. But the version is raised
    /// only after every member's data directory requires it, so an old build can then connect only with a data
    /// directory that this node has not seen. A peer with an unknown directory must therefore support the version that
    /// this node's own directory requires.
    /// </remarks>
    public string? Refusal(PeerHello hello)
    {
        var isRemembered = _directory.Identity.Peers.Any(
            peer => peer.Node.Value == hello.Node && peer.Incarnation == hello.Incarnation);
        var needed = isRemembered ? _machine.ClusterVersion : Own.Required;
        return SupportedIn(hello) < needed
            ? $"supports cluster version {SupportedIn(hello)}, but this cluster needs version {needed}: "
                + "start it with a newer build of Kvorum."
            : null;
    }

    /// <summary>
    /// Records an accepted handshake. If the peer's directory requires a higher version, this node's directory is
    /// marked to require it too, before any of the peer's data arrives.
    /// </summary>
    /// <returns>The reason why the connection must be closed; null if it may stay open.</returns>
    public string? Accept(PeerHello hello)
    {
        lock (_lock)
        {
            if (_peers.Count >= PeerIncarnationStore.PresentMax)
            {
                var members = _directory.Identity.Peers.Select(peer => peer.Node.Value).ToArray();
                Array.ForEach([.. _peers.Keys.Where(node => !members.Contains(node))], node => _peers.Remove(node));
            }

            _peers[hello.Node] = new Peer(SupportedIn(hello), hello.Versions.Required, hello.Versions.FileFormat);
            Bootstrap(hello.Node, SupportedIn(hello));
            _hasNews = true;
        }

        return hello.Versions.Required > Own.Supported || TryFence(hello.Versions.Required)
            ? null
            : "this node's disk is full, so it cannot record the cluster version.";
    }

    public void Receive(ulong node, FenceNotice notice)
    {
        lock (_lock)
        {
            if (_peers.TryGetValue(node, out var peer) && notice.Version <= Math.Min(peer.Supported, Own.Supported))
            {
                peer.Required = Math.Max(peer.Required, notice.Version);
                peer.WantsReply |= notice.WantsReply;
                Raise(notice.Version);
            }
        }
    }

    /// <summary>
    /// Whether to drop a message because it could give a peer data of a newer version than the peer's data directory is
    /// marked as requiring. Normally the leader waits until every member has marked its directory, and the handshake
    /// refuses old builds. But a node that connected before it became a member may have escaped both checks.
    /// </summary>
    public bool Withholds(Message message)
    {
        if (message is not (AppendEntries or InstallSnapshot) || Own.Required == ClusterVersion.Initial)
        {
            return false;
        }

        int fence;
        lock (_lock)
        {
            fence = Math.Max(ClusterVersion.Initial, _peers.GetValueOrDefault(message.To.Value)?.Required ?? 0);
        }

        return fence < Own.Required
            && (fence < _machine.ClusterVersion || (message is AppendEntries append && RaisesAbove(append, fence)));
    }

    /// <summary>
    /// Starts the first phase of an upgrade, in which the data directories are marked as requiring the version. This
    /// cannot be undone.
    /// </summary>
    public void Raise(int version)
    {
        lock (_lock)
        {
            _target = Math.Max(_target, version);
            _hasNews = true;
        }
    }

    /// <summary>
    /// Advances a cluster upgrade through its two phases: first every data directory is marked as requiring the new
    /// version, and then the leader proposes that version. Runs on the replica's thread.
    /// </summary>
    /// <param name="reachable">
    /// The peers known to the transport. For a joining node, these include the nodes that it was told to contact. That
    /// is needed because a joining node receives no membership until the leader knows which version the node's data
    /// directory requires.
    /// </param>
    /// <returns>The command to propose, if any.</returns>
    public SetClusterVersion? Turn(RaftNode raft, ReadOnlySpan<ulong> reachable, long now)
    {
        if (_hasNews || now >= _turnAt)
        {
            _hasNews = false;
            _turnAt = now + _options.HeartbeatTicks;
            TryFence(Math.Max(Volatile.Read(ref _target), Math.Min(_machine.ClusterVersion, Own.Supported)));
            Spread(raft, reachable, now);
        }

        var version = Own.Required;
        if (version <= _machine.ClusterVersion || raft.Role is not Role.Leader || now < _proposeAt
            || !AreAllFenced(raft.Membership, version))
        {
            return null;
        }

        _proposeAt = now + _options.ElectionTicks;
        return new SetClusterVersion(version);
    }

    private static bool RaisesAbove(AppendEntries append, int version)
    {
        foreach (ref readonly var entry in append.Entries.Span)
        {
            if (entry.Kind is EntryKind.Command && CommandCodec.TryDecode(entry.Payload, out var command)
                && command is SetClusterVersion set && set.Version > version)
            {
                return true;
            }
        }

        return false;
    }

    private static int SupportedIn(in PeerHello hello) => Math.Max(ClusterVersion.Initial, hello.Versions.Supported);

    /// <summary>
    /// Starts a new cluster at the highest version that all initial members support, once all of them have connected. A
    /// member of an existing cluster whose disk was wiped never does this: as soon as a peer reports that the member
    /// had a different data directory before, the member loses its right to vote, which is required here.
    /// </summary>
    private void Bootstrap(ulong node, int supported)
    {
        _bootstrapVersion = Math.Min(_bootstrapVersion, supported);
        _unmet?.Remove(node);
        if (_unmet is { Count: 0 } && _directory.Identity.MayVote)
        {
            _unmet = null;
            Raise(_bootstrapVersion);
        }
    }

    private bool TryFence(int version)
    {
        try
        {
            // Log that a rollback is no longer possible, except for a new directory, which no older build has used.
            if (_directory.RequireVersion(version) && !_directory.IsNew)
            {
                Log.DirectoryFenced(_logger, version);
            }

            return true;
        }
        catch (IOException e) when (DiskErrors.IsFull(e))
        {
            return false;
        }
    }

    private void Spread(RaftNode raft, ReadOnlySpan<ulong> reachable, long now)
    {
        var version = Own.Required;
        List<(ulong Node, FenceNotice? Notice)>? work = null;
        lock (_lock)
        {
            _unmet = raft.LastEntry.Term == NodeRecovery.InitialTerm ? _unmet : null;
            for (var i = 0; i < reachable.Length && version > ClusterVersion.Initial; i++)
            {
                var node = reachable[i];
                if (!_peers.TryGetValue(node, out var peer))
                {
                    continue;
                }

                var asks = peer.Required < version && now >= peer.AskAt;
                if (peer.Supported < _machine.ClusterVersion)
                {
                    // The peer's build is too old for the raised version. Reset its connection, so that the handshake
                    // refuses it.
                    _peers.Remove(node);
                    (work ??= []).Add((node, null));
                }
                else if (peer.Supported >= version && (asks || peer.WantsReply))
                {
                    peer.WantsReply = false;
                    peer.AskAt = now + _options.HeartbeatTicks;
                    (work ??= []).Add((node, new FenceNotice(version, asks)));
                }
            }
        }

        // Send outside the lock, because a transport may deliver on the calling thread.
        work?.ForEach(SendOrReset);
    }

    private void SendOrReset((ulong Node, FenceNotice? Notice) work)
    {
        if (work.Notice is { } notice)
        {
            _transport.Send(work.Node, notice.Encode());
        }
        else
        {
            _transport.Reset(work.Node);
        }
    }

    private bool AreAllFenced(Membership membership, int version)
    {
        lock (_lock)
        {
            return membership.Members.All(member => member.Node.Value == _options.Node
                || _peers.GetValueOrDefault(member.Node.Value)?.Required >= version);
        }
    }

    private sealed class Peer(int supported, int required, ulong fileFormat)
    {
        public ulong FileFormat { get; } = fileFormat;

        public int Supported { get; } = supported;

        public int Required { get; set; } = required;

        public bool WantsReply { get; set; }

        public long AskAt { get; set; }
    }
}
