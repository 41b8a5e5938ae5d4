using Kvorum.Node;
using Kvorum.Server.Documents;
using Kvorum.Server.Features;
using Kvorum.Server.Load;
using Kvorum.Server.Requests;
using Kvorum.Server.Settings;
using Kvorum.Server.Status;

namespace Kvorum.Server.Metrics;

/// <summary>
/// Writes all of a node's Prometheus metrics. Their names are a public interface: add new ones, but never rename any.
/// </summary>
internal static class MetricsPage
{
    private static readonly NodeRole[] Roles = Enum.GetValues<NodeRole>();

    public static void Write(
        PrometheusWriter page, ServerContext context, StatusSources sources, SelfReport health,
        TenantVisibility visibility)
    {
        var status = context.Status;
        WriteRaft(page, status, context);
        HealthMetrics.Write(page, status, health);
        WriteStore(page, status);
        WriteWork(page, context.Metrics);
        WritePeers(page, status, context, sources);
        WriteRequests(page, context.Gate.Requests);
        WriteBudget(page, context);
        WriteFeatures(page, status, sources.Added);
        QuotaMetrics.Write(page, context.Gate, visibility);
        VersionMetrics.Write(page, status, context.Members);
        LeaderMetrics.Write(page, status, context.Metrics);
        EtcdMetrics.Write(page, status, context.Gate, sources);
        WriteFeatures(page, status, sources.BuiltIn);
        ProcessMetrics.Write(page, context.Lifetime.StartedAt);
    }

    private static void WriteFeatures(PrometheusWriter page, NodeStatus status, IEnumerable<IFeature> features)
    {
        foreach (var feature in features)
        {
            feature.WriteMetrics(page, status);
        }
    }

    private static void WriteRaft(PrometheusWriter page, NodeStatus status, ServerContext context)
    {
        page.Header("kvorum_node_info", "Always 1; the labels identify the node and version.", "gauge");
        page.Sample("kvorum_node_info", 1,
            ("name", status.Name),
            ("node", status.Node.ToString("x16", null)),
            ("cluster", status.ClusterId.ToString("x16", null)),
            ("version", ServerVersion.Text));
        page.Header("kvorum_raft_state", "1 for the role this node has, 0 for the others.", "gauge");
        foreach (var role in Roles)
        {
            page.Sample("kvorum_raft_state", status.Role == role ? 1 : 0, ("state", NameOf(role)));
        }

        page.Gauge("kvorum_raft_term", "Current Raft term.", status.Term);
        page.Gauge("kvorum_raft_has_leader", "1 while a leader is known.", status.Leader is null ? 0 : 1);
        page.Gauge("kvorum_raft_has_quorum", "1 while in contact with a majority (leader) or the leader (others).",
            status.HasQuorum ? 1 : 0);
        page.Gauge("kvorum_raft_may_vote", "1 if this node may vote, else 0.", status.MayVote ? 1 : 0);
        page.Gauge("kvorum_raft_commit_index", "Highest committed log index.", status.CommitIndex);
        page.Gauge("kvorum_raft_applied_index", "Highest applied log index.", status.AppliedIndex);
        page.Gauge("kvorum_raft_last_log_index", "Last log index on this node.", status.LastLogIndex);
        page.Gauge("kvorum_raft_log_start_index", "Log index just before the first entry kept.", status.LogStartIndex);
        page.Counter("kvorum_raft_leader_changes_total", "Leader changes seen by this node.",
            Volatile.Read(ref context.Metrics.LeaderChanges));
    }

    private static void WriteStore(PrometheusWriter page, NodeStatus status)
    {
        page.Gauge("kvorum_store_revision", "Current revision of the key space.", status.Revision);
        page.Gauge(
            "kvorum_store_compacted_revision", "Revision of the last compaction.", status.CompactedRevision);
        page.Gauge("kvorum_store_keys", "Number of keys.", status.KeyCount);
        page.Gauge("kvorum_store_size_bytes", "Bytes held by the storage engine.", status.EngineBytes);
        page.Gauge("kvorum_store_live_bytes", "Bytes of current keys, values and leases.", status.LiveBytes);
        page.Gauge("kvorum_store_history_bytes", "Bytes that compaction can free.", status.HistoryBytes);
        page.Gauge("kvorum_store_oldest_revision", "The oldest revision that can be read.", status.OldestRevision);
        page.Gauge("kvorum_store_sessions", "Number of client sessions.", status.SessionCount);
        page.Gauge("kvorum_wal_size_bytes", "Bytes of log segments on disk.", status.WalBytes);
    }

    private static void WriteWork(PrometheusWriter page, NodeMetrics metrics)
    {
        page.Header("kvorum_proposals_total", "Proposals on this node, by outcome.", "counter");
        page.Sample("kvorum_proposals_total", Volatile.Read(ref metrics.ProposalsAccepted), ("result", "accepted"));
        page.Sample("kvorum_proposals_total", Volatile.Read(ref metrics.OwnProposalsFailed), ("result", "failed"));
        page.Sample("kvorum_proposals_total", Volatile.Read(ref metrics.ProposalsRushed), ("result", "short-deadline"));
        page.Counter(
            "kvorum_proposals_paced_total", "Writes that waited for earlier large or expensive writes.",
            Volatile.Read(ref metrics.ProposalsPaced));
        page.Header("kvorum_reads_total", "Linearizable reads on this node, by outcome.", "counter");
        page.Sample("kvorum_reads_total", Volatile.Read(ref metrics.ReadsConfirmed), ("result", "confirmed"));
        page.Sample("kvorum_reads_total", Volatile.Read(ref metrics.ReadsFailed), ("result", "failed"));
        page.Counter("kvorum_entries_applied_total", "Log entries applied.", Volatile.Read(ref metrics.EntriesApplied));
        page.Counter("kvorum_snapshots_taken_total", "Raft snapshots taken.",
            Volatile.Read(ref metrics.SnapshotsTaken));
        page.Counter("kvorum_snapshots_installed_total", "Raft snapshots received and installed.",
            Volatile.Read(ref metrics.SnapshotsInstalled));
        page.Histogram(
            "kvorum_write_duration_seconds", "Latency from proposal to apply on this node.", metrics.Writes);
        page.Histogram(
            "kvorum_read_duration_seconds", "Latency of confirming a linearizable read on this node.", metrics.Reads);
        page.Histogram("kvorum_wal_sync_duration_seconds", "Latency of a log write and sync.", metrics.Sync);
        page.Histogram("kvorum_apply_duration_seconds", "Latency of applying a batch of entries.", metrics.Apply);
    }

    private static void WritePeers(
        PrometheusWriter page, NodeStatus status, ServerContext context, StatusSources sources)
    {
        var peers = status.Members.Where(member => member.Node != status.Node).ToArray();
        page.Gauge("kvorum_peers_connected", "Peers with a working connection in both directions.",
            peers.Count(peer => peer.IsConnected));
        page.Header("kvorum_peer_connected", "1 while the connection to the peer works in both directions.", "gauge");
        foreach (var peer in peers)
        {
            page.Sample("kvorum_peer_connected", peer.IsConnected ? 1 : 0, ("peer", context.Members.NameOf(peer.Node)));
        }

        page.Header("kvorum_peer_match_index", "Leader only: last log index known to be durable at the peer.", "gauge");
        foreach (var peer in peers.Where(_ => status.Role is NodeRole.Leader))
        {
            page.Sample("kvorum_peer_match_index", peer.Match, ("peer", context.Members.NameOf(peer.Node)));
        }

        const string Dropped = "kvorum_peer_frames_dropped_total";
        page.Header(Dropped, "Dropped incoming and outgoing frames, by reason.", "counter");
        page.Sample(Dropped, sources.OutgoingFramesDropped(), ("reason", "outgoing"));
        page.Sample(Dropped, Volatile.Read(ref context.Metrics.FramesDropped), ("reason", "inbox"));
    }

    private static void WriteRequests(PrometheusWriter page, RequestCounters requests)
    {
        const string Name = "kvorum_http_requests_total";
        page.Header(Name, "Completed HTTP requests, by route class and status.", "counter");
        requests.Visit((route, status, count) =>
            page.Sample(Name, count, ("route", route), ("status", status.ToString("D", null))));
    }

    private static void WriteBudget(PrometheusWriter page, ServerContext context)
    {
        var budget = context.Budget;
        page.Gauge("kvorum_answers_unread_bytes", "Large responses and events not yet read by clients.",
            budget.BytesOf(MemoryUse.Responses));
        page.Gauge("kvorum_memory_budget_bytes", "The base of the limits for client memory.", budget.BytesMax);
        page.Gauge("kvorum_memory_waiting_requests", "Requests waiting for memory.", budget.Waiters);
        page.Gauge("kvorum_memory_buffered_bytes", "Buffers of HTTP/2 connections.", context.Connections.BufferedBytes);
        page.Gauge("kvorum_memory_lent_bytes", "Connections' memory beyond the budget.", context.Connections.LentBytes);
        WriteUses("kvorum_memory_reserved_bytes", "Memory reserved from the budget.", "gauge", budget.BytesOf);
        WriteUses("kvorum_memory_refusals_total", "Refusals for lack of memory.", "counter", budget.RefusalsOf);
        page.Header("kvorum_memory_pool_limit_bytes", "What a pool of client memory can hold now.", "gauge");
        page.Sample("kvorum_memory_pool_limit_bytes", budget.LimitOf(Pool.Connections), ("pool", "connections"));
        page.Sample("kvorum_memory_pool_limit_bytes", budget.LimitOf(Pool.Requests), ("pool", "requests"));
        WriteResources("kvorum_load_waits_total", "Waits for a full resource.", budget.Shortages.WaitsFor);
        WriteResources("kvorum_load_refusals_total", "Refusals for a full resource.", budget.Shortages.RefusalsFor);

        void WriteResources(string name, string help, Func<LoadResource, long> valueOf)
        {
            page.Header(name, help, "counter");
            foreach (var resource in Enum.GetValues<LoadResource>())
            {
                page.Sample(name, valueOf(resource), ("resource", Shortages.NameOf(resource)));
            }
        }

        void WriteUses(string name, string help, string type, Func<MemoryUse, long> valueOf)
        {
            page.Header(name, help, type);
            foreach (var use in Enum.GetValues<MemoryUse>())
            {
                page.Sample(name, valueOf(use), ("use", use.ToString().ToLowerInvariant()));
            }
        }
    }

    private static string NameOf(NodeRole role) => role switch
    {
        NodeRole.Follower => "follower",
        NodeRole.PreCandidate => "pre-candidate",
        NodeRole.Candidate => "candidate",
        NodeRole.Leader => "leader",
        NodeRole.Stopped => "stopped",
        _ => "unknown",
    };
}
