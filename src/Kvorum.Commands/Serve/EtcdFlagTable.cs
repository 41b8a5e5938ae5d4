using static Kvorum.Commands.Serve.Treatment;

namespace Kvorum.Commands.Serve;

/// <summary>
/// How Kvorum treats each flag of etcd 3.4 to 3.7. SettingsPageTests generates docs/etcd-flags.md from this table.
/// </summary>
internal static class EtcdFlagTable
{
    public static EtcdFlagRow Obsolete { get; } = new(
        Refused, "cluster-active-size cluster-remove-delay cluster-sync-interval config force max-result-buffer "
        + "max-retry-attempts peer-heartbeat-interval peer-election-timeout retry-interval snapshot v vv "
        + "test.coverprofile test.outputdir",
        "Obsolete: remove it. A node that is started as etcd only warns.");

    public static IReadOnlyList<EtcdFlagRow> Rows { get; } = [.. HonoredRows(), .. IgnoredRows(), .. RefusedRows()];

    public static IReadOnlyList<EtcdFlag> All { get; } = [.. Rows.SelectMany(row => row.Expand())];

    public static EtcdFlag? Find(string name) => All.FirstOrDefault(flag => flag.Name == name);

    /// <summary>The canonical setting name for a Kvorum or etcd flag; null for an unknown flag.</summary>
    public static string? KeyOf(string name) => ServeSettingsTable.Find(name)?.Name ?? Find(name)?.Key;

    /// <summary>Whether a Kvorum or etcd flag may be given without a value.</summary>
    public static bool IsSwitch(string name) => ServeSettingsTable.Find(KeyOf(name) ?? "")?.IsSwitch
        ?? Find(name) is { HasValue: false, Row.Treatment: not Honored };

    private static EtcdFlagRow[] HonoredRows() =>
    [
        new(Honored, "name data-dir wal-dir config-file force-new-cluster initial-cluster initial-cluster-state "
            + "initial-cluster-token heartbeat-interval election-timeout"),
        new(Honored, "listen-client-urls advertise-client-urls listen-peer-urls initial-advertise-peer-urls "
            + "listen-metrics-urls host-whitelist max-concurrent-streams grpc-keepalive-interval "
            + "grpc-keepalive-timeout [experimental-]watch-progress-notify-interval"),
        new(Honored, "cert-file key-file client-cert-file client-key-file trusted-ca-file client-cert-auth "
            + "client-crl-file client-cert-allowed-hostname auto-tls self-signed-cert-validity cipher-suites "
            + "tls-min-version tls-max-version"),
        new(Honored, "peer-cert-file peer-key-file peer-client-cert-file peer-client-key-file peer-trusted-ca-file "
            + "peer-client-cert-auth peer-crl-file peer-cert-allowed-cn peer-cert-allowed-hostname peer-auto-tls"),
        new(Honored, "auth-token auth-token-ttl bcrypt-cost auto-compaction-mode auto-compaction-retention "
            + "log-level log-format"),
        new(Honored, "quota-backend-bytes cors", "The default differs."),
        new(Honored, "max-request-bytes max-txn-ops", "Reduced to 32 MiB, 1/24 of the memory and 65,535 operations."),
        new(Honored, "listen-client-http-urls", "The client URLs keep serving HTTP too."),
        new(Honored, "enable-grpc-gateway", "Kvorum's REST API and dashboard stay on."),
        new(Honored, "snapshot-count", "The memory engine also waits until the log outgrows the last snapshot."),
        new(Honored, "[experimental-]snapshot-catchup-entries [experimental-]snapshot-catch-up-entries",
            "Sets --trailing-entries.") { Setting = "trailing-entries" },
        new(Honored, "log-outputs log-output", "default and systemd/journal mean stderr.") { Setting = "log-outputs" },
    ];

    private static EtcdFlagRow[] IgnoredRows() =>
    [
        new(Ignored, "max-snapshots= max-wals=", "Log segments and snapshots are deleted once they are not needed."),
        new(Ignored, "backend-batch-interval= backend-batch-limit= "
            + "[experimental-]backend-bbolt-freelist-type= "
            + "[experimental-]bootstrap-defrag-threshold-megabytes= experimental-stop-grpc-service-on-defrag "
            + "experimental-txn-mode-write-with-shared-buffer [experimental-]memory-mlock",
            "Kvorum does not store its data in bbolt."),
        new(Ignored, "[experimental-]compaction-batch-limit= [experimental-]compaction-sleep-interval=",
            "Compaction paces itself."),
        new(Ignored, "experimental-initial-corrupt-check [experimental-]corrupt-check-time= "
            + "experimental-compact-hash-check-enabled [experimental-]compact-hash-check-time=",
            "Checksums are always verified, and members compare their state hashes once a minute."),
        new(Ignored, "experimental-enable-lease-checkpoint experimental-enable-lease-checkpoint-persist",
            "Lease checkpoints are always on."),
        new(Ignored, "feature-gates=", "No gate has an effect, so any name is accepted."),
        new(Ignored, "pre-vote strict-reconfig-check", "This is always on."),
        new(Ignored, "initial-election-tick-advance raft-read-timeout= raft-write-timeout= "
            + "[experimental-]downgrade-check-time= experimental-set-member-localaddr "
            + "next-cluster-version-compatible", "Kvorum has its own peer protocol."),
        new(Ignored, "[experimental-]peer-skip-client-san-verification",
            "A peer's source address is never checked; use --peer-cert-allowed-hostname.") { Unless = "true" },
        new(Ignored, "unsafe-no-fsync", "Writes are always synced; for tests, put --data-dir on a tmpfs.")
        { Unless = "false" },
        new(Ignored, "[experimental-]max-learners=", "A cluster has at most 16 members, learners included."),
        new(Ignored, "grpc-keepalive-min-time=", "Clients may ping at any rate."),
        new(Ignored, "socket-reuse-address socket-reuse-port", "A port can be reused once its node has stopped."),
        new(Ignored, "logger= debug log-package-levels= disable-log-sampling", "Use --log-level and --log-format."),
        new(Ignored, "enable-log-rotation log-rotation-config-json=", "Use logrotate; no signal is needed."),
        new(Ignored, "[experimental-]warning-apply-duration= [experimental-]warning-unary-request-duration=",
            "The threshold for slow requests follows --election-timeout."),
        new(Ignored, "metrics=", "All metrics are always exported."),
        new(Ignored, "enable-pprof [experimental-]enable-distributed-tracing "
            + "[experimental-]distributed-tracing-address= [experimental-]distributed-tracing-service-name= "
            + "[experimental-]distributed-tracing-instance-id= [experimental-]distributed-tracing-sampling-rate=",
            "There are no Go profiles; for traces, set OTEL_EXPORTER_OTLP_ENDPOINT."),
        new(Ignored, "enable-v2 experimental-enable-v2v3= "
            + "v2-deprecation= proxy-failure-wait= proxy-refresh-interval= proxy-dial-timeout= "
            + "proxy-write-timeout= proxy-read-timeout=", "There is no v2 API."),
        new(Ignored, "discovery-fallback= discovery-dial-timeout= discovery-request-timeout= "
            + "discovery-keepalive-time= discovery-keepalive-timeout= discovery-insecure-transport "
            + "discovery-insecure-skip-tls-verify discovery-proxy= discovery-srv-name= discovery-cert= discovery-key= "
            + "discovery-cacert= discovery-user= discovery-password=", "There is no discovery."),
    ];

    private static EtcdFlagRow[] RefusedRows() =>
    [
        new(Refused, "discovery= discovery-srv= discovery-token= discovery-endpoints=",
            "Use --initial-cluster or --join. A member that has data only warns.") { IsForFirstStart = true },
        new(Refused, "proxy=",
            "Give clients all endpoints, or use a TCP load balancer. A member that has data only warns.")
        { Unless = "off", IsForFirstStart = true },
        Obsolete,
    ];
}
