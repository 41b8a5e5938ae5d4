using Kvorum.Raft;

namespace Kvorum.Simulator;

/// <summary>
/// R9: no committed entry is replaced, a snapshot covers only committed entries, log and snapshot meet without a gap,
/// and installing a snapshot does not discard a log that agrees with it (paper §7, Fig. 13).
/// </summary>
internal static class LogKeepsCommitted
{
    public static string? CheckAppend(int node, LogImage log, LogIndex commit, EntryId first)
    {
        if (first.Index <= commit)
        {
            return $"Node {node} replaces its log from index {first.Index} on, at or below its commit index {commit}.";
        }

        return log.Reaches(first.Index)
            ? null
            : $"Node {node} appends index {first.Index} to a log that ends at {log.Last}.";
    }

    public static string? CheckReset(int node, LogImage log, LogIndex commit, EntryId start)
    {
        if (start.Index < commit)
        {
            return $"Node {node} resets its log to start after {start}, below its commit index {commit}.";
        }

        return log.Contains(start) && log.Last.Index > start.Index
            ? $"Node {node} drops the log after {start}, up to {log.Last}, although it agrees with the snapshot."
            : null;
    }

    public static string? CheckSnapshot(int node, LogImage log, LogIndex commit, EntryId last)
    {
        if (last.Index > commit)
        {
            return $"Node {node} has a snapshot up to {last}, above its commit index {commit}.";
        }

        return last.Index < log.Start.Index || log.Contains(last)
            ? null
            : $"Node {node} has a snapshot up to {last}, and a log with another entry there: it ends at {log.Last}.";
    }

    /// <summary>
    /// Checks both ends of a replica's log against the log writes that the replica has issued. The last entry that the
    /// replica reports must be the last entry written. The entry just before the log's first entry (<c>LogStart</c>)
    /// must be committed and must agree with the written log.
    /// </summary>
    public static string? CheckEnds(int node, LogImage log, in ReplicaView view)
    {
        if (view.Last != log.Last)
        {
            return $"Node {node} reports that its log ends at {view.Last}, but its writes end at {log.Last}.";
        }

        var isKnown = view.LogStart.Index < log.Start.Index || log.Contains(view.LogStart);
        return view.LogStart.Index > view.Commit || !isKnown
            ? $"Node {node} starts its log after {view.LogStart}, which it has not committed."
            : null;
    }
}
