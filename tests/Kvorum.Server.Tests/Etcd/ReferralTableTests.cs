using Kvorum.Node;
using Kvorum.Server.Api.Grpc;
using Kvorum.Server.Tests.Health;

namespace Kvorum.Server.Tests.Etcd;

/// <summary>What a node that is not warm does with each kind of call. The manual shows the same table.</summary>
public sealed class ReferralTableTests
{
    /// <summary>The manual describes the last two columns in words.</summary>
    private const int ManualColumns = 6;

    private static readonly (string Title, StartPhase[] Phases, bool HasLeader)[] Columns =
    [
        ("Starting", [StartPhase.Starting], false),
        ("Catching up", [StartPhase.HeardLeader, StartPhase.CatchingUp], true),
        ("No leader", [StartPhase.NoLeader], false),
        ("Only heartbeats", [StartPhase.OnlyHeartbeats], true),
        ("Beside a rival", [StartPhase.BesideRival], false),
        ("Paused", [StartPhase.Paused], false),
        ("Still catching up", [StartPhase.StillCatchingUp], true),
        ("Serves no data", [StartPhase.Withdrawn], true),
    ];

    private static readonly CallFacts Other = new(EtcdMethods.Of("KV/Put"));
    private static readonly CallFacts DotNet = Other with { IsKvorumClient = true };
    private static readonly CallFacts Go = Other with { IsGoClient = true };
    private static readonly CallFacts StrictGo = Go with { RequiresLeader = true };
    private static readonly CallFacts HurriedGo =
        Go with { Timeout = TimeSpan.FromSeconds(2), TimeLeft = TimeSpan.FromSeconds(2) };

    private static readonly Row[] Rows =
    [
        new("Go, unary, with a deadline of 2 s", HurriedGo, "KV/Put KV/Range Lease/LeaseGrant",
            "1.8 s | 1.8 s | 80 ms | 1.8 s | 80 ms | 100 ms | close, 1.8 s | 100 ms"),
        new("Go, a call that it repeats", Go,
            "KV/Range Lease/LeaseGrant Lease/LeaseRevoke Lease/LeaseTimeToLive Lease/LeaseLeases Maintenance/Alarm "
            + "Auth/UserGet Auth/UserList Auth/RoleGet Auth/RoleList",
            "5 s | 5 s | 5 s | 5 s | 5 s | 100 ms | close, 5 s | 100 ms"),
        new("Go, any other unary call", Go,
            "KV/Put KV/Txn KV/DeleteRange KV/Compact Lock/Lock Lock/Unlock Election/Campaign Election/Proclaim "
            + "Election/Leader Election/Resign Cluster/MemberAdd Cluster/MemberRemove Cluster/MemberUpdate "
            + "Cluster/MemberPromote Auth/AuthStatus Auth/AuthEnable Auth/AuthDisable Auth/UserAdd Auth/UserDelete "
            + "Auth/UserChangePassword Auth/UserGrantRole Auth/UserRevokeRole Auth/RoleAdd Auth/RoleDelete "
            + "Auth/RoleGrantPermission Auth/RoleRevokePermission",
            "5 s | 5 s | 50 ms | 5 s | 50 ms | 100 ms | close, 5 s | 100 ms"),
        new("Go, a read that requires a leader", StrictGo, "KV/Range",
            "serve | 5 s | close, serve | 5 s | 5 s | 100 ms | close, 5 s | 100 ms"),
        new("Go, any other unary call that requires a leader", StrictGo, "KV/Put Lease/LeaseGrant",
            "serve | 5 s | close, serve | 5 s | 50 ms | 100 ms | close, 5 s | 100 ms"),
        new("Go, a local read", Go, "KV/Range",
            "serve | serve | serve | serve | 5 s | 100 ms | serve | 100 ms", IsLocal: true),
        new("Go, a watch", Go, "Watch/Watch",
            "serve | serve | 100 ms, counted | 100 ms, counted | 100 ms | 100 ms | serve | 100 ms"),
        new("Go, lease renewals", Go, "Lease/LeaseKeepAlive Election/Observe",
            "serve | serve | 100 ms | 100 ms | 100 ms | 100 ms | serve | 100 ms"),
        new("Go, a login, with authentication on", Go, "Auth/Authenticate",
            "serve | 5 s | serve | 5 s | serve | 100 ms | close, 5 s | serve", HasPasswords: true),
        new("Go, a login, with authentication off", Go, "Auth/Authenticate",
            "serve | 5 s | serve | 5 s | 50 ms | 100 ms | close, 5 s | 100 ms"),
        new("Go, a login, while the users are unknown", Go, "Auth/Authenticate",
            "5 s | 5 s | 50 ms | 5 s | 50 ms | 100 ms | close, 5 s | 100 ms", IsAuthKnown: false),
        new("Kvorum, a local read", DotNet, "KV/Range KV/RangeStream KV/Txn",
            "serve | serve | serve | serve | 100 ms | 100 ms | serve | 100 ms", IsLocal: true),
        new("Kvorum, a watch", DotNet, "Watch/Watch",
            "serve | serve | 100 ms | refuse, counted | 100 ms | 100 ms | serve | 100 ms"),
        new("Kvorum, any other call", DotNet, "KV/Put KV/Range Lease/LeaseGrant",
            "serve | serve | 100 ms | 100 ms | 100 ms | 100 ms | close, serve | 100 ms"),
        new("another client", Other, "KV/Put KV/Range",
            "serve | serve | close, serve | close, serve | 100 ms | 100 ms | close, serve | 100 ms"),
        new("the status, a local member list or a local backup", Go,
            "Cluster/MemberList Maintenance/Status Maintenance/Snapshot Maintenance/Hash Maintenance/HashKV "
            + "Maintenance/Defragment Maintenance/MoveLeader Maintenance/Downgrade Health/Check Health/Watch "
            + "ServerReflection/ServerReflectionInfo",
            "serve | serve | serve | serve | serve | serve | serve | serve", IsLocal: true),
    ];

    public static TheoryData<string> Titles => [.. Rows.Select(row => row.Title)];

    [Theory]
    [MemberData(nameof(Titles))]
    public void Each_phase_decides_as_the_table_says(string title)
    {
        var row = Rows.Single(one => one.Title == title);

        Assert.All(row.Methods.Split(' '), method => Assert.Equal(row.Cells, CellsOf(row, method)));
    }

    [Fact]
    public void The_table_has_every_method_and_every_phase()
    {
        Assert.Empty(EtcdMethods.All.Select(EtcdMethods.NameOf).Except(Rows.SelectMany(row => row.Methods.Split(' '))));
        Assert.Equal([StartPhase.Warm], Enum.GetValues<StartPhase>().Except(Columns.SelectMany(one => one.Phases)));
    }

    [Fact]
    public void The_manual_shows_the_table()
    {
        static string Line(string title, IEnumerable<string> cells) =>
            $"| {title} | {string.Join(" | ", cells.Take(ManualColumns))} |\n";

        GeneratedPage.AssertCurrent(
            "docs/behaviour.md", "<!-- referrals -->\n", "<!-- /referrals -->",
            Line("Call", Columns.Select(column => column.Title))
            + $"|---|{string.Concat(Enumerable.Repeat("---|", ManualColumns))}\n"
            + string.Concat(Rows.Select(row => Line(row.Title, row.Cells.Split(" | "))))
            + Line("The node [closes connections](#closing-connections)", Columns.Select(
                column => column.Phases.Any(ReferralRules.ClosesConnections) ? "yes" : "no")));
    }

    [Fact]
    public void Only_a_detached_or_late_node_closes_connections() => Assert.Equal(
        "NoLeader OnlyHeartbeats StillCatchingUp BesideRival Paused Withdrawn",
        string.Join(' ', Enum.GetValues<StartPhase>().Where(ReferralRules.ClosesConnections)));

    [Theory]
    [InlineData(nameof(LocalData.Outdated), true)]
    [InlineData(nameof(LocalData.Blank), true)]
    [InlineData(nameof(LocalData.Current), false)]
    public void A_detached_node_serves_nothing_from_a_state_that_it_cannot_trust(string data, bool isAuthKnown)
    {
        var verdicts =
            from phase in (StartPhase[])[StartPhase.NoLeader, StartPhase.OnlyHeartbeats]
            from client in (CallFacts[])[Go, DotNet]
            from method in "KV/Range KV/RangeStream KV/Txn Watch/Watch".Split(' ')
            select ReferralRules.Decide(
                Moment.Arrival, new(new(phase, Enum.Parse<LocalData>(data), isAuthKnown)),
                client with { Method = EtcdMethods.Of(method) }, FakeKvorum.Options).Verdict;

        Assert.Equal([Verdict.WaitWhileDetached], verdicts.Distinct());
    }

    private static string CellsOf(Row row, string method) => string.Join(" | ",
        from column in Columns
        let cells =
            from phase in column.Phases
            select CellOf(
                row, row.Client with { Method = EtcdMethods.Of(method) },
                new(new(phase, LocalData.Current, row.IsAuthKnown))
                {
                    HasLeader = column.HasLeader,
                    DelaysWrites = !phase.ServesNoData,
                    HasPasswords = row.HasPasswords,
                })
        select string.Join(" or ", cells.Distinct()));

    /// <summary>Describes the first check that holds the call up.</summary>
    private static string CellOf(Row row, CallFacts call, NodeFacts node)
    {
        // A login asks the leader for the users if there is one, or if the node does not know them.
        Moment[] moments = call.Method.Need is Need.Passwords
            ? node.HasLeader || !row.IsAuthKnown ? [Moment.Arrival, Moment.Authorization] : [Moment.Arrival]
            : row.IsLocal || call.Method.IsStreaming ? [Moment.Arrival] : [Moment.Arrival, Moment.Request];
        var decision = moments.Select(moment => ReferralRules.Decide(moment, node, call, FakeKvorum.Options))
            .FirstOrDefault(one => one.Verdict is not Verdict.Serve);
        var passes = decision.Verdict is Verdict.CloseAndServe
            || (decision.Verdict is Verdict.WaitWhileDetached && !node.Start.Phase.IsDetached);
        return passes ? $"close, {TextOf(ReferralRules.DuringWarmUp(node, call, FakeKvorum.Options))}"
            : decision.Verdict is Verdict.CountWatch ? $"{TextOf(decision)}, counted"
            : TextOf(decision);
    }

    private static string TextOf(ReferralDecision decision) => decision switch
    {
        { Verdict: Verdict.Serve } => "serve",
        { Wait.Ticks: <= 0 } => "refuse",
        { Wait.TotalSeconds: >= 1 and var seconds } => FormattableString.Invariant($"{seconds} s"),
        _ => $"{decision.Wait.Milliseconds} ms",
    };

    /// <param name="Methods">The methods to which the row applies, with spaces between them.</param>
    /// <param name="Cells">The decision for each column: serve, refuse, or the wait before a refusal.</param>
    private sealed record Row(
        string Title, CallFacts Client, string Methods, string Cells, bool IsLocal = false, bool HasPasswords = false,
        bool IsAuthKnown = true);
}
