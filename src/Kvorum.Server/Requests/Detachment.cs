namespace Kvorum.Server;

/// <summary>Why a running node takes no part in its cluster, so that its clients should use another member.</summary>
internal enum Detachment
{
    None,

    /// <summary>
    /// The node has had no leader, or only its heartbeats, since it started several election timeouts ago. It may be
    /// the cluster's only survivor, so it still serves what needs no leader.
    /// </summary>
    NoLeaderSinceStart,

    /// <summary>The node has had no leader since it started, and another cluster has one in its place.</summary>
    BesideRival,

    /// <summary>The node serves nothing, because its data may not be its cluster's.</summary>
    Paused,

    /// <summary>The node serves no data, for a <see cref="Withdrawal"/>.</summary>
    Withdrawn,
}
