using System.Diagnostics;
using System.Text.Json.Nodes;
using Kvorum.Server.Cluster;
using Kvorum.Server.Documents;
using Kvorum.Server.Health;
using Kvorum.Server.Hosting.Doctor;
using Kvorum.Server.Requests;
using Kvorum.Server.Status;

namespace Kvorum.Server.Hosting.Dashboard;

/// <summary>Probes every node and diagnoses the cluster by the same rules as 'kvorum doctor'.</summary>
/// <remarks>
/// Unlike that command, it skips the readiness check, whose read would appear in the metrics as client traffic.
/// </remarks>
internal sealed class FindingsMonitor(ServerContext context, Func<NodeReport> ownReport)
{
    private NodeProbeResult[] _before = [];
    private long _probedAt;

    /// <summary>Diagnoses the cluster, and returns the findings encoded as an event for the dashboard.</summary>
    public async Task<byte[]> ProbeAsync(CancellationToken cancel)
    {
        var probes = await ProbeAllAsync(withSyncs: true, cancel).ConfigureAwait(false);
        var now = context.Time.GetTimestamp();
        var seconds = context.Time.GetElapsedTime(_probedAt, now).TotalSeconds;
        var checkup = Checkup.Of(_before, probes, MembersJson.ReportOf(context.Members), seconds);
        _before = probes;
        _probedAt = now;
        var findings = Diagnosis.Of(checkup);
        JsonArray items = findings.Count > 0
            ? new([.. findings.Select(finding => ToJson(LevelOf(finding.Severity), finding))])
            : new(ToJson("ok", new Finding(Severity.Advice, "well", Diagnosis.Summary(checkup), "")));
        return EventText.Of(
            context.Members.Self.Name, "findings", context.Time.GetUtcNow(),
            json => ServerJson.Write(json, "findings", items));
    }

    /// <summary>Fetches every member's status, sorted by name.</summary>
    public async Task<NodeProbeResult[]> ProbeAllAsync(bool withSyncs, CancellationToken cancel)
    {
        using var http = context.NewMemberClient();
        http.Timeout = DashboardLimits.SilenceMax;
        var others = context.Status.Members.Where(member => member.Node != context.Members.Self.Node)
            .Select(member => ProbeAsync(http, member.Node, withSyncs, cancel));
        return
        [
            .. (await Task.WhenAll(others).ConfigureAwait(false)).Append(ProbeSelf())
                .OrderBy(probe => probe.Report.Name, StringComparer.Ordinal),
        ];
    }

    private static JsonObject ToJson(string level, Finding finding) => new()
    {
        ["level"] = level,
        ["code"] = finding.Code,
        ["text"] = finding.What,
        ["advice"] = finding.ToDo,
        ["nodes"] = new JsonArray([.. finding.Nodes]),
        ["advisory"] = IsAdvisory(finding),
    };

    /// <summary>
    /// Whether a finding has the severity Advice and is not urgent. Advice about an expiring certificate, a filling
    /// disk or a quota is urgent, because requests are being rejected or soon will be.
    /// </summary>
    private static bool IsAdvisory(Finding finding) => finding.Severity is Severity.Advice
        && finding.Code is not ("certificate-expiring" or "disk-filling" or "quota-filling" or "quota-exceeded");

    private static string LevelOf(Severity severity) => severity is Severity.Broken ? "error" : "warning";

    private NodeProbeResult ProbeSelf() =>
        new(ownReport(), SyncTimes.Of(context.Metrics.Sync), NotReady: null);

    private async Task<NodeProbeResult> ProbeAsync(
        HttpClient http, ulong node, bool withSyncs, CancellationToken cancel)
    {
        var known = new NodeReport
        {
            Endpoint = context.Members.ClientUrlBetweenNodes(node) is { } text ? new Uri(text) : null,
            Name = context.Members.NameOf(node),
            NodeId = MembersJson.IdText(node),
        };
        try
        {
            var root = MemberRoot.Of(context.Members, node);
            var clock = Stopwatch.StartNew();
            var status = await http.GetByteArrayAsync(new Uri($"{root}/"), cancel).ConfigureAwait(false);
            var report = NodeReport.Parse(known.Endpoint, status, context.Time.GetUtcNow(), clock.Elapsed);
            if (report.Problem is null && report.NodeId != known.NodeId)
            {
                var problem = $"{NodeReport.AnotherNode} at its URL: {report.Name}";
                return new NodeProbeResult(known with { Problem = problem }, null, null);
            }

            var syncs = withSyncs
                ? SyncTimes.Parse(await http.GetStringAsync(new Uri($"{root}/metrics"), cancel).ConfigureAwait(false))
                : null;
            return new NodeProbeResult(report, syncs, NotReady: null);
        }
        catch (HttpRequestException error)
        {
            return new NodeProbeResult(known with { Problem = MemberClient.ProblemOf(error) }, null, null);
        }
        catch (OperationCanceledException) when (!cancel.IsCancellationRequested)
        {
            var problem = $"no response within {DashboardLimits.SilenceMax.TotalSeconds} s";
            return new NodeProbeResult(known with { Problem = problem }, null, null);
        }
    }
}
