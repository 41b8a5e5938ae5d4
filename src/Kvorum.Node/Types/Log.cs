using Kvorum.Raft;
using Microsoft.Extensions.Logging;

namespace Kvorum.Node;

/// <summary>The log messages of this project. Their event ids range from 1000 to 1999 and are never reused.</summary>
internal static partial class Log
{
    [LoggerMessage(1000, LogLevel.Information,
        "Starting {Name} ({Node}) of cluster {Cluster}: term {Term}, log {LogStart} to {LastEntry}, applied "
        + "{Applied}.")]
    public static partial void Starts(
        ILogger logger, string name, string node, string cluster, ulong term, string logStart, string lastEntry, ulong applied);

    [LoggerMessage(1001, LogLevel.Information, "Leader is {Leader} in term {Term}.")]
    public static partial void LeaderChanged(ILogger logger, string leader, ulong term);

    [LoggerMessage(1002, LogLevel.Information, "Role is {Role} in term {Term}.")]
    public static partial void RoleChanged(ILogger logger, Role role, ulong term);

    [LoggerMessage(1003, LogLevel.Information, "Starting a {Kind} for term {Term}: {Reason}.")]
    public static partial void CampaignStarted(ILogger logger, string kind, ulong term, string reason);

    [LoggerMessage(1004, LogLevel.Warning,
        "No contact with a majority for an election timeout; stepping down as leader of term {Term}.")]
    public static partial void QuorumLost(ILogger logger, ulong term);

    [LoggerMessage(1005, LogLevel.Warning,
        "Replacing uncommitted entries {From} to {OldLast} with the leader's.")]
    public static partial void TailReplaced(ILogger logger, ulong from, ulong oldLast);

    [LoggerMessage(1006, LogLevel.Information, "Snapshot transfer {Direction} {Peer} at {LastIncluded}: {State}.")]
    public static partial void SnapshotTransfer(ILogger logger, string direction, string peer, string lastIncluded, string state);

    [LoggerMessage(1007, LogLevel.Warning, "Refused node {Peer}: {Reason}")]
    public static partial void PeerRefused(ILogger logger, string peer, string reason);

    [LoggerMessage(1033, LogLevel.Warning, "Refused node {Peer} {Count} more times: {Reason}")]
    public static partial void PeerRefusedAgain(ILogger logger, string peer, long count, string reason);

    [LoggerMessage(1008, LogLevel.Error,
        "Node {Peer} has a different data directory (incarnation {Found}, expected {Known}) and may have lost its vote "
        + "record. It still receives the log but does not count as a voter.")]
    public static partial void PeerReplaced(ILogger logger, string peer, string found, string known);

    [LoggerMessage(1009, LogLevel.Error,
        "This data directory (incarnation {Mine}) replaced an older one (incarnation {Known}, reported by {Peer}). The "
        + "node replicates the log but does not count as a voter until the leader demotes it to learner and promotes "
        + "it again.")]
    public static partial void SelfReplaced(ILogger logger, string mine, string known, string peer);

    [LoggerMessage(1010, LogLevel.Critical, "Stopping the replica: {Reason} The last inputs are in {File}.")]
    public static partial void Stops(ILogger logger, Exception error, string reason, string file);

    [LoggerMessage(1011, LogLevel.Information, "Stopping the node on request.")]
    public static partial void StopsAsAsked(ILogger logger);

    [LoggerMessage(1012, LogLevel.Information, "Saved snapshot at {LastIncluded}: {Bytes} bytes.")]
    public static partial void SnapshotTaken(ILogger logger, string lastIncluded, ulong bytes);

    [LoggerMessage(1013, LogLevel.Warning,
        "Cannot write a snapshot; keeping the log, will retry. {Reason}")]
    public static partial void SnapshotFailed(ILogger logger, string reason);

    [LoggerMessage(1360, LogLevel.Information,
        "Replaced the engine's files with the leader's at {LastIncluded}: {Bytes} bytes.")]
    public static partial void FilesInstalled(ILogger logger, string lastIncluded, ulong bytes);

    [LoggerMessage(1361, LogLevel.Warning,
        "Cannot take the leader's files at {LastIncluded}; no data is lost, asking for rows instead. {Reason}")]
    public static partial void FilesRefused(ILogger logger, string lastIncluded, string reason);

    [LoggerMessage(1362, LogLevel.Warning, "Cannot send the engine's files; sending rows instead. {Reason}")]
    public static partial void FilesNotSent(ILogger logger, string reason);

    [LoggerMessage(1014, LogLevel.Error, "Moved a damaged snapshot file aside: {File}")]
    public static partial void SnapshotDamaged(ILogger logger, string file);

    [LoggerMessage(1037, LogLevel.Error, "Could not read a snapshot file; taking a new snapshot. {Reason}")]
    public static partial void SnapshotUnreadable(ILogger logger, string reason);

    [LoggerMessage(1015, LogLevel.Error,
        "The disk is full: cannot allocate the next log segment. Writes will be refused once the current segment "
        + "fills; free some space. {Reason}")]
    public static partial void NoSegment(ILogger logger, string reason);

    [LoggerMessage(1020, LogLevel.Error,
        "The log ends at {Last}, but this node had acknowledged entries up to {Acknowledged}: the disk lost entries, "
        + "or an older copy of the directory was restored. The node replicates the log but does not count as a voter "
        + "until the leader demotes it to learner and promotes it again.")]
    public static partial void TailLost(ILogger logger, ulong acknowledged, string last);

    [LoggerMessage(1021, LogLevel.Error,
        "Node {Peer} lost entries it had acknowledged. It still receives the log but does not count as a voter.")]
    public static partial void PeerTailLost(ILogger logger, string peer);

    [LoggerMessage(1024, LogLevel.Error,
        "This data directory is out of date: {Reason} The node replicates the log but does not count as a voter until "
        + "the leader demotes it to learner and promotes it again.")]
    public static partial void PromiseLost(ILogger logger, string reason);

    [LoggerMessage(1023, LogLevel.Information, "This node cannot vote yet: {Reason}")]
    public static partial void WaitsForVoters(ILogger logger, string reason);

    [LoggerMessage(1030, LogLevel.Error,
        "The log is damaged: {Problem} Lost: {Lost}. The node continues as incarnation {Incarnation} and recovers the "
        + "lost entries, but does not count as a voter until the leader promotes it again. The damaged files are in "
        + "{Aside}.")]
    public static partial void LogDamaged(
        ILogger logger, string problem, string lost, string aside, string incarnation);

    [LoggerMessage(1040, LogLevel.Information, "Membership as of entry {Index}: voters {Members}.")]
    public static partial void MembershipInForce(ILogger logger, ulong index, string members);

    [LoggerMessage(1041, LogLevel.Information, "Committed the membership at entry {Index}: voters {Members}.")]
    public static partial void MembershipCommitted(ILogger logger, ulong index, string members);

    [LoggerMessage(1042, LogLevel.Warning,
        "This node was removed from the cluster; stop it. It can rejoin as a new member with an empty data directory.")]
    public static partial void Removed(ILogger logger);

    [LoggerMessage(1031, LogLevel.Warning,
        "Cannot receive the snapshot at {LastIncluded}; no data is lost, will retry. {Reason}")]
    public static partial void SnapshotNotReceived(ILogger logger, string lastIncluded, string reason);

    [LoggerMessage(1032, LogLevel.Warning, "Transferring leadership to an up-to-date voter: {Reason}.")]
    public static partial void HandsOverForItsDisk(ILogger logger, string reason);

    [LoggerMessage(1340, LogLevel.Information,
        "Transferring leadership to {Successor}: its leader priority is {Priority}, and this node's is {OwnPriority}.")]
    public static partial void HandsOverForPriority(ILogger logger, string successor, long priority, long ownPriority);

    [LoggerMessage(1341, LogLevel.Warning,
        "Transferring leadership to {Successor}: it would commit in {Latency} ms, and this node needs {OwnLatency} ms. "
        + "Check this node's network and CPU limit.")]
    public static partial void HandsOverForLatency(ILogger logger, string successor, long latency, long ownLatency);

    [LoggerMessage(1050, LogLevel.Information, "Compacting history up to revision {Revision}.")]
    public static partial void CompactsHistory(ILogger logger, long revision);

    [LoggerMessage(1051, LogLevel.Warning,
        "Raising alarm NOSPACE: the store uses {Bytes} bytes on this node, and the quota is {BytesMax}. All nodes "
        + "refuse puts. Delete keys or raise --quota-backend-bytes; 'kvorum doctor' tells what else is needed.")]
    public static partial void SpaceExceeded(ILogger logger, long bytes, long bytesMax);

    [LoggerMessage(1052, LogLevel.Warning,
        "The node has stopped, but a read still uses the engine's files. They stay locked until that read ends.")]
    public static partial void EngineStaysOpen(ILogger logger);

    [LoggerMessage(1300, LogLevel.Information,
        "Dropping history before revision {Revision}: this node's {Resource} has room for {BytesMax} bytes of data. "
        + "This repeats as needed and is logged at most every 10 minutes.")]
    public static partial void TrimsHistory(ILogger logger, long revision, string resource, long bytesMax);

    [LoggerMessage(1302, LogLevel.Information,
        "Dropping history before revision {Revision}: this node's {Cause} allows {BytesMax} bytes of it. This repeats "
        + "as needed and is logged at most every 10 minutes.")]
    public static partial void LimitsHistory(ILogger logger, long revision, string cause, long bytesMax);

    [LoggerMessage(1301, LogLevel.Information, "Clearing alarm NOSPACE: {Reason}.")]
    public static partial void LiftsSpaceAlarm(ILogger logger, string reason);

    [LoggerMessage(1034, LogLevel.Warning,
        "The log is damaged: {Problem} Its end is intact; fetching the missing entries from peers. Until then, this "
        + "node does not vote, acknowledge entries or serve requests.")]
    public static partial void LogIsMended(ILogger logger, string problem);

    [LoggerMessage(1035, LogLevel.Information,
        "Repaired the log up to entry {Last}, term {Term}. No data was lost. The damaged files are in {Aside}.")]
    public static partial void LogMended(ILogger logger, ulong last, ulong term, string aside);

    [LoggerMessage(1320, LogLevel.Warning, "This node is impaired: {Cause}. {Advice}")]
    public static partial void Impaired(ILogger logger, string cause, string advice);

    [LoggerMessage(1321, LogLevel.Information, "This node has recovered; it was impaired for {Seconds} s.")]
    public static partial void ImpairmentEnded(ILogger logger, long seconds);

    [LoggerMessage(1100, LogLevel.Error,
        "The disk is full: the log cannot be written. The node is not ready until space is freed. {Reason}")]
    public static partial void LogWriteBlocked(ILogger logger, string reason);

    [LoggerMessage(1200, LogLevel.Information,
        "The data directory requires cluster version {Version}; older builds cannot open it.")]
    public static partial void DirectoryFenced(ILogger logger, int version);

    [LoggerMessage(1101, LogLevel.Information, "The disk has space again: log writes resume.")]
    public static partial void LogWriteResumed(ILogger logger);

    [LoggerMessage(1036, LogLevel.Warning, "No disk space for the repaired log; will retry. {Reason}")]
    public static partial void MendedLogNotWritten(ILogger logger, string reason);
}
