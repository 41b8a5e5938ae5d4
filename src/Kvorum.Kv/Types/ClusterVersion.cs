namespace Kvorum.Kv;

/// <summary>
/// Cluster versions. The replicated version decides which commands, messages and file formats are in use; it rises only
/// after every member supports the new one, and never falls.
/// </summary>
public static class ClusterVersion
{
    /// <summary>The first release, whose nodes announce no version.</summary>
    public const int Initial = 1;

    /// <summary>From this version on, an append stores only the new item instead of the whole list.</summary>
    public const int IncrementalAppend = 2;

    /// <summary>Adds users, roles and tokens, and commands that name their sender.</summary>
    public const int Authentication = 3;

    /// <summary>
    /// Adds migration from another store, and commands larger than <see cref="CommandLimits.Default"/>.
    /// </summary>
    public const int Migration = 4;

    /// <summary>
    /// From this version on, the cluster drops its oldest history when it runs out of space and no retention is set. It
    /// also adds puts with a TTL.
    /// </summary>
    public const int Unattended = 5;

    /// <summary>Adds quotas, owners of leases and sessions, and a limit on the work of a user's transaction.</summary>
    public const int Quotas = 6;

    /// <summary>
    /// From this version on, a transaction's work limit counts only the keys that it actually examines, and has a
    /// higher default.
    /// </summary>
    public const int ActualWork = 7;

    /// <summary>
    /// From this version on, a single-key comparison is evaluated correctly even if it exactly uses up the user's work
    /// quota.
    /// </summary>
    public const int ExactWorkQuota = 8;

    /// <summary>The highest version that this build supports.</summary>
    public static int Latest => ExactWorkQuota;
}
