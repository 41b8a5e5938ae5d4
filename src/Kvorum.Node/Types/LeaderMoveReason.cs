namespace Kvorum.Node;

/// <summary>Why a leader transfers leadership without being asked.</summary>
internal enum LeaderMoveReason
{
    /// <summary>The leader's disk is full.</summary>
    FullDisk = 0,

    /// <summary>
    /// The leader's syncs take longer than <see cref="NodeOptions.SlowSyncMax"/>, and another voter's are much faster.
    /// </summary>
    SlowDisk = 1,

    /// <summary>Another voter has a higher <see cref="NodeOptions.LeaderPriority"/>.</summary>
    Priority = 2,

    /// <summary>Another voter would commit much faster.</summary>
    Latency = 3,
}
