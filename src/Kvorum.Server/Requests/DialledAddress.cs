using System.Net;
using Kvorum.Node;

namespace Kvorum.Server.Requests;

/// <summary>Tells whether a client has dialled this very member, or an address that may lead to another one.</summary>
internal static class DialledAddress
{
    /// <param name="dialled">The scheme and authority of the client's request.</param>
    /// <param name="local">This node's end of the connection; null if it is not a TCP connection.</param>
    /// <param name="others">The other members. One has no client URLs if this node has not learnt them yet.</param>
    public static bool IsOwn(Uri dialled, IPEndPoint? local, MemberAddress self, IReadOnlyList<MemberAddress> others)
    {
        // A URL that two members advertise is a balancer's or a Service's.
        var isShared = others.Any(other => Advertises(other, dialled));
        var arrivedAt = dialled.Port == local?.Port ? Plain(local.Address) : null;
        if (arrivedAt is not null && IsNameOf(arrivedAt, dialled))
        {
            // Many members advertise the same loopback URL, and on each machine it means that machine's member.
            return !isShared || IPAddress.IsLoopback(arrivedAt);
        }

        if (isShared || !Advertises(self, dialled))
        {
            return false;
        }

        // A founder that has met no peer since its start cannot see whether a URL is shared. The host must then show
        // that it is this member's.
        var knowsOthers = others.Count > 0 && others.All(other => other.ClientUrls.Count > 0);
        return knowsOthers || (arrivedAt is not null && IsHostOf(self, dialled));
    }

    private static bool Advertises(MemberAddress member, Uri dialled) => CallerUrls.Parse(member.ClientUrls)
        .Any(url => url.Port == dialled.Port && CallerUrls.HaveSameHost(url, dialled));

    private static bool IsNameOf(IPAddress address, Uri dialled) => dialled.Host is "localhost"
        ? address.Equals(IPAddress.Loopback) || address.Equals(IPAddress.IPv6Loopback)
        : IPAddress.TryParse(dialled.DnsSafeHost, out var literal) && Plain(literal).Equals(address);

    /// <summary>Whether the host is that of the member's peer URL, or its first label is the member's name.</summary>
    private static bool IsHostOf(MemberAddress member, Uri dialled) =>
        CallerUrls.Parse([member.PeerUrl]).Any(url => CallerUrls.HaveSameHost(url, dialled))
        || (dialled.HostNameType is UriHostNameType.Dns
            && dialled.Host.Split('.')[0].Equals(member.Name, StringComparison.OrdinalIgnoreCase));

    /// <summary>Removes an IPv6 scope, and the IPv6 form in which a dual-mode socket shows an IPv4 address.</summary>
    private static IPAddress Plain(IPAddress address) =>
        address.IsIPv4MappedToIPv6 ? address.MapToIPv4() : new IPAddress(address.GetAddressBytes());
}
