namespace Kvorum.Node;

/// <summary>How far a node has started. The default value trusts nothing.</summary>
/// <param name="IsAuthKnown">
/// Whether the applied users and roles are recent enough for access checks. It is false while the log holds unapplied
/// entries from before the start that restrict access, and while a new or lagging node catches up with its first
/// leader. So it can turn false once, when that leader calls. Read it before reading the users and roles.
/// </param>
internal readonly record struct StartState(StartPhase Phase, LocalData Data, bool IsAuthKnown)
{
    /// <summary>Whether the node may serve its own data without asking a leader.</summary>
    public bool ServesLocalReads => Data is LocalData.Current && IsAuthKnown;
}

/// <summary>
/// A node's part in its cluster since it started. The node itself goes through the first four phases, in their order.
/// Its server reports the others in their place, because only the server knows of them.
/// </summary>
internal enum StartPhase : byte
{
    /// <summary>The node has not known a leader yet.</summary>
    Starting,

    /// <summary>A leader has sent only heartbeats, which do not show how far the node lags.</summary>
    HeardLeader,

    /// <summary>A leader has sent entries, a snapshot or a read index.</summary>
    CatchingUp,

    /// <summary>The node has led, or has applied a leader's read index. It stays warm if it loses its leader.</summary>
    Warm,

    /// <summary><see cref="Starting"/> after several election timeouts. The node may be the only survivor.</summary>
    NoLeader,

    /// <summary><see cref="HeardLeader"/> after several election timeouts.</summary>
    OnlyHeartbeats,

    /// <summary><see cref="CatchingUp"/> after several election timeouts.</summary>
    StillCatchingUp,

    /// <summary><see cref="Starting"/>, while another cluster has a leader in the place of the node's own.</summary>
    BesideRival,

    /// <summary>The node serves nothing, because its data may not be its cluster's.</summary>
    Paused,

    /// <summary>The node takes part in Raft, but serves no data, because it has lost or corrupted it.</summary>
    Withdrawn,
}

/// <summary>What a node's applied state is worth after its start.</summary>
internal enum LocalData : byte
{
    /// <summary>
    /// The state may be older than one that the node served before its restart, so local reads and backups wait. The
    /// node can catch up without a leader if it was shut down cleanly or had lost its quorum. Views, hashes and
    /// watchers do not wait, so perform a read before using them.
    /// </summary>
    Outdated,

    /// <summary>The log is empty and no leader has called. The cluster is new, or the node has lost its data.</summary>
    Blank,

    /// <summary>The state is at least as recent as any that the node has served.</summary>
    Current,
}

internal static class StartPhases
{
    extension(StartPhase phase)
    {
        /// <summary>
        /// Whether the node takes no part in its cluster, so that clients should use another member. A node that has
        /// lost its leader is not detached, because it cannot tell whether the others have one. Nor is a node that is
        /// catching up, which is impaired if that takes long.
        /// </summary>
        public bool IsDetached => phase is StartPhase.NoLeader or StartPhase.OnlyHeartbeats or StartPhase.BesideRival
            or StartPhase.Paused or StartPhase.Withdrawn;

        /// <summary>Whether the node refuses every request for data, from any caller.</summary>
        public bool ServesNoData => phase is StartPhase.Paused or StartPhase.Withdrawn;
    }
}
