using Kvorum.Node;
using Kvorum.Server.Documents;
using Kvorum.Server.Features;
using Kvorum.Server.Health;
using Kvorum.Server.Jobs;

namespace Kvorum.Server.Backup.Archive;

/// <summary>Connects continuous backup to its server.</summary>
internal sealed class ArchiveFeature(Archiver archiver) : IFeature
{
    public ArchiveStatus Status => archiver.Status();

    public void Start(JobRunner jobs) => jobs.Start(Job.Archive, archiver.RunAsync);

    public void Describe(NodeReport report, bool isForRoot) => report.Archive = Status;

    public IEnumerable<Finding> Diagnose(NodeReport own) => ArchiveFindings.Of(Checkup.Of(own));

    public void WriteMetrics(PrometheusWriter page, NodeStatus status)
    {
        var archive = Status;
        page.Gauge("kvorum_archive_lag_seconds", "How far the archive is behind; 0 on followers.", archive.LagSeconds);
        page.Counter("kvorum_archive_failures_total", "Failed attempts to write the archive.", archive.Failures);
        page.Counter("kvorum_archive_gaps_total", "Gaps that this node found in the archive.", archive.Gaps);
    }
}
