using System.Diagnostics;
using System.Text.Json;
using Kvorum.Server.Doctor;
using Kvorum.Server.Rest;

namespace Kvorum.Server.Dashboard;

/// <summary>
/// Looks at every node now and then as 'kvorum doctor' does, and says by the same rules what is wrong and what to do.
/// </summary>
/// <remarks>
/// But for one question: whether a node is ready. That takes a read, which would stand in the figures as somebody's.
/// </remarks>
internal sealed class FindingsWatch(ServerContext context, Func<NodeReport> ownReport)
{
    private NodeLook[] _before = [];
    private long _lookedAt;

    /// <summary>Looks again; the event that tells it.</summary>
    public async Task<byte[]> LookAsync(CancellationToken cancel)
    {
        using var http = context.NewMemberClient();
        http.Timeout = DashboardLimits.SilenceMax;
        var others = context.Status.Members.Where(member => member.Node != context.Members.Self.Node)
            .Select(member => LookAsync(http, member.Node, cancel));
        NodeLook[] looks =
        [
            .. (await Task.WhenAll(others).ConfigureAwait(false)).Append(LookAtOwn())
                .OrderBy(look => look.Report.Name, StringComparer.Ordinal),
        ];
        var now = context.Time.GetTimestamp();
        var seconds = context.Time.GetElapsedTime(_lookedAt, now).TotalSeconds;
        var checkup = Checkup.Of(_before, looks, OwnMembership(), seconds);
        (_before, _lookedAt) = (looks, now);
        return EventText.Of(
            context.Members.Self.Name, "findings", context.Time.GetUtcNow(), json => Write(json, checkup));
    }

    private static void Write(Utf8JsonWriter json, Checkup checkup)
    {
        json.WriteStartArray("findings"u8);
        var findings = Diagnosis.Of(checkup);
        foreach (var finding in findings)
        {
            Write(json, LevelOf(finding.Severity), finding);
        }

        if (findings.Count == 0)
        {
            Write(json, "ok", new Finding(Severity.Advice, "well", Diagnosis.Summary(checkup), ""));
        }

        json.WriteEndArray();
    }

    private static void Write(Utf8JsonWriter json, string level, Finding finding)
    {
        json.WriteStartObject();
        json.WriteString("level"u8, level);
        json.WriteString("code"u8, finding.Code);
        json.WriteString("text"u8, finding.What);
        json.WriteString("advice"u8, finding.ToDo);
        json.WriteStartArray("nodes"u8);
        foreach (var node in finding.Nodes)
        {
            json.WriteStringValue(node);
        }

        json.WriteEndArray();
        json.WriteEndObject();
    }

    private static string LevelOf(Severity severity) => severity is Severity.Broken ? "error" : "warning";

    private NodeLook LookAtOwn() =>
        new(ownReport(), SyncTimes.Of(context.Metrics.Sync), NotReady: null);

    private MembersReport OwnMembership()
    {
        using var members = new ResponseBuffer();
        using (var json = members.OpenJson())
        {
            json.WriteStartObject();
            MembersJson.WriteCluster(json, context.Members, context.Status);
            json.WriteEndObject();
        }

        return MembersReport.Parse(members.ToArray());
    }

    private async Task<NodeLook> LookAsync(HttpClient http, ulong node, CancellationToken cancel)
    {
        var known = new NodeReport
        {
            Endpoint = context.Members.ClientUrlBetweenNodes(node) is { } text ? new Uri(text) : null,
            Name = context.Members.NameOf(node),
            NodeId = MembersJson.IdText(node),
        };
        try
        {
            var root = context.Members.MemberUrlOf(node);
            var clock = Stopwatch.StartNew();
            var status = await http.GetByteArrayAsync(new Uri($"{root}/"), cancel).ConfigureAwait(false);
            var report = NodeReport.Parse(known.Endpoint, status, context.Time.GetUtcNow(), clock.Elapsed);
            if (report.Problem is null && report.NodeId != known.NodeId)
            {
                var problem = $"another node responds at its URL: {report.Name}";
                return new NodeLook(known with { Problem = problem }, null, null);
            }

            var metrics = await http.GetStringAsync(new Uri($"{root}/metrics"), cancel).ConfigureAwait(false);
            return new NodeLook(report, SyncTimes.Parse(metrics), NotReady: null);
        }
        catch (HttpRequestException error)
        {
            return new NodeLook(known with { Problem = MemberClient.ProblemOf(error) }, null, null);
        }
        catch (OperationCanceledException) when (!cancel.IsCancellationRequested)
        {
            var problem = $"no response within {DashboardLimits.SilenceMax.TotalSeconds} s";
            return new NodeLook(known with { Problem = problem }, null, null);
        }
    }
}
