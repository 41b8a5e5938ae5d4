using Kvorum.Node;
using Kvorum.Server.Documents;
using Kvorum.Server.Health;
using Kvorum.Server.Peers;
using Kvorum.Server.Requests;
using Kvorum.Server.Status;

namespace Kvorum.Server.Metrics;

/// <summary>
/// Writes metrics under the names that etcd's dashboards and tools expect. Those that Kvorum does not measure are
/// omitted.
/// </summary>
internal static class EtcdMetrics
{
    public static void Write(PrometheusWriter page, NodeStatus status, RequestGate gate, StatusSources sources)
    {
        var metrics = gate.Metrics;
        page.Gauge("etcd_server_has_leader", "1 while a leader is known.", status.Leader is null ? 0 : 1);
        page.Gauge(
            "etcd_server_is_leader", "1 while this node is the leader.", status.Role is NodeRole.Leader ? 1 : 0);
        page.Gauge("etcd_server_is_learner", "1 while this node is a learner.", Readiness.IsLearner(status) ? 1 : 0);
        page.Counter("etcd_server_leader_changes_seen_total", "Leader changes seen by this node.",
            Volatile.Read(ref metrics.LeaderChanges));
        page.Gauge("etcd_server_proposals_committed_total", "Entries committed, as a log index.", status.CommitIndex);
        page.Gauge("etcd_server_proposals_applied_total", "Entries applied, as a log index.", status.AppliedIndex);
        page.Counter("etcd_server_proposals_failed_total", "Failed proposals on this node.",
            Volatile.Read(ref metrics.ProposalsFailed));
        page.Gauge("etcd_server_proposals_pending", "Pending proposals on this node.",
            Volatile.Read(ref metrics.ProposalsPending));
        WriteDelays(page, metrics);
        WriteActivePeers(page, status);
        WriteRoundTrips(page, metrics, status);
        WritePeerTraffic(page, sources.PeerTraffic());
        page.Histogram("etcd_disk_wal_fsync_duration_seconds", "Latency of a log write and sync.", metrics.Sync);
        page.Histogram("etcd_disk_backend_commit_duration_seconds",
            "Latency of applying a batch of entries.", metrics.Apply);
        page.Gauge("etcd_mvcc_db_total_size_in_bytes", "Bytes held by the storage engine.", status.EngineBytes);
        page.Gauge(
            "etcd_mvcc_db_total_size_in_use_in_bytes",
            "Bytes that count toward the quota.", status.DataBytes);

        // An unlimited quota is not reported as 0, because etcd's alert rules divide by it.
        page.Gauge(
            "etcd_server_quota_backend_bytes", "Storage quota in bytes; 2^63 if unlimited.", status.EngineBytesMax);
        page.Gauge("etcd_debugging_mvcc_keys_total", "Number of keys.", status.KeyCount);
        page.Gauge("etcd_debugging_mvcc_watcher_total", "Watchers on this node.",
            Volatile.Read(ref metrics.Watchers));
        page.Gauge("etcd_debugging_mvcc_watch_stream_total", "Open watch streams.", gate.GrpcCalls.WatchStreams);
        page.Gauge("etcd_debugging_mvcc_current_revision", "Current revision of the key space.", status.Revision);
        page.Gauge("etcd_debugging_mvcc_compact_revision", "Revision of the last compaction; -1 before the first.",
            status.CompactedRevision > 0 ? status.CompactedRevision : -1);
        WriteOperations(page, metrics.Operations);
        page.Counter("etcd_mvcc_put_total", "Keys written by applied entries.", Volatile.Read(ref metrics.KeysPut));
        page.Counter("etcd_mvcc_delete_total", "Keys deleted by applied entries.",
            Volatile.Read(ref metrics.KeysDeleted));
        page.Counter("etcd_server_health_success", "Requests for /health that passed.", gate.Requests.HealthPasses);
        page.Counter("etcd_server_health_failures", "Requests for /health that failed.", gate.Requests.HealthFailures);
        WriteSnapshotTransfers(page, status);
        WriteClients(page, gate.GrpcCalls.Clients);
        page.Header("etcd_server_id", "Always 1; the label is this member's id.", "gauge");
        page.Sample("etcd_server_id", 1, ("server_id", status.Node.ToString("x", null)));
        WriteVersions(page);
        GrpcMetrics.Write(page, gate.GrpcCalls.All());
    }

    private static void WriteOperations(PrometheusWriter page, OperationCounters operations)
    {
        const string RangesHelp = "Reads of a key or a range on this node, including those in transactions.";
        var ranges = operations.Ranges;
        page.Counter("etcd_mvcc_range_total", RangesHelp, ranges);
        page.Counter("etcd_debugging_mvcc_range_total", RangesHelp, ranges);
        page.Counter("etcd_mvcc_txn_total", "Transactions run on this node.", operations.Txns);
        page.Counter("etcd_debugging_server_lease_expired_total", "Leases that this node expired as the leader.",
            operations.LeasesExpired);
    }

    private static void WriteDelays(PrometheusWriter page, NodeMetrics metrics)
    {
        page.Counter("etcd_server_slow_apply_total", "Batches of entries that took over 100 ms to apply.",
            Volatile.Read(ref metrics.SlowApplies));
        page.Counter("etcd_server_slow_read_indexes_total", "Linearizable reads that waited over 500 ms.",
            Volatile.Read(ref metrics.SlowReads));
        page.Counter("etcd_server_read_indexes_failed_total", "Linearizable reads that failed.",
            Volatile.Read(ref metrics.ReadsUnconfirmed));
        page.Histogram("etcd_debugging_snap_save_total_duration_seconds", "Latency of writing a Raft snapshot.",
            metrics.SnapshotSaves);
    }

    private static void WriteActivePeers(PrometheusWriter page, NodeStatus status)
    {
        const string Name = "etcd_network_active_peers";
        page.Header(Name, "1 while the connection to the peer works in both directions.", "gauge");
        foreach (var peer in status.Members.Where(member => member.Node != status.Node))
        {
            page.Sample(Name, peer.IsConnected ? 1 : 0,
                ("Local", status.Node.ToString("x", null)), ("Remote", peer.Node.ToString("x", null)));
        }
    }

    private static void WriteSnapshotTransfers(PrometheusWriter page, NodeStatus status)
    {
        const string Name = "etcd_network_snapshot_send_inflights_total";
        page.Header(Name, "1 while this node sends a snapshot to the peer.", "gauge");
        foreach (var peer in status.Members.Where(member => member.Node != status.Node))
        {
            var isSending = peer is { State: "snapshot", IsConnected: true };
            page.Sample(Name, isSending ? 1 : 0, ("To", peer.Node.ToString("x", null)));
        }
    }

    private static void WriteClients(PrometheusWriter page, ClientVersions clients)
    {
        const string Name = "etcd_server_client_requests_total";
        page.Header(Name, "Started calls, by type and by the client's API version.", "counter");
        foreach (var (type, isStream) in new[] { ("stream", true), ("unary", false) })
        {
            foreach (var (version, calls) in clients.Of(isStream))
            {
                page.Sample(Name, calls, ("client_api_version", version), ("type", type));
            }
        }
    }

    private static void WriteVersions(PrometheusWriter page)
    {
        page.Header("etcd_server_version", "Always 1; the label is the etcd version that is reported.", "gauge");
        page.Sample("etcd_server_version", 1, ("server_version", EtcdVersion.Server));
        page.Header("etcd_cluster_version", "Always 1; the label is its major and minor version.", "gauge");
        page.Sample("etcd_cluster_version", 1, ("cluster_version", EtcdVersion.Minor));
    }

    private static void WriteRoundTrips(PrometheusWriter page, NodeMetrics metrics, NodeStatus status)
    {
        const string Name = "etcd_network_peer_round_trip_time_seconds";
        page.Header(Name, "Heartbeat round-trip time by peer, measured on the leader.", "histogram");
        foreach (var (node, times) in metrics.RoundTrips.Where(peer => !status.RemovedMembers.Contains(peer.Node)))
        {
            page.Buckets(Name, times, ("To", node.ToString("x", null)));
        }
    }

    private static void WritePeerTraffic(PrometheusWriter page, (ulong Peer, PeerTraffic Traffic)[] peers)
    {
        Write("etcd_network_peer_sent_bytes_total", "Bytes sent, by peer.", "To", peer => peer.BytesSent);
        Write("etcd_network_peer_received_bytes_total", "Bytes received, by peer.", "From", peer => peer.BytesReceived);
        Write("etcd_network_peer_sent_failures_total", "Messages that could not be sent, by peer.", "To",
            peer => peer.FramesDropped);

        void Write(string name, string help, string label, Func<PeerTraffic, long> valueOf)
        {
            page.Header(name, help, "counter");
            foreach (var (node, traffic) in peers)
            {
                page.Sample(name, valueOf(traffic), (label, node.ToString("x", null)));
            }
        }
    }
}
