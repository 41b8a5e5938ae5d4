namespace Kvorum.Simulator;

/// <summary>
/// A planned fault in two steps. First, the process is killed just before a sync, which leaves directory entries or
/// file contents visible but not durable. Then the power fails while the restarted process recovers. To time the kill,
/// syncs are counted starting at the next sync of <paramref name="directory"/>, which happens after a file in it is
/// created, renamed or deleted.
/// </summary>
internal sealed class PlannedKill(string directory, int syncsBefore, int recoveryOperations)
{
    private int _syncs;

    /// <summary>When the power fails, expressed as a count of the restarted process's disk operations.</summary>
    public int RecoveryOperations => recoveryOperations;

    public bool HasTriggered => _syncs > syncsBefore;

    /// <summary>Counts a sync that is about to begin. Returns true if the process must be killed instead.</summary>
    public bool StrikesAtSync(string path)
    {
        _syncs += Path.GetFileName(path) == directory || _syncs > 0 ? 1 : 0;
        return HasTriggered;
    }
}
