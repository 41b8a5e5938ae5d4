using System.Buffers.Binary;
using System.Security.Cryptography;
using System.Text;

namespace Kvorum.Server;

/// <summary>
/// Derives node and cluster ids from settings that all nodes share, so that they agree without communicating.
/// </summary>
internal static class ServerIdentity
{
    /// <summary>Returns the first 8 bytes of the SHA-256 of the token, a zero byte and the name; never 0.</summary>
    public static ulong NodeId(string token, string name) => FirstBytes($"{token}\0{name}");

    /// <summary>
    /// The first 8 bytes of SHA-256 over the token and every "name=peer URL", sorted by name: two clusters differ when
    /// any of these differs. Never 0.
    /// </summary>
    /// <param name="snapshot">
    /// Identifies the data from which a restored or forced cluster started, and is hashed too; null for a cluster that
    /// started empty.
    /// </param>
    public static ulong ClusterId(string token, IEnumerable<ClusterMember> members, string? snapshot = null)
    {
        var text = new StringBuilder(token);
        if (snapshot is not null)
        {
            text.Append("\0\0").Append(snapshot);
        }

        foreach (var member in members.OrderBy(member => member.Name, StringComparer.Ordinal))
        {
            text.Append('\0').Append(member.Name).Append('=').Append(member.PeerUrl.AbsoluteUri.TrimEnd('/'));
        }

        return FirstBytes(text.ToString());
    }

    private static ulong FirstBytes(string text)
    {
        var hash = SHA256.HashData(Encoding.UTF8.GetBytes(text));
        return Math.Max(1, BinaryPrimitives.ReadUInt64BigEndian(hash));
    }
}
