using System.Text;
using System.Text.RegularExpressions;
using Kvorum.Kv;
using Kvorum.Node;
using Kvorum.Server.Backup.Snapshots;
using Kvorum.Server.Documents;
using Kvorum.Server.Features;
using Kvorum.Server.Hosting;
using Kvorum.Server.Hosting.Dashboard;
using Kvorum.Server.Http;
using Kvorum.Server.Lab;
using Kvorum.Server.Mirror;
using Kvorum.Server.Settings;
using Kvorum.Server.Status;
using Kvorum.Server.Tests.Health;
using Kvorum.Server.Tests.Lab;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.Extensions.Logging;

namespace Kvorum.Server.Tests.Rest;

/// <summary>The exact text of the JSON documents: field order, nulls, omitted fields, numbers and escaping.</summary>
public sealed partial class JsonDocumentTests
{
    private const string Odd = "é<&\"\n";

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    [Fact]
    public async Task The_status_keeps_its_text()
    {
        var mirror = new MirrorStatusPublisher("redis://r:1/0");
        mirror.Update(status => new(status.Target)
        {
            State = MirrorState.NodeAway,
            Problem = Odd,
            Revision = 70,
            AppliedIndex = 2,
            StateHash = 0xAB,
            KeysFilled = 3,
            Resynchronisations = 4,
            Failures = 5,
            Repaired = 6,
            Removed = 7,
            LastComparison = new(1, 2, 3, 4, 5, DateTimeOffset.UnixEpoch.AddMilliseconds(120)),
        });
        var sources = new StatusSources(() => 9) { Added = [new MirrorAndBackups(mirror)] };
        var health = new SelfReport([new(Severity.Weak, "c", Odd, "t") { Nodes = ["n1"] }], new(1, 2), null);
        var kvorum = new FakeKvorum { Status = FakeKvorum.Leading with { Alarms = [new(2, AlarmKind.SpaceExceeded)] } };
        using var context = FakeKvorum.Context(kvorum);
        var builder = WebApplication.CreateSlimBuilder();
        builder.Logging.ClearProviders();
        builder.WebHost.UseUrls("http://127.0.0.1:0");
        await using var app = builder.Build();
        var pages = new OpenPages(context, () => StatusRoutes.OwnReport(context, sources, health));
        app.Run(new RouteTable(context, sources, () => health, pages).Build(app.Services));
        await app.StartAsync(Cancel);
        using var http = new HttpClient { BaseAddress = new Uri(app.Urls.Single()) };

        await PinAsync(http.GetAsync(http.BaseAddress, Cancel), """
            200 no-store {"ok":true,"status":{"id":"n1","leader":"n1","is_leader":true,"state":"Leader","up":true,
            "commit_index":100,"last_applied":99,"last_log_index":101,"last_log_term":7,"term":7,
            "next_index":{"0000000000000003":41,"n\"2\\\n":99},"match_index":{"0000000000000003":40,"n\"2\\\n":98},
            "members":{"0000000000000003":[null,null,null,null],"n\"2\\\n":["127.0.0.1",3,"127.0.0.1",9],
            "n1":["127.0.0.1",2,"127.0.0.1",1]},"pid":#,"version":"#","node_id":"0000000000000001",
            "cluster_id":"00000000000000c1","revision":80,"compacted_revision":10,"keys":60,"log_start_index":50,
            "engine":"memory","engine_bytes":4096,"engine_bytes_max":null,"wal_bytes":8192,"wal_segment_bytes":67108864,
            "disk_free_bytes":9,"sessions":3,"leader_priority":1,"cluster_version":1,"supported_version":1,
            "required_version":1,"state_hash":"0000000000000005","state_hash_index":99,"has_quorum":true,
            "may_vote":true,"no_vote_reason":null,"alarms":["NOSPACE"],"mirror":{"url":"redis://r:1/0",
            "state":"node-away","problem":"é<&\"\n","eviction_policy":null,"revision":70,"lag":10,"applied_index":2,
            "state_hash":"00000000000000ab","keys_filled":3,"resynchronisations":4,"failures":5,"repaired_keys":6,
            "removed_keys":7,"last_comparison":{"number":1,"revision":5,"keys":2,"repaired_keys":3,"removed_keys":4,
            "time":"1970-01-01T00:00:00.12+00:00"}},"backup":{"directory":"é<&\"\n","interval_seconds":60,"file":null,
            "age_seconds":null,"problem":"x","failures":1},"time":"#+00:00","uptime_seconds":#,
            "client_urls":["http://127.0.0.1:1"],"connected":{"0000000000000003":false,"n\"2\\\n":true,"n1":true},
            "member_kinds":{"0000000000000003":"voter","n\"2\\\n":"voter","n1":"voter"},"live_bytes":4096,
            "history_bytes":0,"oldest_revision":10,"history_seconds":null,"trims_history":false,
            "history_bytes_max":null,"limits_history":false,
            "election_timeout_ms":1000,"round_trip_ms":{},"health":{"problems":[{"severity":"weak","code":"c",
            "what":"é<&\"\n","to_do":"t","nodes":["n1"]}],"quota":{"full_in_seconds":1,"window_seconds":2},
            "disk":null,"notes":[]}}}
            """);
        var compare = new Uri("/v1/mirror/compare", UriKind.Relative);
        await PinAsync(http.PostAsync(compare, null, Cancel), """202  {"comparison":1}""");
    }

    [Fact]
    public async Task The_responses_about_the_cluster_keep_their_text()
    {
        await using var host = await RestHost.StartAsync();
        host.Kvorum.Members[1] = host.Kvorum.Members[1] with { LeaderPriority = 5, SupportedVersion = 2, Replaces = 3 };
        host.Kvorum.Members[0] = host.Kvorum.Members[0] with { LeaderPriority = 1 };
        var alarm = new SetAlarm(new(9, AlarmKind.SpaceExceeded), IsRaised: true);
        await host.Kvorum.ProposeAsync(alarm, TimeSpan.FromSeconds(1), Cancel);

        await PinAsync(host.GetAsync("/v1/members"), """
            200 no-store {"clusterId":"00000000000000c1","node":"n1","leader":"n1","term":3,"quorum":2,
            "failuresTolerated":1,"members":[{"name":"n1","id":"0000000000000001","kind":"voter","isLeader":true,
            "peerUrl":"http://127.0.0.1:2380","clientUrls":["http://127.0.0.1:2379"],"isConnected":true,"mayVote":true,
            "leaderPriority":1,"matchIndex":1,"entriesBehind":1},{"name":"n2","id":"0000000000000002","kind":"voter",
            "isLeader":false,"peerUrl":"http://127.0.0.1:2390","clientUrls":[],"isConnected":true,"mayVote":true,
            "leaderPriority":5,"replaces":"n3","matchIndex":1,"entriesBehind":1},{"name":"n3","id":"0000000000000003",
            "kind":"voter","isLeader":false,"peerUrl":"http://127.0.0.1:2400","clientUrls":[],"isConnected":false,
            "mayVote":true,"matchIndex":0,"entriesBehind":2}],"changeInProgress":false}
            """);
        await PinAsync(host.GetAsync("/v1/leader"), """
            200 no-store {"leader":"n1","term":3,"clientUrl":"http://127.0.0.1:2379","preferred":"n2"}
            """);
        await PinAsync(host.GetAsync("/v1/upgrade"), """
            200 no-store {"clusterVersion":1,"supportedVersion":1,"rollbackPossible":false,"advice":null,
            "members":[{"name":"n1","id":"0000000000000001","version":null,"connected":true},{"name":"n2",
            "id":"0000000000000002","version":2,"connected":true},{"name":"n3","id":"0000000000000003","version":null,
            "connected":false}]}
            """);
        await PinAsync(host.GetAsync("/v1/alarms"), """
            200 no-store {"alarms":[{"alarm":"NOSPACE","name":null,"id":"0000000000000009"}]}
            """);
        await PinAsync(host.GetAsync("/v1/migration"), """
            200 no-store {"cluster":"00000000000000c1","revision":1,"compactedRevision":0,"phase":"none"}
            """);
        await PinAsync(host.GetAsync("/dashboard/cluster"), """
            200 no-store {"node":"n1","cluster":"00000000000000c1"}
            """);
        await PinAsync(host.GetAsync("/dashboard/info"), """
            200 no-store {"node":"n1","cluster":"00000000000000c1","version":"#","lab":false,"nodes":[{"name":"n1",
            "url":"http://127.0.0.1:2379"},{"name":"n2","url":null},{"name":"n3","url":null}],"failover":[]}
            """);

        host.Kvorum.Members.RemoveAt(1);
        (host.Kvorum.Role, host.Kvorum.Leader, host.Kvorum.Refusal) = (NodeRole.Follower, null, Odd);
        await PinAsync(host.GetAsync("/v1/leader"), """200 no-store {"leader":null,"term":3,"clientUrl":null}""");
        await PinAsync(host.DeleteAsync("/v1/members/n3?dryRun=true"), """
            200  {"name":"n3","id":"0000000000000003","dryRun":true,"allowed":false,"refusal":"é<&\"\n",
            "votersBefore":["n1","n3"],"votersAfter":["n1"],"quorumAfter":1,"failuresToleratedAfter":0,
            "clusterId":"00000000000000c1","node":"n1","leader":null,"term":3,"quorum":2,"failuresTolerated":0,
            "members":[{"name":"n1","id":"0000000000000001","kind":"voter","isLeader":false,
            "peerUrl":"http://127.0.0.1:2380","clientUrls":["http://127.0.0.1:2379"],"isConnected":true,"mayVote":true,
            "leaderPriority":1},{"name":"n3","id":"0000000000000003","kind":"voter","isLeader":false,
            "peerUrl":"http://127.0.0.1:2400","clientUrls":[],"isConnected":false,"mayVote":true}],
            "changeInProgress":false}
            """);
    }

    [Fact]
    public async Task The_responses_of_the_lab_keep_their_text()
    {
        await using var lab = await LabCluster.StartAsync(nodes: 2);

        await PinAsync(Post("/lab/partition", """{"groups":[["n1"],["n2"]],"seconds":600}"""), """
            200 no-store {"id":"n1-1","kind":"partition","from":[],"to":[],"nodes":[],"groups":[["n1"],["n2"]],
            "amount":null,"text":"splits n1 | n2","owner":"http","started":"#Z","until":"#Z","missed":[]}
            """);
        await PinAsync(Post("/lab/faults", """{"kind":"delay","from":["n1"],"to":["n2"],"amount":1.5}"""), """
            200 no-store {"id":"n1-2","kind":"delay","from":["n1"],"to":["n2"],"nodes":[],"amount":1.5,
            "text":"delays n1 → n2 by 1.5 ms","owner":"http","started":"#Z","until":null,"missed":[]}
            """);
        await PinAsync(StatusOfBothAsync(), """
            200 no-store {"nodes":[{"name":"n1","url":"http://127.0.0.1:#","pid":#,"up":true,"raft":"running",
            "paused":false},{"name":"n2","url":"http://127.0.0.1:#","pid":#,"up":true,"raft":"running","paused":false}],
            "faults":[{"id":"n1-1","kind":"partition","from":[],"to":[],"nodes":[],"groups":[["n1"],["n2"]],
            "amount":null,"text":"splits n1 | n2","owner":"http","started":"#Z","until":"#Z"},{"id":"n1-2",
            "kind":"delay","from":["n1"],"to":["n2"],"nodes":[],"amount":1.5,"text":"delays n1 → n2 by 1.5 ms",
            "owner":"http","started":"#Z","until":null}],"owner":false}
            """);
        await PinAsync(Post("/lab/heal"), """200 no-store {"ended":["n1-1","n1-2"],"missed":[]}""");
        await PinAsync(Post("/lab/nodes/n1/start"), """200 no-store {"ok":true,"fault":null,"missed":[]}""");
        await PinAsync(Post("/lab/news", """{"faults":[]}"""), """
            200  {"name":"n1","pid":#,"running":true,"now":"#Z","faults":[{"id":"n1-1","kind":"partition","from":[],
            "to":[],"nodes":[],"groups":[["n1"],["n2"]],"amount":null,"text":"splits n1 | n2","owner":"http",
            "started":"#Z","until":"#Z","ended":true},{"id":"n1-2","kind":"delay","from":["n1"],"to":["n2"],"nodes":[],
            "amount":1.5,"text":"delays n1 \u2192 n2 by 1.5 ms","owner":"http","started":"#Z","until":null,
            "ended":true}]}
            """);

        Task<HttpResponseMessage> Post(string path, string? json = null) =>
            lab.SendAsync(1, "POST", path, json, (LabAccessCheck.Header, LabAccessCheck.HeaderValue));

        // A status waits only briefly for the other node, and then shows it as down.
        Task<HttpResponseMessage> StatusOfBothAsync() =>
            Wait.ForAsync<HttpResponseMessage>("a response of n2", Wait.Usual, async () =>
            {
                var status = await lab.SendAsync(1, "GET", "/lab/status");
                return (await status.TextAsync()).Contains("\"up\":false", StringComparison.Ordinal) ? null : status;
            });
    }

    [Fact]
    public async Task The_findings_event_keeps_its_text()
    {
        var status = FakeKvorum.Leading with { Members = [FakeKvorum.Leading.Members[0]], MayVote = false };
        using var context = FakeKvorum.Context(new FakeKvorum { Status = status });
        var watch = new FindingsMonitor(context, () => StatusRoutes.OwnReport(context, new(() => 1), SelfReport.Empty));

        var text = Encoding.UTF8.GetString(await watch.ProbeAsync(Cancel));

        Assert.Contains(@"(\u0027kvorum ", text, StringComparison.Ordinal);
        Pin(Wording().Replace(text[text.IndexOf("\"k\"", StringComparison.Ordinal)..].TrimEnd(), "#"), """
            "k":"findings","findings":[{"level":"error","code":"no-quorum","text":"#","advice":"#","nodes":["n1"],
            "advisory":false},{"level":"error","code":"disk-full","text":"#","advice":"#","nodes":["n1"],
            "advisory":false},{"level":"warning","code":"no-vote","text":"#","advice":"#","nodes":["n1"],
            "advisory":false}]}
            """);
    }

    [Fact]
    public void The_member_file_keeps_its_text()
    {
        ServerMember[] members = [new(Odd, 1, new Uri("http://h:1")) { InitialName = "a" }, new("b", 0xAB, null)];
        var note = new MemberMetadata(Odd, 1, ulong.MaxValue, null, members) { Format = 2 };

        Pin(Saved(note), """
            {|  "format": 2,|  "name": "\u00E9\u003C\u0026\u0022\n",|  "node": "0000000000000001",
            |  "cluster": "ffffffffffffffff",|  "token": null,
            |  "members": [|    {|      "name": "\u00E9\u003C\u0026\u0022\n",|      "initialName": "a",
            |      "node": "0000000000000001",|      "peerUrl": "http://h:1"|    },|    {|      "name": "b",
            |      "node": "00000000000000ab",|      "peerUrl": null|    }|  ]|}
            """);
        Pin(Saved(note with { Token = "t", Snapshot = "s+1", Members = [] }), """
            {|  "format": 2,|  "name": "\u00E9\u003C\u0026\u0022\n",|  "node": "0000000000000001",
            |  "cluster": "ffffffffffffffff",|  "token": "t",|  "snapshot": "s\u002B1",|  "members": []|}
            """);

        static string Saved(MemberMetadata note)
        {
            var path = Directory.CreateTempSubdirectory("kvorum-").FullName;
            note.Save(path);
            var (text, loaded) =
                (File.ReadAllText(Path.Combine(path, MemberMetadata.FileName)), MemberMetadata.Load(path));
            Directory.Delete(path, recursive: true);
            Assert.NotNull(loaded);
            Assert.Equal(note.Members, loaded.Members);
            Assert.Equal(note, loaded with { Members = note.Members });
            return text.ReplaceLineEndings("|");
        }
    }

    [Fact]
    public void The_members_of_a_snapshot_keep_their_text()
    {
        var voter = FakeKvorum.Leading.Members[0] with { Address = new(1, Odd, "http://h:1", ["http://h:2"]) };
        var learner = voter with { Node = ulong.MaxValue, IsVoter = false, Address = new(2, "", "http://h:3", []) };

        var rows = SnapshotMember.ToRows([voter, learner]).Select(row => Encoding.UTF8.GetString(row.Value.Span));

        Pin(Encoding.UTF8.GetString(SnapshotMember.ToConfState([voter])), """{"voters":[1],"auto_leave":false}""");
        Pin(string.Concat(rows), """
            {"id":1,"peerURLs":["http://h:1"],"name":"\u00E9\u003C\u0026\u0022\n",
            "clientURLs":["http://h:2"]}{"id":18446744073709551615,"peerURLs":["http://h:3"],"isLearner":true,"name":"",
            "clientURLs":[]}
            """);
    }

    [Fact]
    public void A_status_with_missing_and_unknown_fields_is_read_with_defaults()
    {
        var report = NodeReport.Parse(null, """{"status":{"id":"n1","engine_bytes":7,"new":[{}]}}"""u8.ToArray());

        Assert.Equal(("n1", null, 7, ""), (report.Name, report.Problem, report.StoreBytes, report.Version));
        Assert.Equal((1, 1, 1), (report.ClusterVersion, report.SupportedVersion, report.LeaderPriority));
        Assert.Empty(report.Alarms);
        Assert.Empty(report.Connected);
    }

    [Theory]
    [InlineData("<html>")]
    [InlineData("null")]
    [InlineData("{}")]
    [InlineData("""{"status":null}""")]
    [InlineData("""{"status":"ok"}""")]
    [InlineData("""{"status":{"mirror":{}}}""")]
    [InlineData(
        """{"clusterId":"","node":"","leader":"","term":1,"quorum":1,"failuresTolerated":0,"members":[null]}""")]
    public void Other_text_is_neither_a_status_nor_a_member_list(string text)
    {
        var body = Encoding.UTF8.GetBytes(text);

        Assert.Equal("the response is not a Kvorum node status", NodeReport.Parse(null, body).Problem);
        Assert.Throws<FormatException>(() => MembersReport.Parse(body));
    }

    private static async Task PinAsync(Task<HttpResponseMessage> request, string expected)
    {
        using var response = await request;
        var text = Variable().Replace(await response.TextAsync(), "#");
        Pin($"{(int)response.StatusCode} {response.Headers.CacheControl} {text}", expected);
    }

    private static void Pin(string actual, string expected) => Assert.Equal(expected.ReplaceLineEndings(""), actual);

    /// <summary>What differs between runs: process ids, uptimes, versions, ports and the present time.</summary>
    [GeneratedRegex("""
        (?<="(pid|uptime_seconds)":)\d+ | (?<="version":")[^"]+ | (?<=127\.0\.0\.1:)\d{5}
        | (?<=")2\d{3}-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d{3}(?=Z)|(\.\d+)?(?=\+))
        """, RegexOptions.IgnorePatternWhitespace)]
    private static partial Regex Variable();

    [GeneratedRegex("""(?<="(text|advice)":")[^"]+""")]
    private static partial Regex Wording();

    private sealed class MirrorAndBackups(MirrorStatusPublisher mirror) : IFeature
    {
        public RestRoute[] Routes() => new MirrorRoutes(mirror).Routes();

        public void Describe(NodeReport report, bool isForRoot)
        {
            report.Mirror = MirrorJson.ReportOf(mirror.Current, report.Revision, isForRoot);
            report.Backup = new(Odd, 60, null, null, "x", 1);
        }
    }
}
