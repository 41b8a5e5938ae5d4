namespace Kvorum.Simulator;

/// <summary>
/// Checks invariant V2: a healthy majority settles on a leader and then holds no more elections, even if other nodes
/// are faulty.
/// </summary>
internal sealed class StableLeaderInvariant
{
    /// <summary>
    /// The number of elections tolerated after leadership should have become stable. It is not zero, because an
    /// election may already be under way at that time.
    /// </summary>
    private const int ElectionsMax = 2;

    private long _settledAt = long.MaxValue;
    private int _elections;
    private int _priority;

    /// <summary>Restarts the count of elections at the beginning of a phase.</summary>
    /// <param name="settledAt">
    /// The time from which leadership must be stable; <see cref="long.MaxValue"/> disables the check.
    /// </param>
    public void Begin(long settledAt)
    {
        _settledAt = settledAt;
        _elections = 0;
    }

    public string? Elected(int node, ulong term, long now, int priority = 0)
    {
        // Do not count an election won by a member with a higher priority than the previous leader. Such a handover can
        // legitimately happen late, when a member with an unreliable connection finally becomes stable.
        var isStepUp = priority > _priority;
        _priority = priority;
        if (now < _settledAt || isStepUp)
        {
            return null;
        }

        _elections++;
        if (_elections <= ElectionsMax)
        {
            return null;
        }

        return $"Node {node} was elected in term {term}: leader change {_elections} in a healthy majority since "
            + $"{_settledAt} µs.";
    }
}
