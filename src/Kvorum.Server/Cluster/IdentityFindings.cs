using Kvorum.Server.Documents;
using Kvorum.Server.Peers;
using Kvorum.Server.Settings;

namespace Kvorum.Server.Cluster;

/// <summary>
/// Builds the findings with which a node reports a second cluster, a node of another cluster, or a running copy of
/// itself.
/// </summary>
internal sealed class IdentityFindings(ServerOptions options, MemberMetadata metadata)
{
    /// <summary>
    /// Builds the finding for a member that runs twice, or that accepts writes in a separate cluster
    /// (<see cref="IdentityVerdict.Report"/>).
    /// </summary>
    public Finding Split(Respondent other)
    {
        var name = other.Name;
        var url = other.Contact.Url;
        var finding = other.Contact.Reason is ContactReason.Duplicate && other.Cluster == metadata.ClusterId
            ? new Finding(
                Severity.Broken, "duplicate-member",
                $"{name} runs twice: at {MemberUrl.OwnPeerUrl(options)} and at {url}.",
                "Stop one of them, and keep its data directory. If both have a leader, the cluster has split: first "
                + "save a backup from each with 'kvorum snapshot save'.")
            : new Finding(
                Severity.Broken, "split-cluster",
                $"{name} at {url}, a present, former or configured member, takes writes in a separate cluster: "
                + $"{other.Cluster:x16}.",
                "Each side may hold writes that the other lacks, so first save a backup of each with 'kvorum snapshot "
                + "save'. Then stop one side, move its data directories away, and add its nodes to the other with "
                + "--join in place of --initial-cluster. If they are meant to be separate, correct --initial-cluster.");
        return finding with { Nodes = [name] };
    }

    /// <summary>
    /// Builds the finding for a node that serves no requests, because it runs as a single-node cluster although another
    /// cluster lists it as a member (<see cref="IdentityVerdict.Pause"/>).
    /// </summary>
    public Finding Paused(string member, Uri url) => new(
        Severity.Broken, Finding.MustJoin,
        $"{metadata.Name} serves nothing: it runs as a cluster of one, but the cluster of {member} at "
        + $"{url} lists it as a member. Its disk was probably wiped or rolled back.",
        $"Stop {metadata.Name}, move its data directory away, and start it with --join URL in place of "
        + "--initial-cluster. That directory keeps any writes that it took alone. If it is meant to be a new cluster, "
        + $"stop the other members{(options.IsEmbedded ? "" : ", or add --ignore-running-cluster")}.")
    {
        Nodes = [metadata.Name],
    };

    /// <summary>
    /// Builds the finding for a restored node that waits for the other restored members while the old cluster is still
    /// running (<see cref="IdentityVerdict.WaitForMembers"/>).
    /// </summary>
    public Finding RestoreWaits(Respondent running) => new(
        Severity.Weak, "restore-waits",
        $"{metadata.Name} was restored and waits for the other members of its restore, while cluster "
        + $"{running.Cluster:x16} still has a leader and a member at its address.",
        $"Restore the same backup on the other members. To rejoin the running cluster instead, stop {metadata.Name}, "
        + "move its data directory away, and start it with --join URL in place of --initial-cluster.")
    {
        Nodes = [metadata.Name],
    };

    public Finding ForeignCaller(ulong cluster) => new(
        Severity.Weak, "foreign-peer",
        $"A node of another cluster, {cluster:x16}, keeps calling {metadata.Name} as one of its members.",
        "The log names its address. If both clusters have taken writes, first save a backup of each. Decide which "
        + "one you keep. Then move the data directories of the other's nodes away, and start them with the "
        + "--initial-cluster of the one that you keep and --initial-cluster-state existing.")
    {
        Nodes = [metadata.Name],
    };

    /// <summary>
    /// Creates the finding for a peer that has the expected ids, but whose data directory belongs to a different
    /// cluster that was created with the same settings.
    /// </summary>
    /// <param name="hasLeader">
    /// Whether this node has a leader. If so, the advice is to replace the peer's directory.
    /// </param>
    public Finding ForeignDirectory(string peer, bool hasLeader) => new(
        Severity.Weak, Finding.ForeignDirectory,
        $"{metadata.Name} and {peer} refuse each other: their data directories belong to different clusters that were "
        + "created with the same settings.",
        (hasLeader ? $"Stop {peer}" : "Stop the one that does not belong to the working majority")
        + ", move its data directory away, and start it with --join URL in place of --initial-cluster.")
    {
        Nodes = [hasLeader ? peer : metadata.Name],
    };
}
