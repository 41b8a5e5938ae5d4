namespace Kvorum.SystemTests.Procedures;

/// <param name="Run">Starts a cluster, follows the manual, and leaves running exactly the intended members.</param>
/// <param name="Needs">The setups in which the procedure exists; null for all.</param>
/// <param name="Prefers">The setups that a sample chooses from, because only they can fail one of its checks.</param>
internal sealed record Procedure(
    string Name, Func<Deployment, Task> Run, Func<Setup, bool>? Needs = null, Func<Setup, bool>? Prefers = null)
{
    public bool AppliesTo(Setup setup) => Needs?.Invoke(setup) ?? true;
}

/// <summary>Every procedure of the manual. A new one is a row here.</summary>
internal static class ProcedureTable
{
    public static Procedure[] Rows { get; } =
    [
        new("bootstrap and restart", Maintenance.RestartAllAsync),
        new("join", Membership.JoinAsync, Prefers: setup => setup.Engine == "rocksdb"),
        new("member add", Membership.AddAsync),
        new("member add as a learner, move and promote", Membership.MoveLearnerAsync),
        new("etcdctl member remove and add", Membership.ReplaceWithEtcdctlAsync),
        new("member replace of a dead node", Membership.ReplaceDeadAsync),
        new("member replace by a learner", Membership.ReplaceByLearnerAsync),
        new("member remove of the leader", Membership.RemoveLeaderAsync),
        new("move a member", Membership.MoveAsync),
        new("move a member with member update", Membership.MoveWithUpdateAsync),
        new("move a member with etcdctl", Membership.MoveWithEtcdctlAsync),
        new("move all members", Membership.MoveAllAsync),
        new("rename a member", Membership.RenameAsync),
        new("wiped disk", Recovery.WipeAsync),
        new("damaged log", Recovery.RepairLogAsync),
        new("salvage of a damaged directory", Recovery.SalvageAsync),
        new("full disk on a follower", Recovery.FillFollowerAsync),
        new("backup and restore", Recovery.RestoreAsync),
        new("scheduled backup and restore", Recovery.RestoreScheduledAsync),
        new("restore from the archive", Recovery.RestoreArchivedAsync, setup => setup.HasArchive),
        new("loss of quorum", Recovery.RestoreFromSurvivorAsync, Prefers: setup => setup.HasPasswords),
        new("forced new cluster", Recovery.ForceAsync),
        new("undo", Undoing.RunAsync),
        new("lost root password", Recovery.ResetRootAsync, setup => setup.HasPasswords),
        new("quota exceeded", Recovery.FreeSpaceAsync, setup => setup.ValueBytesMax < 1024),
        new("quota exceeded with a retention", Recovery.CompactAndDisarmAsync, KeepsAllHistory),
        new("history fills the quota", Recovery.OutgrowHistoryAsync, setup => setup.ValueBytesMax < 1024),
        new($"upgrade from {ReleasedBuild.Last}", Maintenance.UpgradeAsync),
        new($"rollback to {ReleasedBuild.Last}", Maintenance.RollBackAsync),
        new("leader priorities with a tie-breaker", Maintenance.PlaceLeaderAsync),
        new("engine conversion", Maintenance.ConvertAsync),
        new("certificate rotation", Maintenance.RotateAsync, setup => setup.Tls != TlsKind.None),
        new("certificate revocation", Maintenance.RevokeAsync, setup => setup.Tls == TlsKind.Mutual),
        new("JWT key change", Maintenance.ChangeJwtKeyAsync, setup => setup.Auth == AuthKind.Jwt),
        new("enable authentication", Maintenance.EnableAuthAsync, setup => setup.HasUsers),
        new("peers to TLS", Maintenance.SecurePeersAsync, setup => setup.Tls != TlsKind.None),
        new("import from etcd", FromEtcd.ImportAsync),
        new("etcdutl snapshot restore", FromEtcd.RestoreWithEtcdutlAsync),
        new("migrate from etcd", FromEtcd.MigrateAsync),
        new("back to etcd", FromEtcd.GoBackAsync),
        new("replace a node, then restore", InARow(Membership.ReplaceDeadAsync, Recovery.RestoreAsync)),
        new("restore, then force a new cluster", InARow(Recovery.RestoreAsync, Recovery.ForceAsync)),
        new("restore, then wiped disk", InARow(Recovery.RestoreAsync, Recovery.WipeRestoredAsync)),
    ];

    private static Func<Deployment, Task> InARow(Func<Deployment, Task> first, Func<Deployment, Task> second) =>
        async deployment =>
        {
            await first(deployment);
            await second(deployment);
        };

    /// <summary>A prefix's quota on bytes overrides the retention, and the alarm then ends by itself.</summary>
    private static bool KeepsAllHistory(Setup setup) => setup.ValueBytesMax < 1024 && !setup.HasQuotas;
}
