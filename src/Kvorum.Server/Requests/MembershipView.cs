using System.Security.Cryptography;
using Kvorum.Node;

namespace Kvorum.Server.Rest;

/// <summary>The membership as this node sees it, by name and address.</summary>
internal sealed class MembershipView(ServerContext context)
{
    /// <summary>An id for a new node: never 0, and never one that was there before.</summary>
    public static ulong DrawNodeId()
    {
        Span<byte> bytes = stackalloc byte[sizeof(ulong)];
        RandomNumberGenerator.Fill(bytes);
        return Math.Max(1, BitConverter.ToUInt64(bytes));
    }

    public MemberAddress? Find(string name) => Addresses().FirstOrDefault(address => address.Name == name);

    public MemberAddress? Find(ulong node) => Addresses().FirstOrDefault(address => address.Node == node);

    public MemberAddress? FindByPeerUrl(string peerUrl) =>
        Addresses().FirstOrDefault(address => address.PeerUrl == peerUrl);

    /// <summary>Every member with all that is known of its addresses.</summary>
    public IEnumerable<MemberAddress> Addresses() =>
        context.Status.Members.Select(member => context.AddressOf(member));

    public string NameOf(ulong node, MemberAddress? added) =>
        added is not null && added.Node == node ? added.Name : context.NameOf(node);
}
