namespace Kvorum.Kv;

/// <summary>
/// Cluster versions. The replicated version decides which commands, messages and file formats are in use; it rises only
/// after every member supports the new one, and never falls.
/// </summary>
internal static class ClusterVersion
{
    /// <summary>
    /// The cluster version of the first release, whose nodes do not announce a version to their peers.
    /// </summary>
    public const int Initial = 1;

    /// <summary>From this version on, an append stores only the new item instead of the whole list.</summary>
    public const int IncrementalAppend = 2;

    /// <summary>
    /// The cluster version that adds users, roles and tokens, and commands that carry the identity of their sender.
    /// </summary>
    public const int Authentication = 3;

    /// <summary>
    /// The cluster version that adds data migration from another store, and allows commands larger than
    /// <see cref="CommandLimits.Default"/>.
    /// </summary>
    public const int Migration = 4;

    /// <summary>
    /// The cluster version that adds puts with a TTL, and automatic compaction of the oldest history when the cluster
    /// runs out of space and no history retention is configured.
    /// </summary>
    public const int Unattended = 5;

    /// <summary>
    /// The cluster version that adds quotas, records which user owns each lease and session, and limits the work of a
    /// user's transaction (roughly, the keys and KiB that it examines).
    /// </summary>
    public const int Quotas = 6;

    /// <summary>
    /// The first cluster version in which only the keys that a transaction actually examines count towards its work
    /// limit. The default limit is also higher from this version on.
    /// </summary>
    public const int ActualWork = 7;

    /// <summary>
    /// The first cluster version in which a transaction's single-key comparison is evaluated correctly when it uses up
    /// exactly the rest of the user's work quota (<c>UserQuota.WorkMax</c>).
    /// </summary>
    public const int ExactWorkQuota = 8;

    /// <summary>The highest version that this build supports.</summary>
    public static int Latest => ExactWorkQuota;
}
