namespace Kvorum.Raft;

/// <summary>
/// The timer of a fast election, in which a follower that has lost its connection to the leader campaigns without
/// waiting for the election timeout.
/// </summary>
/// <param name="jitterTicksMax">Each wait is extended by a random number of ticks, from 1 up to this.</param>
internal sealed class FastElection(int jitterTicksMax)
{
    /// <summary>The maximum number of attempts. After them, the election timeout applies.</summary>
    public const int AttemptsMax = 10;

    /// <summary>The number of ticks until the next attempt; 0 if none is scheduled.</summary>
    private int _ticks;
    private int _attempts;

    /// <summary>The leader whose connection was lost; null if there is no fast election.</summary>
    public NodeId? LostLeader { get; private set; }

    public void Start(NodeId lostLeader, ref SplitMixRandom random)
    {
        LostLeader = lostLeader;
        _attempts = 0;
        _ticks = random.Between(1, jitterTicksMax);
    }

    /// <returns>Whether an attempt is due.</returns>
    public bool Tick()
    {
        var isDue = _ticks == 1;
        _ticks = Math.Max(0, _ticks - 1);
        return isDue;
    }

    /// <summary>Schedules another attempt, unless there is no fast election or its attempts are used up.</summary>
    public void RetryIn(int ticks, ref SplitMixRandom random)
    {
        if (LostLeader is not null)
        {
            _attempts++;
            _ticks = _attempts < AttemptsMax ? ticks + random.Between(1, jitterTicksMax) : 0;
        }
    }

    /// <summary>Replaces the time of the scheduled attempt, if there is one.</summary>
    public void Reschedule(int ticks, ref SplitMixRandom random) =>
        _ticks = _ticks > 0 ? ticks + random.Between(1, jitterTicksMax) : 0;

    /// <summary>Delays the scheduled attempt, if there is one.</summary>
    public void Postpone(int ticks) => _ticks += _ticks > 0 ? ticks : 0;

    /// <summary>Cancels the scheduled attempt. <see cref="RetryIn"/> can schedule another.</summary>
    public void Suspend() => _ticks = 0;

    public void Stop()
    {
        LostLeader = null;
        _ticks = 0;
    }
}
