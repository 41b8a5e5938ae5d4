using System.Net;

namespace Kvorum.Server.Load;

/// <summary>Identifies unauthenticated clients by their address.</summary>
internal static class ClientSource
{
    /// <summary>A randomized hash of an IPv4 address or an IPv6 /64 network.</summary>
    public static uint Of(IPAddress? address)
    {
        var bytes = (address is { IsIPv4MappedToIPv6: true } ? address.MapToIPv4() : address)?.GetAddressBytes() ?? [];
        var hash = new HashCode();
        hash.AddBytes(bytes.AsSpan(0, Math.Min(bytes.Length, 8)));
        return (uint)hash.ToHashCode();
    }
}
