namespace Kvorum.Simulator;

/// <summary>
/// A kill just before a sync, which leaves names or bytes visible but not durable, and a power loss during the next
/// recovery. Syncs are counted from the next sync of <paramref name="directory"/>, where names change.
/// </summary>
internal sealed class PlannedKill(string directory, int syncsBefore, int recoveryOperations)
{
    private int _syncs;

    /// <summary>The power fails at this disk operation of the next process.</summary>
    public int RecoveryOperations => recoveryOperations;

    public bool HasTriggered => _syncs > syncsBefore;

    /// <summary>Counts a sync that is about to begin. Returns true if the process must be killed instead.</summary>
    public bool StrikesAtSync(string path)
    {
        _syncs += Path.GetFileName(path) == directory || _syncs > 0 ? 1 : 0;
        return HasTriggered;
    }
}
