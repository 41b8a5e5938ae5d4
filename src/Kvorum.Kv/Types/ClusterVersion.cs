namespace Kvorum.Kv;

/// <summary>
/// Cluster versions. The replicated version decides which commands, messages and file formats are in use; it rises only
/// after every member supports the new one, and never falls.
/// </summary>
public static class ClusterVersion
{
    /// <summary>The first release, whose nodes announce no version.</summary>
    public const int Initial = 1;

    /// <summary>An append stores the item instead of the whole list.</summary>
    public const int IncrementalAppend = 2;

    /// <summary>Users, roles and tokens, and commands that name their sender.</summary>
    public const int Authentication = 3;

    /// <summary>Migrations, and commands above <see cref="CommandLimits.Default"/>.</summary>
    public const int Migration = 4;

    /// <summary>The cluster drops its oldest history when it runs out of space and no retention is set.</summary>
    public const int Unattended = 5;

    /// <summary>Quotas, owners of leases and sessions, and a limit on the work of a user's transaction.</summary>
    public const int Quotas = 6;

    /// <summary>The work limit counts only what a transaction examines, and its default is higher.</summary>
    public const int ActualWork = 7;

    /// <summary>A comparison of one key is evaluated even if it exactly uses up the user's work quota.</summary>
    public const int ExactWorkQuota = 8;

    /// <summary>The highest version that this build supports.</summary>
    public static int Latest => ExactWorkQuota;
}
