using System.Net;
using System.Security.Cryptography;
using Kvorum.Node;
using Kvorum.Server.Settings;
using Microsoft.AspNetCore.Http;

namespace Kvorum.Server.Requests;

/// <summary>The names and addresses of the members, as this node knows them. Thread-safe.</summary>
/// <param name="clientUrlsOf">Returns the client URLs that a peer sent in its last handshake.</param>
internal sealed class MemberDirectory(
    RequestGate gate, ServerOptions options, IReadOnlyList<ServerMember> initial,
    Func<ulong, IReadOnlyList<string>> clientUrlsOf)
{
    /// <summary>
    /// The host suffix used by <see cref="MemberUrlOf"/>. Names under "invalid" never resolve (RFC 6761).
    /// </summary>
    public const string MemberDomain = ".member.invalid";

    private readonly ServerOptions _options = options;

    public NodeStatus Status => gate.Status;

    /// <summary>The members this node started with, itself included.</summary>
    public IReadOnlyList<ServerMember> Initial { get; } = initial;

    public ServerMember Self { get; } = initial.Single(member => member.Name == options.Name);

    /// <summary>A random id for a new node; never 0.</summary>
    public static ulong NewRandomNodeId() =>
        Math.Max(1, BitConverter.ToUInt64(RandomNumberGenerator.GetBytes(sizeof(ulong))));

    /// <summary>The current members, as --initial-cluster would list them.</summary>
    public ClusterMember[] Listed() =>
    [
        .. gate.Status.Members
            .Select(member => PeerUrlOf(member.Node) is { } url ? new ClusterMember(NameOf(member.Node), url) : null)
            .OfType<ClusterMember>(),
    ];

    /// <summary>Returns a member's name, or its id in hexadecimal if the name is unknown.</summary>
    public string NameOf(ulong node) =>
        PublishedAddressOf(node) is { Name.Length: > 0 } published
            ? published.Name
            : StartedWith(node)?.Name ?? node.ToString("x16", null);

    /// <summary>Returns a member's peer URL; null if it is unknown.</summary>
    public Uri? PeerUrlOf(ulong node) =>
        PublishedAddressOf(node) is { } published && Uri.TryCreate(published.PeerUrl, UriKind.Absolute, out var url)
            ? url
            : StartedWith(node)?.PeerUrl;

    /// <summary>The first HTTP client URL that a member advertises, without a slash at the end.</summary>
    public string? ClientUrlOf(ulong node) => ClientUrlsOf(node).FirstOrDefault(IsHttp);

    /// <summary>The member's client URL to show to the sender of a request.</summary>
    public string? ClientUrlOf(ulong node, HttpRequest request) =>
        (ClientUrlsOf(node).Count > 1 ? ReachableUrlOf(node, request) : null) ?? ClientUrlOf(node);

    /// <summary>
    /// Returns the member's client URL on the network that a request came from; null if none is known.
    /// </summary>
    public string? ReachableUrlOf(ulong node, HttpRequest request)
    {
        if (UrlOf(request) is not { } used)
        {
            return null;
        }

        // If the client connected over loopback but the other node's peer URL is not on loopback, the client is inside
        // this node's container. From there it cannot reach the loopback URLs that other containers publish on the
        // host.
        if (used.IsLoopback && request.HttpContext.Connection.LocalIpAddress is { } local && IPAddress.IsLoopback(local)
            && !IsOnLoopback(node))
        {
            return null;
        }

        Uri[] own = [.. _options.AdvertiseClientUrls];
        var url = node == Self.Node
            ? Array.Find(own, url => CallerUrls.AreSame(url, used))
            : CallerUrls.Counterpart(used, own, CallerUrls.Parse(ClientUrlsOf(node)));
        return url is null ? null : MemberUrl.Stored(url);
    }

    /// <summary>Whether the request's address leads to this member alone, so that a new connection would too.</summary>
    public bool IsDialledBy(HttpRequest request)
    {
        var connection = request.HttpContext.Connection;
        var local = connection.LocalIpAddress is { } address ? new IPEndPoint(address, connection.LocalPort) : null;
        var self = new MemberAddress(Self.Node, Self.Name, PeerUrlOf(Self.Node)?.AbsoluteUri ?? "", OwnClientUrls());
        return UrlOf(request) is { } dialled
            && DialledAddress.IsOwn(dialled, local, self, [.. Addresses().Where(other => other.Node != self.Node)]);
    }

    /// <summary>
    /// Returns the URL at which this node reaches another node's client port. Nodes in containers advertise both a
    /// loopback and a routable URL; the loopback one works only if the peer URL is on loopback too.
    /// </summary>
    public string? ClientUrlBetweenNodes(ulong node)
    {
        var isLocal = IsOnLoopback(node);
        return Array.Find(CallerUrls.Parse(ClientUrlsOf(node)), url => url.IsLoopback == isLocal) is { } found
            ? MemberUrl.Stored(found)
            : ClientUrlOf(node);
    }

    /// <summary>
    /// Returns the base URL for this node's HTTP requests to another member. The URL has a placeholder host name, which
    /// the HTTP client for member requests routes to that member's peer port. With fault injection (--lab), the
    /// member's client URL is preferred, because a node whose Raft has been stopped has no open peer port.
    /// </summary>
    public string MemberUrlOf(ulong node) =>
        (_options.HasLab ? ClientUrlBetweenNodes(node) : null) ?? $"http://{node:x16}{MemberDomain}";

    /// <summary>Returns a member's name and addresses, combined from all sources.</summary>
    public MemberAddress AddressOf(in MemberStatus member)
    {
        var node = member.Node;
        return new MemberAddress(
            node,
            NameOf(node),
            PeerUrlOf(node)?.AbsoluteUri.TrimEnd('/') ?? "",
            node == Self.Node ? OwnClientUrls()
            : member.Address is { ClientUrls.Count: > 0 } published ? published.ClientUrls
            : clientUrlsOf(node));
    }

    /// <summary>
    /// Returns a member's name. For the member that is being added, which is not in the membership yet, it uses the
    /// name in <paramref name="added"/>.
    /// </summary>
    public string NameOf(ulong node, MemberAddress? added) =>
        added is not null && added.Node == node ? added.Name : NameOf(node);

    public MemberAddress? Find(string name) => Addresses().FirstOrDefault(address => address.Name == name);

    public MemberAddress? Find(ulong node) => Addresses().FirstOrDefault(address => address.Node == node);

    public MemberAddress? FindByPeerUrl(string peerUrl) =>
        Addresses().FirstOrDefault(address => address.PeerUrl == peerUrl);

    /// <summary>Null if the request's authority is not a host and a port, as with some old gRPC clients.</summary>
    private static Uri? UrlOf(HttpRequest request) =>
        Uri.TryCreate($"{request.Scheme}://{request.Headers.Host}", UriKind.Absolute, out var url) ? url : null;

    private IEnumerable<MemberAddress> Addresses() => Status.Members.Select(member => AddressOf(member));

    private bool IsOnLoopback(ulong node) => PeerUrlOf(node) is { } peer && OptionCheck.IsLoopback(peer);

    private static bool IsHttp(string url) => url.StartsWith("http", StringComparison.OrdinalIgnoreCase);

    /// <summary>Returns a member's client URLs from the membership, or else from its last handshake.</summary>
    private IReadOnlyList<string> ClientUrlsOf(ulong node) => node == Self.Node ? OwnClientUrls()
        : PublishedAddressOf(node) is { ClientUrls.Count: > 0 } published ? published.ClientUrls
        : clientUrlsOf(node);

    private string[] OwnClientUrls() => [.. _options.AdvertiseClientUrls.Select(url => url.AbsoluteUri.TrimEnd('/'))];

    /// <summary>Returns a member's address from the replicated membership; null if there is none.</summary>
    private MemberAddress? PublishedAddressOf(ulong node)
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

    private ServerMember? StartedWith(ulong node) => Initial.FirstOrDefault(member => member.Node == node);
}
