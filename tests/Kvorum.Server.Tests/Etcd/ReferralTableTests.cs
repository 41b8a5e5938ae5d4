using Kvorum.Server.Grpc;
using Kvorum.Server.Tests.Health;
using V3 = Kvorum.Protocol.Etcd;

namespace Kvorum.Server.Tests.Etcd;

/// <summary>What a node that cannot serve does with each kind of call. The manual shows the same table.</summary>
public sealed class ReferralTableTests
{
    private static readonly NodeFacts Starting = new() { IsWarmingUp = true, HasLocalData = true, IsAuthKnown = true };
    private static readonly NodeFacts Overdue = Starting with { IsOverdue = true };

    private static readonly (string Title, NodeFacts Node)[] Columns =
    [
        ("Starting", Starting),
        ("Catching up", Starting with { HasLeader = true, HasHadLeader = true }),
        ("No leader", Overdue with { Detachment = Detachment.NoLeaderSinceStart }),
        ("Only heartbeats",
            Overdue with { Detachment = Detachment.NoLeaderSinceStart, HasLeader = true, HasHadLeader = true }),
        ("Beside a rival", Overdue with { Detachment = Detachment.BesideRival }),
        ("Paused", Overdue with { Detachment = Detachment.Paused, IsWarmingUp = false }),
    ];

    private static readonly CallFacts Other = new(MethodOf("KV/Put"));
    private static readonly CallFacts DotNet = Other with { IsKvorumClient = true };
    private static readonly CallFacts Go = Other with { IsGoClient = true };
    private static readonly CallFacts StrictGo = Go with { RequiresLeader = true };
    private static readonly CallFacts HurriedGo =
        Go with { Timeout = TimeSpan.FromSeconds(2), TimeLeft = TimeSpan.FromSeconds(2) };

    private static readonly Row[] Rows =
    [
        new("Go, unary, with a deadline of 2 s", HurriedGo, "KV/Put KV/Range Lease/LeaseGrant",
            "1.8 s | 1.8 s | 80 ms | 1.8 s | 80 ms | 100 ms"),
        new("Go, a call that it repeats", Go,
            "KV/Range Lease/LeaseGrant Lease/LeaseRevoke Lease/LeaseTimeToLive Lease/LeaseLeases Maintenance/Alarm "
            + "Auth/UserGet Auth/UserList Auth/RoleGet Auth/RoleList",
            "5 s | 5 s | 5 s | 5 s | 5 s | 100 ms"),
        new("Go, any other unary call", Go, "KV/Put KV/Txn KV/DeleteRange Lock/Lock",
            "5 s | 5 s | 50 ms | 5 s | 50 ms | 100 ms"),
        new("Go, a read that requires a leader", StrictGo, "KV/Range",
            "serve | 5 s | serve | 5 s | 5 s | 100 ms"),
        new("Go, any other unary call that requires a leader", StrictGo, "KV/Put Lease/LeaseGrant",
            "serve | 5 s | serve | 5 s | 50 ms | 100 ms"),
        new("Go, a local read", Go, "KV/Range",
            "serve | serve | serve | serve | 5 s | 100 ms", IsLocal: true),
        new("Go, a watch", Go, "Watch/Watch",
            "serve | serve | 100 ms, counted | 100 ms, counted | 100 ms | 100 ms", IsStream: true),
        new("Go, lease renewals", Go, "Lease/LeaseKeepAlive",
            "serve | serve | 100 ms | 100 ms | 100 ms | 100 ms", IsStream: true),
        new("Kvorum, a local read", DotNet, "KV/Range KV/Txn",
            "serve | serve | serve | serve | 100 ms | 100 ms", IsLocal: true),
        new("Kvorum, a watch", DotNet, "Watch/Watch",
            "serve | serve | 100 ms | refuse, counted | 100 ms | 100 ms", IsStream: true),
        new("Kvorum, any other call", DotNet, "KV/Put KV/Range Lease/LeaseGrant",
            "serve | serve | 100 ms | 100 ms | 100 ms | 100 ms"),
        new("another client", Other, "KV/Put KV/Range",
            "serve | serve | serve | serve | 100 ms | 100 ms"),
        new("the status, a local member list or a local backup", Go, "Maintenance/Status Cluster/MemberList",
            "serve | serve | serve | serve | serve | serve", IsLocal: true),
    ];

    public static TheoryData<string> Titles => [.. Rows.Select(row => row.Title)];

    [Theory]
    [MemberData(nameof(Titles))]
    public void Each_state_decides_as_the_table_says(string title)
    {
        var row = Rows.Single(one => one.Title == title);

        Assert.All(row.Methods.Split(' '), method =>
        {
            var call = row.Client with { Method = MethodOf(method, row.IsStream) };
            Assert.Equal(row.Cells, string.Join(" | ", Columns.Select(column => CellOf(row, call, column.Node))));
        });
    }

    [Fact]
    public void The_manual_shows_the_table() => GeneratedPage.AssertCurrent(
        "docs/behaviour.md", "<!-- referrals -->\n", "<!-- /referrals -->",
        $"| Call | {string.Join(" | ", Columns.Select(column => column.Title))} |\n"
        + $"|---|{string.Concat(Columns.Select(_ => "---|"))}\n"
        + string.Concat(Rows.Select(row => $"| {row.Title} | {row.Cells} |\n")));

    /// <summary>The referral skips its rules on such a node.</summary>
    [Fact]
    public void A_warm_node_that_is_not_paused_serves_every_call()
    {
        var decisions =
            from row in Rows
            from method in row.Methods.Split(' ')
            from moment in Enum.GetValues<Moment>()
            from hasLeader in (bool[])[false, true]
            select ReferralRules.Decide(
                moment, new() { HasLeader = hasLeader, HasHadLeader = true },
                row.Client with { Method = MethodOf(method, row.IsStream) }, FakeKvorum.Options);

        Assert.Equal([ReferralDecision.Serve], decisions.Distinct());
    }

    /// <summary>Describes the first check that holds the call up.</summary>
    private static string CellOf(Row row, CallFacts call, NodeFacts node)
    {
        Moment[] moments = row.IsLocal || row.IsStream ? [Moment.Arrival] : [Moment.Arrival, Moment.Request];
        var decision = moments.Select(moment => ReferralRules.Decide(moment, node, call, FakeKvorum.Options))
            .FirstOrDefault(one => one.Verdict is not Verdict.Serve);
        var text = decision switch
        {
            { Verdict: Verdict.Serve or Verdict.CloseAndServe } => "serve",
            { Verdict: Verdict.Refuse } => "refuse",
            { Wait.TotalSeconds: >= 1 and var seconds } => FormattableString.Invariant($"{seconds} s"),
            _ => $"{decision.Wait.Milliseconds} ms",
        };
        return decision.IsCounted ? $"{text}, counted" : text;
    }

    private static GrpcMethod MethodOf(string path, bool isStream = false)
    {
        var (service, name) = ($"etcdserverpb.{path.Split('/')[0]}", path.Split('/')[1]);
        return isStream
            ? GrpcMethod.Stream<V3.PutRequest, V3.PutResponse>(
                service, name, V3.PutRequest.Parser, (_, _, _) => Task.CompletedTask)
            : GrpcMethod.Unary<V3.PutRequest, V3.PutResponse>(service, name, V3.PutRequest.Parser, (_, _) => default);
    }

    /// <param name="Methods">The methods to which the row applies, with spaces between them.</param>
    /// <param name="Cells">The decision for each column: serve, refuse, or the wait before a refusal.</param>
    private sealed record Row(
        string Title, CallFacts Client, string Methods, string Cells, bool IsLocal = false, bool IsStream = false);
}
