namespace Kvorum.Node;

/// <summary>
/// A sample that maps the log to wall-clock time. It holds a node's state after one log entry, and the period in which
/// the node applied the entries since the previous sample.
/// </summary>
/// <param name="FromMilliseconds">
/// The Unix time at which the first of those entries was applied; 0 if they were applied long after their commit.
/// </param>
/// <param name="UntilMilliseconds">Unix time by which all of them were applied.</param>
/// <param name="Bytes">The approximate size of those entries.</param>
public readonly record struct LogMark(
    ulong Index, ulong Term, long Revision, ulong StateHash, long FromMilliseconds, long UntilMilliseconds, long Bytes)
{
    /// <summary>Whether the time of each entry is known to within a second.</summary>
    public bool IsPrecise => UntilMilliseconds - FromMilliseconds <= 1_000;
}
