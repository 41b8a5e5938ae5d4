using Microsoft.Extensions.Logging;

namespace Kvorum.Server.Hosting.Startup;

internal static partial class StartupLog
{
    [LoggerMessage(2159, LogLevel.Warning,
        "Using --max-request-bytes {Bytes} and --max-txn-ops {Operations}. A request is limited to 32 MiB, 1/24 of "
        + "the memory limit and 65,535 operations.")]
    public static partial void RequestLimitsReduced(this ILogger logger, int bytes, int operations);

    [LoggerMessage(2800, LogLevel.Warning,
        "Using --quota-backend-bytes {Bytes} from cluster version 5 on: the memory engine can hold at most 5/8 of the "
        + "memory limit. For more, raise that limit or use --engine rocksdb.")]
    public static partial void QuotaReduced(this ILogger logger, long bytes);

    [LoggerMessage(2153, LogLevel.Warning,
        "Forced new cluster {ClusterId} with this node's data. Members of cluster {FormerClusterId} stop when they "
        + "return; add them again with empty data directories. Remove --force-new-cluster.")]
    public static partial void NewClusterForced(this ILogger logger, string clusterId, string formerClusterId);

    [LoggerMessage(2154, LogLevel.Warning,
        "--force-new-cluster was applied at an earlier start and is not repeated. To force another cluster, first "
        + "start once without it.")]
    public static partial void NewClusterNotForcedAgain(this ILogger logger);

    [LoggerMessage(2180, LogLevel.Warning,
        "Cluster {ClusterId} had a leader when this node was to take a member's place, so its members do not stop when "
        + "they reach this node. If that cluster is given up, delete {File} in the data directory.")]
    public static partial void ClusterNotReplaced(this ILogger logger, string clusterId, string file);

    [LoggerMessage(2189, LogLevel.Warning,
        "This node was restored as a cluster of one, but --initial-cluster lists other members. If they return, they "
        + "run as a separate cluster. To rejoin them, move the data directory away and use "
        + "--join URL in place of --initial-cluster. To make them stop "
        + "when they return, {Step}.")]
    public static partial void RestoredAlone(this ILogger logger, string step);

    [LoggerMessage(2155, LogLevel.Information, "--{Option}: serving {Urls}.")]
    public static partial void ServingAlso(this ILogger logger, string option, string urls);

    [LoggerMessage(2170, LogLevel.Information,
        "Converted etcd's restore: revision {Revision}, {Keys} keys, {Members} members, authentication "
        + "{Authentication}. Its files in member/ are unchanged.")]
    public static partial void RestoreConverted(
        this ILogger logger, long revision, long keys, int members, string authentication);

    [LoggerMessage(2171, LogLevel.Warning,
        "Found a new restore of etcd in member/. This node's former data is now in {Path}; delete it when done.")]
    public static partial void DataReplacedByRestore(this ILogger logger, string path);

    [LoggerMessage(2172, LogLevel.Warning,
        "{Path} holds only the restore that this node began with, so a copy of it or of its snap/db is no backup. "
        + "Delete snap/db, unless a start script tests for that file, and back up with 'kvorum snapshot save'.")]
    public static partial void EtcdDatabaseIsOutdated(this ILogger logger, string path);

    [LoggerMessage(2173, LogLevel.Warning,
        "Cannot create member/wal in the data directory: {Problem} A start script that tests for it takes this node "
        + "for empty.")]
    public static partial void MemberFolderNotCreated(this ILogger logger, string problem);

    [LoggerMessage(2014, LogLevel.Warning,
        "Ignoring the changed initial cluster setting: the data directory of node {Name} already belongs to cluster "
        + "{Cluster}.")]
    public static partial void InitialClusterIgnored(this ILogger logger, string name, string cluster);

    [LoggerMessage(2131, LogLevel.Information, "Node {OldName} is now named {Name}.")]
    public static partial void Renamed(this ILogger logger, string oldName, string name);
}
