using System.Security.Cryptography;
using Kvorum.Node;

namespace Kvorum.Server;

/// <summary>The names and addresses of the members, as this node knows them. Thread-safe.</summary>
/// <param name="clientUrlOf">The client URL last heard from a peer; null when it was never heard.</param>
internal sealed class MemberDirectory(
    RequestGate gate, ServerOptions options, IReadOnlyList<ServerMember> initial, Func<ulong, string?> clientUrlOf)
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

    /// <summary>
    /// The first client URL <paramref name="node"/> advertises, without a slash at the end: what the membership says,
    /// else what the node told in its last handshake, remembered while this process lives. Null when it never told.
    /// </summary>
    public string? ClientUrlOf(ulong node) => node == Self.Node
        ? OwnClientUrls().FirstOrDefault(IsHttp)
        : ToldOf(node)?.ClientUrls.FirstOrDefault(IsHttp) ?? clientUrlOf(node);

    /// <summary>
    /// Where this node reaches the client port of another one: the same, but rather an address that is none of
    /// loopback, which is somebody else on every machine. Nodes in containers advertise one of each.
    /// </summary>
    public string? ClientUrlBetweenNodes(ulong node) =>
        ToldOf(node)?.ClientUrls.FirstOrDefault(
            text => Uri.TryCreate(text, UriKind.Absolute, out var url) && !OptionCheck.IsLoopback(url))
        ?? ClientUrlOf(node);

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
        string[] heard = ClientUrlOf(node) is { } url ? [url] : [];
        return new MemberAddress(
            node,
            NameOf(node),
            PeerUrlOf(node)?.AbsoluteUri.TrimEnd('/') ?? "",
            node == Self.Node ? OwnClientUrls()
            : member.Address is { ClientUrls.Count: > 0 } told ? told.ClientUrls
            : heard);
    }

    /// <summary>Also knows the member that a change adds.</summary>
    public string NameOf(ulong node, MemberAddress? added) =>
        added is not null && added.Node == node ? added.Name : NameOf(node);

    public MemberAddress? Find(string name) => Addresses().FirstOrDefault(address => address.Name == name);

    public MemberAddress? Find(ulong node) => Addresses().FirstOrDefault(address => address.Node == node);

    public MemberAddress? FindByPeerUrl(string peerUrl) =>
        Addresses().FirstOrDefault(address => address.PeerUrl == peerUrl);

    private IEnumerable<MemberAddress> Addresses() => Status.Members.Select(member => AddressOf(member));

    private static bool IsHttp(string url) => url.StartsWith("http", StringComparison.OrdinalIgnoreCase);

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
