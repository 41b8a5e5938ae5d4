using System.Net;
using System.Security.Cryptography;
using Kvorum.Node;
using Microsoft.AspNetCore.Http;

namespace Kvorum.Server;

/// <summary>The names and addresses of the members, as this node knows them. Thread-safe.</summary>
/// <param name="clientUrlsOf">The client URLs in a peer's last handshake.</param>
internal sealed class MemberDirectory(
    RequestGate gate, ServerOptions options, IReadOnlyList<ServerMember> initial,
    Func<ulong, IReadOnlyList<string>> clientUrlsOf)
{
    /// <summary>Ends the host of <see cref="MemberUrlOf"/>. Names under "invalid" never resolve (RFC 6761).</summary>
    public const string MemberDomain = ".member.invalid";

    private readonly ServerOptions _options = options;

    public NodeStatus Status => gate.Status;

    /// <summary>The members this node started with, itself included.</summary>
    public IReadOnlyList<ServerMember> Initial { get; } = initial;

    public ServerMember Self { get; } = initial.Single(member => member.Name == options.Name);

    /// <summary>A random id for a new node; never 0.</summary>
    public static ulong DrawNodeId() =>
        Math.Max(1, BitConverter.ToUInt64(RandomNumberGenerator.GetBytes(sizeof(ulong))));

    /// <summary>A member's name; its id in hexadecimal when nobody has told.</summary>
    public string NameOf(ulong node) =>
        ToldOf(node) is { Name.Length: > 0 } told ? told.Name : StartedWith(node)?.Name ?? node.ToString("x16", null);

    /// <summary>Where peers reach a member; null when nobody has told.</summary>
    public Uri? PeerUrlOf(ulong node) =>
        ToldOf(node) is { } told && Uri.TryCreate(told.PeerUrl, UriKind.Absolute, out var url)
            ? url
            : StartedWith(node)?.PeerUrl;

    /// <summary>The first HTTP client URL that a member advertises, without a slash at the end.</summary>
    public string? ClientUrlOf(ulong node) => ClientUrlsOf(node).FirstOrDefault(IsHttp);

    /// <summary>The member's client URL to show to the sender of a request.</summary>
    public string? ClientUrlOf(ulong node, HttpRequest request) =>
        (ClientUrlsOf(node).Count > 1 ? ReachableUrlOf(node, request) : null) ?? ClientUrlOf(node);

    /// <summary>The member's client URL on the network that a request came from; null if none is known to be.</summary>
    public string? ReachableUrlOf(ulong node, HttpRequest request)
    {
        if (!Uri.TryCreate($"{request.Scheme}://{request.Headers.Host}", UriKind.Absolute, out var used))
        {
            return null;
        }

        // Inside a container, the loopback URLs that the other containers publish on the host lead nowhere.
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

    /// <summary>
    /// Where this node reaches the client port of another one. A loopback URL leads there only if the peer URL is on
    /// loopback too. Nodes in containers advertise a URL of each kind.
    /// </summary>
    public string? ClientUrlBetweenNodes(ulong node)
    {
        var isLocal = IsOnLoopback(node);
        return Array.Find(CallerUrls.Parse(ClientUrlsOf(node)), url => url.IsLoopback == isLocal) is { } found
            ? MemberUrl.Stored(found)
            : ClientUrlOf(node);
    }

    /// <summary>
    /// What a member client takes for a member's peer port. A lab closes the peer port of a node that it
    /// stops, and so prefers the client URL.
    /// </summary>
    public string MemberUrlOf(ulong node) =>
        (_options.Lab is null ? null : ClientUrlBetweenNodes(node)) ?? $"http://{node:x16}{MemberDomain}";

    /// <summary>All that is known of a member's name and addresses, from wherever.</summary>
    public MemberAddress AddressOf(in MemberStatus member)
    {
        var node = member.Node;
        return new MemberAddress(
            node,
            NameOf(node),
            PeerUrlOf(node)?.AbsoluteUri.TrimEnd('/') ?? "",
            node == Self.Node ? OwnClientUrls()
            : member.Address is { ClientUrls.Count: > 0 } told ? told.ClientUrls
            : clientUrlsOf(node));
    }

    /// <summary>Also knows the member that a change adds.</summary>
    public string NameOf(ulong node, MemberAddress? added) =>
        added is not null && added.Node == node ? added.Name : NameOf(node);

    public MemberAddress? Find(string name) => Addresses().FirstOrDefault(address => address.Name == name);

    public MemberAddress? Find(ulong node) => Addresses().FirstOrDefault(address => address.Node == node);

    public MemberAddress? FindByPeerUrl(string peerUrl) =>
        Addresses().FirstOrDefault(address => address.PeerUrl == peerUrl);

    private IEnumerable<MemberAddress> Addresses() => Status.Members.Select(member => AddressOf(member));

    private bool IsOnLoopback(ulong node) => PeerUrlOf(node) is { } peer && OptionCheck.IsLoopback(peer);

    private static bool IsHttp(string url) => url.StartsWith("http", StringComparison.OrdinalIgnoreCase);

    /// <summary>From the membership, or else from the last handshake since this process started.</summary>
    private IReadOnlyList<string> ClientUrlsOf(ulong node) => node == Self.Node ? OwnClientUrls()
        : ToldOf(node) is { ClientUrls.Count: > 0 } told ? told.ClientUrls
        : clientUrlsOf(node);

    private string[] OwnClientUrls() => [.. _options.AdvertiseClientUrls.Select(url => url.AbsoluteUri.TrimEnd('/'))];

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

    private ServerMember? StartedWith(ulong node) => Initial.FirstOrDefault(member => member.Node == node);
}
