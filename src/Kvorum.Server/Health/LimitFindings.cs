using Kvorum.Server.Documents;

namespace Kvorum.Server.Health;

/// <summary>
/// Diagnoses operating system limits that a node is about to reach, and the loss of its directory. Only the node itself
/// can see them.
/// </summary>
internal static class LimitFindings
{
    private const int ConnectionsPercentMax = 90;

    /// <summary>
    /// A finding is reported if fewer inodes than this are free. This many are enough for the files of a snapshot, some
    /// log segments and a compaction in the storage engine.
    /// </summary>
    private const ulong FreeInodesMin = 100;

    /// <param name="openFilesMax">The limit of open files, if that is what limits the connections.</param>
    public static Finding? OfConnections(string node, int count, int countMax, int? openFilesMax) =>
        100L * count < (long)ConnectionsPercentMax * countMax ? null : new Finding(
            Severity.Weak, "connection-limit",
            $"{node} has {count:N0} of the {countMax:N0} client connections that "
                + (openFilesMax is { } files ? $"its limit of {files:N0} open files allows" : "a node allows")
                + "; any beyond that are closed.",
            openFilesMax is null
                ? "Spread the clients over all nodes, or let them share connections."
                : "Raise the hard limit to 65536 (LimitNOFILE in systemd, --ulimit nofile in Docker, 'ulimit -n' in a "
                    + "shell) and restart the node, or spread the clients over all nodes.")
        {
            Nodes = [node],
        };

    public static Finding OfMissingData(string node) => new(
        Severity.Weak, "data-directory-missing",
        $"The data directory of {node} was deleted, moved or made unreadable. A restart may lose the node's data.",
        "Put it back if you can. Otherwise restart the node with --join. If no other member has the data, first "
            + "export the keys for 'kvorum load': etcdctl get '' --prefix -w json.")
    {
        Nodes = [node],
    };

    public static Finding? OfInodes(string node, ulong? free) => free is not < FreeInodesMin ? null : new Finding(
        Severity.Weak, "few-inodes",
        $"The file system of {node} has {free} inodes left. Without any, its disk is full whatever space is free.",
        "Delete other programs' files on that file system; 'df -i' shows the inodes.")
    {
        Nodes = [node],
    };
}
