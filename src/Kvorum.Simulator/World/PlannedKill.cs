namespace Kvorum.Simulator;

/// <summary>
/// A planned fault in two steps. First the process is killed just before a sync, which leaves file names or bytes
/// visible but not durable. Then the power fails while the next process recovers. Syncs are counted from the next sync
/// of <paramref name="directory"/>, which follows a change of the file names in it.
/// </summary>
internal sealed class PlannedKill(string directory, int syncsBefore, int recoveryOperations)
{
    private int _syncs;

    /// <summary>The number of the restarted process's disk operation at which the power fails.</summary>
    public int RecoveryOperations => recoveryOperations;

    public bool HasTriggered => _syncs > syncsBefore;

    /// <summary>Counts a sync that is about to begin. Returns true if the process must be killed instead.</summary>
    public bool StrikesAtSync(string path)
    {
        _syncs += Path.GetFileName(path) == directory || _syncs > 0 ? 1 : 0;
        return HasTriggered;
    }
}
