using Kvorum.Node;
using Kvorum.Server.Documents;

namespace Kvorum.Server.Metrics;

internal static class HealthMetrics
{
    public static void Write(PrometheusWriter page, NodeStatus status, SelfReport health)
    {
        page.Header("kvorum_problem", "1 for each problem that the node's self-check finds; else absent.", "gauge");
        foreach (var problem in health.Problems.DistinctBy(problem => problem.Key))
        {
            page.Sample("kvorum_problem", 1,
                ("code", problem.Code),
                ("severity", problem.SeverityName),
                ("member", string.Join(',', problem.Nodes)));
        }

        const string Age = "kvorum_pending_age_seconds";
        page.Header(Age, "Age of the oldest unfinished work: a sync, applying, or catching up.", "gauge");
        page.Sample(Age, status.SyncAge.TotalSeconds, ("work", "sync"));
        page.Sample(Age, status.ApplyAge.TotalSeconds, ("work", "apply"));
        page.Sample(Age, status.BehindAge.TotalSeconds, ("work", "replication"));

        const string Full = "kvorum_full_in_seconds";
        page.Header(Full, "Forecast of when the quota or the disk will be full; +Inf without growth.", "gauge");
        page.Sample(Full, health.Quota?.FullInSeconds ?? double.PositiveInfinity, ("resource", "quota"));
        page.Sample(Full, health.Disk?.FullInSeconds ?? double.PositiveInfinity, ("resource", "disk"));
    }
}
