using System.Buffers.Binary;
using System.Security.Cryptography;
using System.Text;

namespace Kvorum.Server.Settings;

/// <summary>
/// Derives node and cluster ids from settings that all nodes share, so that they agree without communicating.
/// </summary>
internal static class ServerIdentity
{
    /// <summary>Returns the first 8 bytes of the SHA-256 of the token, a zero byte and the name; never 0.</summary>
    public static ulong NodeId(string token, string name) => FirstBytes($"{token}\0{name}");

    /// <summary>
    /// Computes the cluster id: the first 8 bytes of the SHA-256 of the token and of each member's "name=peer URL",
    /// sorted by name. Clusters that differ in any of these get different ids. The result is never 0.
    /// </summary>
    /// <param name="snapshot">
    /// Identifies the data from which the cluster started after a restore or --force-new-cluster, and is included in
    /// the hash. Null for a cluster that started empty.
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

    /// <summary>
    /// The names of the marker files that tie a cluster's backups to the ids that a start on empty directories would
    /// give: with these settings, or with settings that list the current members, as after scaling. The cluster's own
    /// id needs none, because the backups' names show it.
    /// </summary>
    public static IEnumerable<string> SettingsMarkers(ServerOptions options, ulong cluster, ClusterMember[] members) =>
        ((IReadOnlyList<ClusterMember>[])[options.InitialCluster, members]).Where(list => list.Count > 0)
            .Select(list => ClusterId(options.InitialClusterToken, list)).Except([cluster]).Select(SettingsMarker);

    public static string SettingsMarker(ulong id) => $"settings_{id:x16}";

    private static ulong FirstBytes(string text)
    {
        var hash = SHA256.HashData(Encoding.UTF8.GetBytes(text));
        return Math.Max(1, BinaryPrimitives.ReadUInt64BigEndian(hash));
    }
}
