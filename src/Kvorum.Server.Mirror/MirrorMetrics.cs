using Kvorum.Server.Documents;

namespace Kvorum.Server.Mirror;

/// <summary>Writes the Redis mirror's metrics.</summary>
internal static class MirrorMetrics
{
    private static readonly MirrorState[] States = Enum.GetValues<MirrorState>();

    public static void Write(PrometheusWriter page, MirrorStatus mirror, long revision)
    {
        page.Header("kvorum_mirror_state", "1 for the Redis mirror's current state, 0 for the others.", "gauge");
        foreach (var state in States)
        {
            page.Sample("kvorum_mirror_state", mirror.State == state ? 1 : 0, ("state", MirrorJson.NameOf(state)));
        }

        page.Gauge("kvorum_mirror_revision", "Revision that the mirror has reached.", mirror.Revision);
        page.Gauge("kvorum_mirror_lag_revisions", "Mirror lag in revisions.",
            MirrorJson.LagOf(mirror, revision));
        page.Counter("kvorum_mirror_batches_total", "Transactions that changed the mirror.", mirror.Batches);
        page.Counter("kvorum_mirror_resynchronisations_total", "Full syncs of the mirror.",
            mirror.Resynchronisations);
        page.Counter("kvorum_mirror_failures_total", "Restarts of the mirror.", mirror.Failures);
        page.Counter("kvorum_mirror_repaired_keys_total", "Mirrored keys changed or deleted by other clients.",
            mirror.Repaired);
        page.Counter("kvorum_mirror_removed_keys_total", "Keys added to the mirror by other clients.", mirror.Removed);
    }
}
