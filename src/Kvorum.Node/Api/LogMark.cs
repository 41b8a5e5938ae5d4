namespace Kvorum.Node;

/// <summary>
/// A sample that relates a log position to wall-clock time. It records the node's state after applying the entry at
/// <c>Index</c>, and when the node applied the entries between the previous sample and this one.
/// </summary>
/// <param name="FromMilliseconds">
/// The Unix time at which the first entry after the previous sample was applied; 0 if the entries were applied long
/// after they were committed.
/// </param>
/// <param name="UntilMilliseconds">The Unix time by which all entries up to <c>Index</c> had been applied.</param>
/// <param name="Bytes">The approximate size of the entries since the previous sample.</param>
internal readonly record struct LogMark(
    ulong Index, ulong Term, long Revision, ulong StateHash, long FromMilliseconds, long UntilMilliseconds, long Bytes)
{
    /// <summary>Whether the time of each entry is known to within a second.</summary>
    public bool IsPrecise => UntilMilliseconds - FromMilliseconds <= 1_000;
}
