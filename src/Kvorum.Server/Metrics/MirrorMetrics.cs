namespace Kvorum.Server.Mirror;

/// <summary>A mirror for Prometheus; nothing on a node without one.</summary>
internal static class MirrorMetrics
{
    private static readonly MirrorState[] States = Enum.GetValues<MirrorState>();

    public static void Write(PrometheusWriter page, MirrorStatus? mirror, long revision)
    {
        if (mirror is null)
        {
            return;
        }

        page.Header("kvorum_mirror_state", "1 for how the Redis mirror stands, 0 for the others.", "gauge");
        foreach (var state in States)
        {
            page.Sample("kvorum_mirror_state", mirror.State == state ? 1 : 0, ("state", MirrorJson.NameOf(state)));
        }

        page.Gauge("kvorum_mirror_revision", "The revision that all keys in the mirror have.", mirror.Revision);
        page.Gauge("kvorum_mirror_lag_revisions", "Revisions that the mirror lacks.",
            MirrorJson.LagOf(mirror, revision));
        page.Counter("kvorum_mirror_batches_total", "Transactions that changed the mirror.", mirror.Batches);
        page.Counter("kvorum_mirror_resynchronisations_total", "How often all keys were written to the mirror.",
            mirror.Resynchronisations);
        page.Counter("kvorum_mirror_failures_total", "How often the mirror had to begin again.", mirror.Failures);
        page.Counter("kvorum_mirror_repaired_keys_total", "Keys in the mirror that others had changed or deleted.",
            mirror.Repaired);
        page.Counter("kvorum_mirror_removed_keys_total", "Keys in the mirror that others had made.", mirror.Removed);
    }
}
