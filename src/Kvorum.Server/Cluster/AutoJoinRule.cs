using Kvorum.Server.Documents;
using Kvorum.Server.Input;
using Kvorum.Server.Peers;
using Kvorum.Server.Settings;

namespace Kvorum.Server.Cluster;

/// <summary>The response of the node at a URL of --initial-cluster.</summary>
/// <param name="Listed">The entry of --initial-cluster that was asked.</param>
/// <param name="Removed">The ids of the cluster's former members.</param>
internal sealed record ClusterResponse(
    ClusterMember Listed, ReceivedHello Speaker, MemberMetadata Cluster, IReadOnlyList<string> Removed);

/// <summary>
/// Decides whether a response comes from the cluster that the settings describe. An outdated address can lead to a node
/// of any other. The handshake has already compared the scopes.
/// </summary>
internal static class AutoJoinRule
{
    /// <param name="ownCluster">The cluster id that this node has, or would have as an initial member.</param>
    /// <returns>Null if the cluster is this node's own.</returns>
    public static string? WhyForeign(ServerOptions options, ulong ownCluster, ClusterResponse response)
    {
        var (listed, speaker, cluster, _) = response;
        if (cluster.ClusterId == ownCluster)
        {
            return null;
        }

        // The ids differ after scaling or a restore, so the responder must be the member that the settings name.
        var member = cluster.Members.FirstOrDefault(one => one.Node == speaker.Hello.Node);
        var url = speaker.Directory.PeerUrl ?? member?.PeerUrl;
        if (member?.Name != listed.Name || !MemberUrl.IsSameAddress(url, listed.PeerUrl))
        {
            var name = UserInputText.Escape(member?.Name ?? $"{speaker.Hello.Node:x16}");
            return $"expected the member {listed.Name} of --initial-cluster, found {name} at {url}.";
        }

        return speaker.Scope.TokenHash == ScopeLine.Of(options).TokenHash || WasFoundedWithToken(options, response)
            ? null
            : "its cluster has another --initial-cluster-token.";
    }

    /// <summary>
    /// Whether a current or former member has an id that derives from this node's token. That identifies the token of a
    /// node that announces none, as up to release 0.9, or that no longer has it in its settings.
    /// </summary>
    private static bool WasFoundedWithToken(ServerOptions options, ClusterResponse response)
    {
        var members = response.Cluster.Members;
        return options.InitialCluster.Select(one => one.Name).Concat(members.Select(one => one.Name))
            .Select(name => ServerIdentity.NodeId(options.InitialClusterToken, name))
            .Any(id => members.Any(one => one.Node == id) || response.Removed.Contains(id.ToString("x16", null)));
    }
}
