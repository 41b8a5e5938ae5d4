using Kvorum.Node;
using Kvorum.Server.Documents;
using Kvorum.Server.Features;
using Kvorum.Server.Http;
using Kvorum.Server.Jobs;

namespace Kvorum.Server.Mirror;

/// <summary>Connects the mirror to its server.</summary>
/// <param name="isPublic">See <see cref="MirrorTarget.IsPublic"/>.</param>
internal sealed class MirrorFeature(RedisMirror mirror, bool isPublic) : IFeature
{
    public MirrorStatusPublisher Publisher => mirror.Publisher;

    public string? AuthWarning => isPublic ? "mirror-open" : null;

    public void Start(JobRunner jobs) => jobs.Start(Job.Mirror, mirror.RunAsync);

    public RestRoute[] Routes() => new MirrorRoutes(Publisher).Routes();

    public void Describe(NodeReport report, bool isForRoot) =>
        report.Mirror = MirrorJson.ReportOf(Publisher.Current, report.Revision, isForRoot);

    public void WriteMetrics(PrometheusWriter page, NodeStatus status) =>
        MirrorMetrics.Write(page, Publisher.Current, status.Revision);
}
