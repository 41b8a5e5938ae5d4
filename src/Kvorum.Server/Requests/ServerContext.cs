using Kvorum.Node;
using Kvorum.Server.Doctor;

namespace Kvorum.Server;

/// <summary>What every route may know about the node it serves. One per server; thread-safe.</summary>
internal sealed class ServerContext : IDisposable
{
    /// <summary>Ends the host of <see cref="MemberUrlOf"/>. Names under "invalid" never resolve (RFC 6761).</summary>
    public const string MemberDomain = ".member.invalid";

    private readonly Func<ulong, string?> _clientUrlOf;
    private readonly Func<long>? _outgoingFramesDropped;
    private readonly CancellationTokenSource _draining = new();
    private CancellationTokenSource _nodeStreams;
    private long _diskFreeBytes = -1;

    /// <param name="clientUrlOf">The client URL last heard from a peer; null when it was never heard.</param>
    /// <param name="outgoingFramesDropped">Frames the transport dropped so far.</param>
    public ServerContext(
        IKvorum kvorum,
        NodeMetrics metrics,
        ServerOptions options,
        IReadOnlyList<ServerMember> members,
        Func<ulong, string?> clientUrlOf,
        TimeProvider time,
        Func<long>? outgoingFramesDropped = null)
    {
        Gate = new RequestGate(kvorum, options, time);
        Metrics = metrics;
        Options = options;
        Members = members;
        Time = time;
        StartedAt = time.GetUtcNow();
        Connections = new ConnectionBudget(Budget);
        Self = members.Single(member => member.Name == options.Name);
        Draining = _draining.Token;
        _nodeStreams = CancellationTokenSource.CreateLinkedTokenSource(Draining);
        NodeStreamsEnd = _nodeStreams.Token;
        _clientUrlOf = clientUrlOf;
        _outgoingFramesDropped = outgoingFramesDropped;
    }

    public RequestGate Gate { get; }

    public NodeStatus Status => Gate.Status;

    /// <summary>Those of the node there is now.</summary>
    public NodeMetrics Metrics { get; set; }

    public ServerOptions Options { get; }

    /// <summary>The members this node started with, itself included; the membership knows more.</summary>
    public IReadOnlyList<ServerMember> Members { get; }

    public ServerMember Self { get; }

    public TimeProvider Time { get; }

    public DateTimeOffset StartedAt { get; }

    public string Version { get; } = ServerVersion.Text;

    public int ProcessId { get; } = Environment.ProcessId;

    public MemoryBudget Budget => Gate.Budget;

    public ConnectionBudget Connections { get; }

    /// <summary>What happened on this node since the process started.</summary>
    public required Recording Recording { get; init; }

    /// <summary>
    /// Makes a client for requests to other members, at <see cref="MemberUrlOf"/> or their client URLs, with this
    /// node's current credentials.
    /// </summary>
    public Func<HttpClient> NewMemberClient { get; set; } = () => new HttpClient();

    /// <summary>Whether a CA for client certificates also vouches for peers.</summary>
    public Func<bool> SharesCaWithPeers { get; init; } = () => false;

    /// <summary>Bytes sent to peers since the process started.</summary>
    public Func<long> BytesSent { get; init; } = () => 0;

    public Func<(ulong Peer, PeerTraffic Traffic)[]> PeerTraffic { get; init; } = () => [];

    /// <summary>What the node's mirror tells; null on a node without one.</summary>
    public Mirror.MirrorBoard? Mirror { get; set; }

    /// <summary>Returns null on a node without scheduled backups.</summary>
    public Func<BackupStatus?> Backup { get; set; } = () => null;

    /// <summary>Measured once a second, because the question can block on a network file system that hangs.</summary>
    public long? DiskFreeBytes
    {
        get => Volatile.Read(ref _diskFreeBytes) is >= 0 and var bytes ? bytes : null;
        set => Volatile.Write(ref _diskFreeBytes, value ?? -1);
    }

    /// <summary>Runs the node's self-check.</summary>
    public Func<SelfReport> Health { get; set; } = () => SelfReport.Empty;

    /// <summary>True once the server stops: it is not ready any more and takes no new work.</summary>
    public bool IsDraining => _draining.IsCancellationRequested;

    /// <summary>Fires once the server stops; good for as long as anybody asks.</summary>
    public CancellationToken Draining { get; }

    /// <summary>
    /// The same, and once the node is stopped by a lab: for streams that follow what the node applies.
    /// </summary>
    public CancellationToken NodeStreamsEnd { get; private set; }

    public long OutgoingFramesDropped => _outgoingFramesDropped?.Invoke() ?? 0;

    /// <summary>A member's name; its id in hexadecimal when nobody has told.</summary>
    public string NameOf(ulong node) =>
        ToldOf(node) is { Name.Length: > 0 } told ? told.Name : StartedWith(node)?.Name ?? node.ToString("x16", null);

    /// <summary>Where peers reach a member; null when nobody has told.</summary>
    public Uri? PeerUrlOf(ulong node) =>
        ToldOf(node) is { } told && Uri.TryCreate(told.PeerUrl, UriKind.Absolute, out var url)
            ? url
            : StartedWith(node)?.PeerUrl;

    /// <summary>
    /// The first client URL <paramref name="node"/> advertises, without a slash at the end: what the membership says,
    /// else what the node told in its last handshake, remembered while this process lives. Null when it never told.
    /// </summary>
    public string? ClientUrlOf(ulong node) => node == Self.Node
        ? OwnClientUrls().FirstOrDefault(IsHttp)
        : ToldOf(node)?.ClientUrls.FirstOrDefault(IsHttp) ?? _clientUrlOf(node);

    /// <summary>
    /// Where this node reaches the client port of another one: the same, but rather an address that is none of
    /// loopback, which is somebody else on every machine. Nodes in containers advertise one of each.
    /// </summary>
    public string? ClientUrlBetweenNodes(ulong node) =>
        ToldOf(node)?.ClientUrls.FirstOrDefault(
            text => Uri.TryCreate(text, UriKind.Absolute, out var url) && !OptionCheck.IsLoopback(url))
        ?? ClientUrlOf(node);

    /// <summary>
    /// What <see cref="NewMemberClient"/> takes for a member's peer port. A lab closes the peer port of a node that it
    /// stops, and so prefers the client URL.
    /// </summary>
    public string MemberUrlOf(ulong node) =>
        (Options.Lab is null ? null : ClientUrlBetweenNodes(node)) ?? $"http://{node:x16}{MemberDomain}";

    /// <summary>All that is known of a member's name and addresses, from wherever.</summary>
    public MemberAddress AddressOf(in MemberStatus member)
    {
        var node = member.Node;
        string[] heard = ClientUrlOf(node) is { } url ? [url] : [];
        return new MemberAddress(
            node,
            NameOf(node),
            PeerUrlOf(node)?.AbsoluteUri.TrimEnd('/') ?? "",
            node == Self.Node ? OwnClientUrls()
            : member.Address is { ClientUrls.Count: > 0 } told ? told.ClientUrls
            : heard);
    }

    public void Dispose()
    {
        _nodeStreams.Dispose();
        _draining.Dispose();
    }

    public void BeginDraining() => _draining.Cancel();

    /// <summary>The node is gone, but another one will come: those who follow it must ask again.</summary>
    public void EndNodeStreams()
    {
        var ended = _nodeStreams;
        _nodeStreams = CancellationTokenSource.CreateLinkedTokenSource(Draining);
        NodeStreamsEnd = _nodeStreams.Token;
        ended.Cancel();
        ended.Dispose();
    }

    private static bool IsHttp(string url) => url.StartsWith("http", StringComparison.OrdinalIgnoreCase);

    private string[] OwnClientUrls() => [.. Options.AdvertiseClientUrls.Select(url => url.AbsoluteUri.TrimEnd('/'))];

    /// <summary>What the membership says of a member; null when it says nothing.</summary>
    private MemberAddress? ToldOf(ulong node)
    {
        foreach (var member in Status.Members)
        {
            if (member.Node == node)
            {
                return member.Address;
            }
        }

        return null;
    }

    private ServerMember? StartedWith(ulong node) => Members.FirstOrDefault(member => member.Node == node);
}
