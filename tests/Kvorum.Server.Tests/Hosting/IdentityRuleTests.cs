using Kvorum.Server.Cluster;
using Kvorum.Server.Documents;
using Kvorum.Server.Peers;
using Kvorum.Server.Settings;

namespace Kvorum.Server.Tests.Hosting;

/// <summary>Crosses a directory's origin with its member's history and its former cluster's state.</summary>
public sealed class IdentityRuleTests
{
    private const ulong OldCluster = 0xA;
    private const ulong NewCluster = 0xB;

    public enum Origin
    {
        /// <summary>Also a forced cluster: the source lists the members as they are.</summary>
        RecentBackup,
        FirstDayBackup,
        Archive,
        UnrelatedBackup,
        CopyElsewhere,
        Empty,
    }

    public enum History
    {
        Initial,
        Joined,
        Moved,
    }

    /// <summary>What a member does from the new node's start on.</summary>
    private enum State
    {
        Down,
        Runs,
        Returns,
    }

    public static MatrixTheoryData<Origin, History, int> Pasts { get; } =
        new(Enum.GetValues<Origin>(), Enum.GetValues<History>(), [3, 5]);

    [Theory]
    [MemberData(nameof(Pasts))]
    public void The_newcomer_is_refused_exactly_if_it_reaches_a_working_cluster_that_lists_it(
        Origin origin, History history, int size) => Assert.All(World.All(origin, history, size), world =>
        {
            var isNew = origin is not Origin.Empty;
            var mustYield = isNew && origin is not Origin.CopyElsewhere && world.OldWorks && world.IsReachableAtStart
                && !world.IsUnused;

            Assert.Equal(mustYield, world.AtStart(overrides: false).Contains(IdentityVerdict.YieldToPredecessor));
            Assert.DoesNotContain(IdentityVerdict.YieldToPredecessor, world.AtStart(overrides: true));
        });

    [Theory]
    [MemberData(nameof(Pasts))]
    public void A_majority_that_has_kept_working_never_stops_and_both_sides_report(
        Origin origin, History history, int size) =>
        Assert.All(World.All(origin, history, size).Where(world => world.OldWorks), world =>
        {
            var isSplit = world.NewLeads && origin is not Origin.CopyElsewhere;
            var expected = isSplit ? IdentityVerdict.Report : IdentityVerdict.Serve;

            Assert.All(world.Present, node => Assert.Equal(expected, world.VerdictOf(node)));
            Assert.Equal(origin is not Origin.CopyElsewhere, world.WhileRunning().Length > 0);
            Assert.All(world.WhileRunning(), verdict => Assert.Equal(
                world.IsUnused ? IdentityVerdict.WaitForMembers : IdentityVerdict.Report, verdict));
        });

    [Theory]
    [MemberData(nameof(Pasts))]
    [Trait("Campaign", "sample")]
    public void Former_members_stop_exactly_after_a_real_replacement(Origin origin, History history, int size) =>
        Assert.All(World.All(origin, history, size).Where(world => !world.OldWorks), world =>
        {
            var isReplaced = world.NewLeads && origin is Origin.RecentBackup or Origin.FirstDayBackup or Origin.Archive
                && !world.CanResume;

            Assert.All(world.Present, node =>
                Assert.Equal(isReplaced, world.VerdictOf(node) is IdentityVerdict.YieldToSuccessor));
        });

    [Theory]
    [MemberData(nameof(Pasts))]
    [Trait("Campaign", "sample")]
    public void One_member_that_remembers_a_split_keeps_the_others_running(Origin origin, History history, int size) =>
        Assert.All(
            World.All(origin, history, size).SelectMany(one => one.Present.Select(node => one with { Witness = node })),
            world => Assert.DoesNotContain(IdentityVerdict.YieldToSuccessor, world.Present.Select(world.VerdictOf)));

    [Theory]
    [InlineData(false, false, "Report")]
    [InlineData(false, true, "YieldToDuplicate")]
    [InlineData(true, false, "Report")]
    [InlineData(true, true, "Report")]
    public void A_duplicate_stops_only_if_the_other_alone_has_a_leader(bool leads, bool otherLeads, string verdict)
    {
        var own = new OwnIdentity(IdentityPhase.Running, OldCluster, 1, Url(1))
        {
            HasLeader = leads,
            Process = new(1, HasWorked: true, []),
        };
        var other = new Respondent(new(ContactReason.Duplicate, "n1", 1, Url(9)), OldCluster, 1, 7, new(2, true, []))
        {
            Members = otherLeads ? [] : null,
        };

        Assert.Equal(verdict, $"{Decide(own, other, [])}");

        // After a crash, a member is connected for a moment to the process that this one follows.
        Assert.Equal(IdentityVerdict.Serve, Decide(own, other with { Process = own.Process }, []));
    }

    [Theory]
    [InlineData("n2", false, "Report")]
    [InlineData("n2", true, "Serve")]
    [InlineData("staging", false, "Serve")]
    public void A_configured_address_may_serve_another_purpose(string name, bool wasRemoved, string verdict)
    {
        var own = new OwnIdentity(IdentityPhase.Running, OldCluster, 1, Url(1)) { Removed = wasRemoved ? [2] : [] };
        var other = new Respondent(new(ContactReason.Expected, "n2", 2, Url(2)), NewCluster, 5, 7, ProcessLine.None)
        {
            Members = [new(name, 5, Url(2))],
        };

        Assert.Equal(verdict, $"{Decide(own, other, [])}");
    }

    [Theory]
    [InlineData(false, false, "Serve")]
    [InlineData(true, true, "Serve")]
    [InlineData(true, false, "YieldToPredecessor")]
    public void A_member_without_a_leader_only_upholds_an_earlier_refusal(bool wasRefused, bool ignores, string verdict)
    {
        var own = new OwnIdentity(IdentityPhase.FirstStart, NewCluster, 1, Url(1))
        {
            Process = ProcessLine.None with { SplitClusters = wasRefused ? [OldCluster] : [] },
            IgnoresRunningCluster = ignores,
        };
        var other = new Respondent(new(ContactReason.Expected, "n2", 2, Url(2)), OldCluster, 2, 7, ProcessLine.None);

        Assert.Equal(verdict, $"{Decide(own, other, [])}");
    }

    [Theory]
    [InlineData("has grown", "Serve")]
    [InlineData("is called by a node without a leader", "Serve")]
    [InlineData("has shrunk", "Report")]
    [InlineData("was restored", "Report")]
    [InlineData("ignores the cluster", "Report")]
    [InlineData("is not listed", "Report")]
    [InlineData("is listed", "Pause")]
    [InlineData("is paused, and the cluster is without a leader", "Pause")]
    public void Only_a_node_that_began_empty_and_was_always_alone_pauses(string node, string verdict)
    {
        ServerMember[] members = [new("n1", 1, Url(1)), new("n2", 2, Url(2))];
        var own = new OwnIdentity(IdentityPhase.Running, OldCluster, 1, Url(1))
        {
            Members = node == "has grown" ? members : members[..1],
            Removed = node == "has shrunk" ? [3] : [],
            IsFounder = node != "was restored",
            IgnoresRunningCluster = node == "ignores the cluster",
            IsPaused = node.Contains("paused"),
        };
        var other = new Respondent(new(ContactReason.Caller, "2", 2, Url(2)), OldCluster, 2, 7, ProcessLine.None)
        {
            Members = node.Contains("without a leader") ? null : node == "is not listed" ? members[1..] : members,
        };

        Assert.Equal(verdict, $"{Decide(own, other, [])}");
    }

    [Fact]
    public void The_longest_claim_and_process_line_fit_a_handshake()
    {
        var former = Enumerable.Range(1, 64).Select(i => ServerMember.Of("n", 1, $"https://{new string('h', 60)}{i}"));
        var note = new MemberMetadata(new('n', 255), 1, NewCluster, "", []) { Snapshot = "" }.WithFormerMembers(former);
        var line = new ProcessLine(1, true, [.. Enumerable.Repeat(ulong.MaxValue, SplitRecord.ClustersMax)]);

        var reason = ReplacementClaim.Of(note, Url(1), 1)!.ToReason(OldCluster, DateTimeOffset.MaxValue);

        Assert.InRange(reason.Length, 0, PeerLimits.TextBytesMax);
        Assert.Equal(note.Name, ReplacementClaim.Parse(reason)?.Name);
        Assert.Equal(line.SplitClusters, ProcessLine.Split(line.Text).Line.SplitClusters);
    }

    private static Uri Url(int host) => new($"http://host{host}:2380");

    /// <summary>Tells the rule of a leader only if it would have asked.</summary>
    private static IdentityVerdict Decide(OwnIdentity own, Respondent other, Respondent[] all) => IdentityRule.Decide(
        own, other with { Members = null } is var mute && IdentityRule.NeedsLeaderOf(own, mute) ? other : mute, all);

    /// <summary>The new node takes the place of member 0. The others are numbered from 1.</summary>
    /// <param name="HaveElected">The members that return have elected a leader while they asked.</param>
    private sealed record World(
        Origin Origin, History History, State[] Others, bool IsReachableAtStart, bool NewLeads, bool HaveElected,
        int ClockDays)
    {
        /// <summary>The member that has recorded the split; 0 for none.</summary>
        public int Witness { get; init; }

        public bool IsUnused => !NewLeads && Origin is not Origin.Empty;

        public bool OldWorks => IsMajority(Others.Count(state => state is State.Runs));

        /// <summary>A member has run throughout, and is part of a majority again.</summary>
        public bool CanResume => Others.Contains(State.Runs) && IsMajority(Present.Count());

        public IEnumerable<int> Present => Enumerable.Range(1, Others.Length).Where(i => Others[i - 1] != State.Down);

        private ServerMember[] FirstDay => [.. Enumerable.Range(0, Others.Length + 1).Select(Initial)];

        private ServerMember[] Members =>
        [
            History switch
            {
                History.Joined => new("joined", 99, Url(50)),
                History.Moved => Initial(0) with { PeerUrl = Url(50) },
                _ => Initial(0),
            },
            .. FirstDay[1..],
        ];

        private ServerMember Newcomer => new(
            Members[0].Name, History is History.Joined ? 98 : Members[0].Node,
            Origin is Origin.CopyElsewhere ? Url(60) : Members[0].PeerUrl);

        private MemberMetadata Note => new(Newcomer.Name, Newcomer.Node, NewCluster, "token", [Newcomer])
        {
            Snapshot = Origin is Origin.Empty ? null : "hash",
            FormerMembers = Origin switch
            {
                Origin.RecentBackup or Origin.CopyElsewhere => Members,
                Origin.FirstDayBackup => FirstDay,
                Origin.UnrelatedBackup => [.. FirstDay.Select((member, i) => member with { PeerUrl = Url(70 + i) })],
                _ => [],
            },
        };

        public static IEnumerable<World> All(Origin origin, History history, int size) =>
            from others in Enumerable.Range(1, size - 1).Aggregate(
                (IEnumerable<State[]>)[[]],
                (all, _) => all.SelectMany(states => Enum.GetValues<State>().Select(one => (State[])[.. states, one])))
            from isReachable in (bool[])[false, true]
            from newLeads in (bool[])[false, true]
            from haveElected in (bool[])[false, true]
            from clockDays in (int[])[-400, 400]
            select new World(origin, history, others, isReachable, newLeads, haveElected, clockDays);

        public IdentityVerdict[] AtStart(bool overrides) => NewcomersVerdicts(
            Origin is Origin.Empty ? IdentityPhase.Start : IdentityPhase.FirstStart, overrides,
            Present.Where(node => IsReachableAtStart && Others[node - 1] is State.Runs));

        /// <summary>A copy asks nobody once it runs.</summary>
        public IdentityVerdict[] WhileRunning() =>
            NewcomersVerdicts(IdentityPhase.Running, overrides: false, Origin is Origin.CopyElsewhere ? [] : Present);

        public IdentityVerdict VerdictOf(int node)
        {
            if (Origin is Origin.CopyElsewhere)
            {
                return IdentityVerdict.Serve; // Nobody responds at member 0's address.
            }

            var (called, address) = (Members[0], Members[0].PeerUrl!);
            var reason = ReplacementClaim.Of(Note, address, called.Node)
                ?.ToReason(OldCluster, DateTimeOffset.UnixEpoch.AddDays(20_000 + ClockDays));
            var contact = new Contact(ContactReason.Member, called.Name, called.Node, address)
            {
                Claim = ReplacementClaim.Parse(reason ?? ""),
            };
            var newcomer = new Respondent(contact, NewCluster, Newcomer.Node, 1, new(1, NewLeads, []))
            {
                Members = NewLeads ? [Newcomer] : null,
            };
            var own = new OwnIdentity(IdentityPhase.Running, OldCluster, Members[node].Node, Members[node].PeerUrl!)
            {
                Process = ProcessOf(node),
                HasLeader = HaveElected && IsMajority(Present.Count()),
                Members = Members,
                Voters = [.. Members.Select(member => member.Node)],
            };
            var peers = Present.Where(peer => peer != node).Select(peer => Old(peer, ContactReason.Member));
            return Decide(own, newcomer, [newcomer, .. peers]);
        }

        public override string ToString() =>
            $"{string.Join(' ', Others)}; {new { IsReachableAtStart, NewLeads, HaveElected, ClockDays, Witness }}";

        private static ServerMember Initial(int node) => new($"n{node}", (ulong)node + 1, Url(node));

        private bool IsMajority(int count) => 2 * count > Others.Length + 1;

        private ProcessLine ProcessOf(int node) =>
            new((ulong)node + 10, Others[node - 1] is State.Runs, node == Witness ? [NewCluster] : []);

        private Respondent Old(int node, ContactReason reason) => new(
            Contact.Of(reason, [Members[node]]).Single(), OldCluster, Members[node].Node, 1, ProcessOf(node));

        private IdentityVerdict[] NewcomersVerdicts(IdentityPhase phase, bool overrides, IEnumerable<int> nodes)
        {
            var own = new OwnIdentity(phase, NewCluster, Newcomer.Node, Newcomer.PeerUrl!)
            {
                HasLeader = NewLeads,
                IsUnused = IsUnused,
                IgnoresRunningCluster = overrides,
            };
            var members = OldWorks ? Members : null;
            Respondent[] all = [.. nodes.Select(node => Old(node, ContactReason.Expected) with { Members = members })];
            return [.. all.Select(other => Decide(own, other, all))];
        }
    }
}
