using Kvorum.Server.Documents;
using Kvorum.Server.Health;
using Kvorum.Server.Hosting.Doctor;

namespace Kvorum.Commands.Tests.Doctor;

/// <summary>Reports in, findings out.</summary>
public sealed class DiagnosisTests
{
    [Fact]
    public void A_healthy_cluster_has_no_finding() =>
        Assert.Empty(Diagnosis.Of(Ward.Checkup(Ward.Node(1), Ward.Node(2), Ward.Node(3))));

    [Fact]
    public void Uncompacted_history_is_reported_at_half_the_quota_with_the_setting()
    {
        var filling = Ward.Node(2) with { LiveBytes = 520 << 20, Revision = 9_000, KeyCount = 100 };
        Assert.Contains("--auto-compaction-retention", Only(filling).ToDo, StringComparison.Ordinal);
        Assert.Equal("history-uncompacted", Only(filling with { CompactedRevision = 1_000 }).Code);
        Assert.All(
            [
                filling with { LiveBytes = 500 << 20 }, filling with { StoreBytesMax = null },
                filling with { CompactedRevision = 8_950 },
            ],
            node => Assert.Empty(Diagnosis.Of(Ward.Checkup(Ward.Node(1), node, Ward.Node(3)))));
    }

    [Fact]
    public void A_member_that_drops_history_which_others_keep_is_reported()
    {
        var keeping = Ward.Node(1) with { ClusterVersion = 5, SupportedVersion = 5 };
        var trimming = Ward.Node(2) with { ClusterVersion = 5, SupportedVersion = 5, TrimsHistory = true };
        Assert.Equal(["n2"], Assert.Single(Of(keeping, trimming)).Nodes);
        Assert.Empty(Of(keeping with { TrimsHistory = true }, trimming));
        Assert.Empty(Of(keeping with { ClusterVersion = 4 }, trimming));

        static IEnumerable<Finding> Of(params NodeReport[] nodes) =>
            Diagnosis.Of(Ward.Checkup(nodes)).Where(finding => finding.Code == "retention-differs");
    }

    [Fact]
    public void A_node_with_fewer_certificate_checks_is_reported_unless_its_release_reports_none()
    {
        var strict = Checking(1, ("trusted-ca-file", 1), ("client-crl-file", 2));
        var behind = Checking(2, ("trusted-ca-file", 1), ("client-crl-file", 1));
        Assert.Equal(
            [
                "Callers that n1 refuses because of --trusted-ca-file are admitted by n3.",
                "Callers that n1 refuses because of --client-crl-file are admitted by n2, n3.",
            ],
            Diagnosis.Of(Ward.Checkup(strict, behind, Checking(3))).Select(finding => finding.What));
        Assert.Empty(
            Diagnosis.Of(Ward.Checkup(strict, Ward.Node(2) with { TlsChecks = strict.TlsChecks }, Ward.Node(3))));

        static NodeReport Checking(int number, params (string, long)[] checks) =>
            Ward.Node(number) with { TlsChecks = checks.ToDictionary() };
    }

    [Fact]
    public void The_summary_names_a_leader_that_any_node_knows_or_reports_an_election()
    {
        var unaware = Ward.Node(1) with { Leader = null };
        Assert.Equal(
            "Nothing is wrong: n2 is the leader; n1, n2 responded.",
            Diagnosis.Summary(Ward.Checkup(unaware, Ward.Node(2) with { Leader = "n2" })));
        Assert.Equal("A leader is being elected. Nothing else is wrong.", Diagnosis.Summary(Ward.Checkup(unaware)));
    }

    [Fact]
    public void Each_ill_gets_its_own_finding()
    {
        var well = Ward.Node(2);
        Assert.Equal("node-stopped", Only(well with { State = "Stopped" }).Code);
        Assert.Equal("alarm-nospace", Only(well with { Alarms = ["NOSPACE"] }).Code);
        Assert.Equal("alarm-corrupt", Only(well with { Alarms = ["CORRUPT"] }).Code);
        Assert.Equal("quota-nearly-used", Only(well with { LiveBytes = 1000L << 20 }).Code);
        Assert.Equal("disk-full", Only(well with { DiskFreeBytes = 1 << 20 }).Code);
        Assert.Equal("disk-nearly-full", Only(well with { DiskFreeBytes = 100 << 20 }).Code);
        Assert.Equal("versions-differ", Only(well with { Version = "1.0.1" }).Code);
        Assert.Equal("state-differs", Only(well with { StateHash = "other" }).Code);
        Assert.Equal("stuck", Only(well with { AppliedIndex = 10_000, StateHashIndex = 10_000 }).Code);

        var voteless = Only(well with { MayVote = false, NoVoteReason = "its directory is new" });
        Assert.Equal(("no-vote", "n2"), (voteless.Code, voteless.Nodes.Single()));
        Assert.Contains("its directory is new", voteless.What, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("other same same", "n1", "n1 does not have the same state as n2, n3 at log index 50000.")]
    [InlineData("same same other", "n3", "n3 does not have the same state as n1, n2 at log index 50000.")]
    [InlineData("a b c", "n1 n2 n3", "n1, n2, n3 do not have the same state at log index 50000.")]
    public void A_member_that_differs_from_a_majority_is_named(string hashes, string nodes, string what)
    {
        var voters = new Dictionary<string, string> { ["n1"] = "voter", ["n2"] = "voter", ["n3"] = "voter" };
        var reports = hashes.Split(' ')
            .Select((hash, i) => Ward.Node(i + 1) with { StateHash = hash, MemberKinds = voters });

        var finding = Assert.Single(Diagnosis.Of(Ward.Checkup([.. reports])));

        Assert.Equal((Severity.Broken, $"state-differs {nodes}", what), (finding.Severity, finding.Key, finding.What));
    }

    [Fact]
    public void A_mirror_that_stands_still_falls_behind_or_is_written_by_others_is_told()
    {
        var mirror = new MirrorReport("redis://127.0.0.1:6379/0", "following", null, null, 100, 0);
        var well = Ward.Node(2) with { Mirror = mirror };
        Assert.Empty(Diagnosis.Of(Ward.Checkup(Ward.Node(1), well, Ward.Node(3))));

        var full = Only(well with { Mirror = mirror with { State = "full", Problem = "it has no room" } });
        Assert.Equal(("mirror-down", "n2"), (full.Code, full.Nodes.Single()));
        Assert.Contains("redis://127.0.0.1:6379/0 is stalled: it has no room.", full.What, StringComparison.Ordinal);
        Assert.Equal("mirror-behind", Only(well with { Mirror = mirror with { Lag = 10_000 } }).Code);
        var last = new MirrorComparison(1, Keys: 5, Repaired: 0, Removed: 2, Revision: 100, At: default);
        var evicting = mirror with { EvictionPolicy = "allkeys-lru" };
        Assert.Equal("mirror-evicted", Only(well with { Mirror = evicting }).Code);
        Assert.Equal("mirror-written", Only(well with { Mirror = mirror with { LastComparison = last } }).Code);
    }

    [Fact]
    public void One_dead_voter_of_three_is_told_with_how_many_more_may_fail()
    {
        var finding = Assert.Single(Diagnosis.Of(Ward.Checkup(Ward.Node(1), Ward.Dead(2), Ward.Node(3))));
        Assert.Equal(("node-down", Severity.Weak), (finding.Code, finding.Severity));
        Assert.Contains("n2 (http://127.0.0.1:2389) does not respond", finding.What, StringComparison.Ordinal);
        Assert.Contains("cannot tolerate another voter failure", finding.What, StringComparison.Ordinal);
    }

    [Fact]
    public void Without_a_quorum_the_missing_nodes_and_how_many_are_needed_are_told()
    {
        var left = Ward.Node(1) with { State = "Candidate", IsLeader = false, Leader = null, HasQuorum = false };
        var finding = Assert.Single(Diagnosis.Of(Ward.Checkup(left, Ward.Dead(2), Ward.Dead(3))));
        Assert.Equal(("no-quorum", Severity.Broken), (finding.Code, finding.Severity));
        Assert.Equal(["n2", "n3"], finding.Nodes);
        Assert.StartsWith("No quorum: 1 of 3 voters available, 2 required.", finding.What, StringComparison.Ordinal);
        Assert.StartsWith("Restart 1 of n2, n3 with", finding.ToDo, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("lost", "^Waiting does not help.*start n1 once with --force-new-cluster.*back up n1")]
    [InlineData("all lost", "^Waiting does not help.*from a backup")]
    [InlineData("one is down", "^Restart n3 with the same data directory; no acknowledged write is lost")]
    [InlineData("the only copy is down", "^Restart n1 with the same data directory, and run this again")]
    [InlineData("repairing", "^Keep all nodes running")]
    [InlineData("not connected", "^A node with a new directory first has to reach every other voter")]
    [InlineData("a moment ago not connected", "^A node with a new directory first has to reach every other voter")]
    public void A_new_cluster_is_the_first_advice_only_if_nothing_else_can_bring_a_quorum(string how, string advice)
    {
        var apart = new Dictionary<string, bool> { ["n1"] = false, ["n2"] = true, ["n3"] = true };
        var (first, second, third) = (Leaderless(1), Voteless(2), Voteless(3));
        var checkup = how switch
        {
            "all lost" => Ward.Checkup(Voteless(1), second, third),
            "one is down" => Ward.Checkup(first, second, Ward.Dead(3)),
            "the only copy is down" => Ward.Checkup(Ward.Dead(1), second, third),
            "repairing" => Ward.Checkup(first, second, third with { IsRepairing = true }),
            "not connected" => Ward.Checkup(first, second, third with { Connected = apart }),
            _ => Ward.Checkup(first, second, third),
        };
        checkup = how is "a moment ago not connected"
            ? checkup with { Nodes = [.. checkup.Nodes.Take(2), new(third with { Connected = apart }, third)] }
            : checkup;

        Assert.Matches(advice, Diagnosis.Of(checkup).Single(finding => finding.Code == "no-quorum").ToDo);

        static NodeReport Voteless(int number) => Leaderless(number) with { MayVote = false };
    }

    [Theory]
    [InlineData("foreign-directory")]
    [InlineData("split-cluster")]
    [InlineData("restore-waits")]
    public void No_recovery_is_advised_while_a_majority_may_serve(string conflict)
    {
        var node = Leaderless(1) with { SelfCheck = new([new(Severity.Weak, conflict, "", "")], null, null) };

        var findings = Diagnosis.Of(Ward.Checkup(node, Ward.Dead(2), Ward.Dead(3)));

        Assert.DoesNotMatch("force|restore|Restart", findings.Single(one => one.Code == "no-quorum").ToDo);
    }

    [Fact]
    public void A_node_on_another_disk_is_not_told_to_restart_with_it()
    {
        var other = Ward.Dead(2) with { Problem = $"{NodeReport.AnotherNode} at its client URL: n2" };
        var finding = Assert.Single(Diagnosis.Of(Ward.Checkup(Ward.Node(1), other, Ward.Node(3))));
        Assert.StartsWith("Check which data directory", finding.ToDo, StringComparison.Ordinal);

        var fromOldDisk = Assert.Single(Diagnosis.Of(Ward.Checkup(Leaderless(1), other, Ward.Dead(3))));
        Assert.DoesNotMatch("force|restore|Restart", fromOldDisk.ToDo);
    }

    [Fact]
    public void A_restore_that_lacks_a_machine_is_told_a_way_without_it()
    {
        var checkup = Ward.Checkup(
            Leaderless(1) with { MayVote = false }, Leaderless(2) with { MayVote = false },
            Ward.Dead(3) with { Endpoint = null });
        Assert.Matches(
            "^Start n3.*--initial-cluster of only the machines that exist", Assert.Single(Diagnosis.Of(checkup)).ToDo);
    }

    [Fact]
    public void A_crashed_survivor_is_not_asked_for_reads_or_a_backup()
    {
        var crashed = Leaderless(1) with { IsOutdated = true, LastLogIndex = 9 };
        var finding = Assert.Single(Diagnosis.Of(Ward.Checkup(crashed, Ward.Dead(2), Ward.Dead(3))));
        Assert.Contains("Writes and reads fail", finding.What, StringComparison.Ordinal);
        Assert.Matches("start n1 once with --force-new-cluster.*up to entry 9", finding.ToDo);
        Assert.DoesNotContain("snapshot save", finding.ToDo, StringComparison.Ordinal);
    }

    [Fact]
    public void The_survivor_with_the_newest_log_is_the_one_to_keep() => Assert.Contains(
        "start n2 once",
        Diagnosis.Of(Ward.Checkup(
            Leaderless(1) with { LastLogTerm = 1, LastLogIndex = 9 },
            Leaderless(2) with { LastLogTerm = 2, LastLogIndex = 8 },
            Ward.Dead(3), Ward.Dead(4), Ward.Dead(5)))[0].ToDo,
        StringComparison.Ordinal);

    [Fact]
    public void A_node_that_others_hear_is_not_taken_for_dead()
    {
        var checkup = Ward.Checkup(Ward.Node(1), Ward.Node(2), Ward.Node(3));
        var hidden = Ward.Dead(2);
        var finding = Assert.Single(Diagnosis.Of(checkup with
        {
            Nodes = [checkup.Nodes[0], new NodeCheckup(hidden, hidden), checkup.Nodes[2]],
        }));
        Assert.Equal("not-reached", finding.Code);
    }

    [Fact]
    public void Nodes_without_a_leader_are_a_finding_only_when_it_lasts()
    {
        NodeReport[] leaderless = [.. Enumerable.Range(1, 3)
            .Select(number => Ward.Node(number) with { State = "Follower", IsLeader = false, Leader = null })];
        var checkup = Ward.Checkup(leaderless);
        Assert.Equal("no-leader", Assert.Single(Diagnosis.Of(checkup)).Code);
        Assert.Empty(Diagnosis.Of(checkup with
        {
            Nodes = [.. leaderless.Select((node, i) => new NodeCheckup(Ward.Node(i + 1), node))],
        }));
    }

    [Fact]
    public void Where_nobody_leads_a_dead_node_is_not_told_to_be_no_matter()
    {
        var findings = Diagnosis.Of(Ward.Checkup(
            Ward.Node(1) with { State = "Follower", IsLeader = false, Leader = null },
            Ward.Dead(2),
            Ward.Node(3) with { Leader = null }));
        Assert.Equal(["no-leader", "node-down"], findings.Select(finding => finding.Code));
        Assert.DoesNotContain("is available", findings[1].What, StringComparison.Ordinal);
    }

    [Fact]
    public void A_node_that_hears_no_leader_though_there_is_one_is_named()
    {
        var deaf = Ward.Node(2) with { State = "Candidate", Leader = null, HasQuorum = false };
        var finding = Assert.Single(Diagnosis.Of(Ward.Checkup(Ward.Node(1), deaf, Ward.Node(3))));
        Assert.Equal(("no-leader-heard", "n2"), (finding.Code, finding.Nodes.Single()));
    }

    [Fact]
    public void Two_nodes_that_do_not_hear_each_other_are_named_once()
    {
        var finding = Assert.Single(Diagnosis.Of(Ward.Checkup(
            Ward.Node(1),
            Ward.Node(2) with { Connected = new Dictionary<string, bool> { ["n1"] = true, ["n3"] = false } },
            Ward.Node(3) with { Connected = new Dictionary<string, bool> { ["n1"] = true, ["n2"] = false } })));
        Assert.Equal("no-link", finding.Code);
        Assert.Equal(["n2", "n3"], finding.Nodes);
    }

    [Fact]
    public void A_node_far_behind_is_catching_up_or_stuck_and_a_learner_is_called_one()
    {
        var slow = Ward.Node(3) with { AppliedIndex = 20_000, StateHashIndex = 20_000 };
        var checkup = Ward.Checkup(Ward.Node(1), Ward.Node(2), slow);
        NodeCheckup[] others = [checkup.Nodes[0], checkup.Nodes[1]];
        var moving = checkup with { Nodes = [.. others, new NodeCheckup(slow with { AppliedIndex = 15_000 }, slow)] };
        var behind = Assert.Single(Diagnosis.Of(moving));
        Assert.Equal(("behind", Severity.Advice), (behind.Code, behind.Severity));
        Assert.Contains("30,000 entries behind; it advanced by 5,000 in 2 s", behind.What, StringComparison.Ordinal);

        var members = Ward.Members(Ward.Member(1), Ward.Member(2), Ward.Member(3, "learner"));
        var findings = Diagnosis.Of(checkup with { Membership = members });
        Assert.Contains(findings, finding => finding.Code == "learner-stuck");
    }

    [Theory]
    [InlineData(305, 1_000, null)]
    [InlineData(450, 1_000, "--election-timeout 2500ms --heartbeat-interval 250ms --request-timeout 12500ms")]
    [InlineData(450, 2_500, null)]
    public void A_long_round_trip_names_the_settings_to_raise(long roundTripMs, long timeoutMs, string? advice)
    {
        NodeReport Measuring(int node, long ms) => Ward.Node(node) with
        {
            ElectionTimeoutMs = timeoutMs,
            PeerRoundTripsMs = new Dictionary<string, long> { ["n3"] = ms },
        };
        var formerLeader = Measuring(2, 5_000);
        var findings = Diagnosis.Of(Ward.Checkup(Measuring(1, roundTripMs), formerLeader, Ward.Node(3)));
        Assert.Equal(advice is null ? [] : ["high-latency"], findings.Select(finding => finding.Code));
        Assert.All(findings, finding => Assert.Contains(advice!, finding.ToDo, StringComparison.Ordinal));
    }

    [Theory]
    [InlineData(1, 1, 1, "upgrade-not-finalized", "(supported: 1 on n3; 2 on n1, n2). Rollback is possible.")]
    [InlineData(1, 1, 2, "upgrade-not-finalized", "Rollback is possible.")]
    [InlineData(1, 2, 2, "upgrade-finalizing", "is not possible.")]
    [InlineData(2, 2, 1, "build-too-old", "The build on n3")]
    [InlineData(2, 2, 2, null, "")]
    public void An_unfinished_upgrade_is_reported(int version, int required, int third, string? code, string text)
    {
        NodeReport Upgraded(int node) =>
            Ward.Node(node) with { ClusterVersion = version, RequiredVersion = required, SupportedVersion = 2 };
        var findings = Diagnosis.Of(Ward.Checkup(Upgraded(1), Upgraded(2), third == 1 ? Ward.Node(3) : Upgraded(3)));
        Assert.Equal(code, findings.SingleOrDefault()?.Code);
        Assert.All(findings, finding => Assert.Contains(text, finding.What, StringComparison.Ordinal));
    }

    [Fact]
    public void Clocks_are_apart_only_beyond_what_could_be_measured()
    {
        var late = Ward.Node(2) with { ClockOffset = TimeSpan.FromSeconds(-3) };
        var finding = Only(late);
        Assert.Equal("clocks-apart", finding.Code);
        Assert.Contains("3.0 s ahead of n2 (±0.001 s)", finding.What, StringComparison.Ordinal);
        Assert.Empty(Diagnosis.Of(Ward.Checkup(
            Ward.Node(1), late with { RoundTrip = TimeSpan.FromSeconds(5) }, Ward.Node(3))));
    }

    [Fact]
    public void Slow_syncs_are_read_from_the_metrics_and_the_latest_count_more()
    {
        var fast = SyncTimes.Parse(Metrics(within100: 1000, all: 1000));
        var slow = SyncTimes.Parse(Metrics(within100: 1010, all: 1100));
        var checkup = Ward.Checkup(Ward.Node(1), Ward.Node(2), Ward.Node(3));
        Checkup With(SyncTimes? recent, SyncTimes? all) => checkup with
        {
            Nodes = [checkup.Nodes[0] with { RecentSyncs = recent, AllSyncs = all }, .. checkup.Nodes.Skip(1)],
        };
        var finding = Assert.Single(Diagnosis.Of(With(slow?.Since(fast), slow)));
        Assert.Equal("slow-disk", finding.Code);
        Assert.Contains(
            "90 of 100 log syncs in the last 2 s took longer than 102 ms", finding.What, StringComparison.Ordinal);

        // None lately: all of them count, and they were fast.
        Assert.Empty(Diagnosis.Of(With(fast?.Since(fast), fast)));
        Assert.Null(SyncTimes.Parse("# nothing\n"));
    }

    [Fact]
    public void Clear_text_in_a_network_and_an_even_number_of_voters_are_advice()
    {
        var checkup = Ward.Checkup(Ward.Node(1), Ward.Node(2), Ward.Node(3));
        var remote = Ward.Members(Ward.Member(1, host: "10.0.0.7"), Ward.Member(2), Ward.Member(3));
        var clear = Assert.Single(Diagnosis.Of(checkup with { Membership = remote }));
        Assert.Equal(("clear-text", Severity.Advice), (clear.Code, clear.Severity));
        Assert.Contains("http://10.0.0.7:2380", clear.What, StringComparison.Ordinal);
        Assert.DoesNotContain("127.0.0.1", clear.What, StringComparison.Ordinal);

        var four = Ward.Members([.. Enumerable.Range(1, 4).Select(number => Ward.Member(number))]);
        Assert.Equal("even-voters", Assert.Single(Diagnosis.Of(checkup with { Membership = four })).Code);
    }

    [Fact]
    public void The_worst_comes_first()
    {
        var findings = Diagnosis.Of(Ward.Checkup(
            Ward.Node(1) with { Version = "2" }, Ward.Dead(2), Ward.Node(3) with { Alarms = ["NOSPACE"] }));
        Assert.Equal(["alarm-nospace", "node-down", "versions-differ"], findings.Select(finding => finding.Code));
    }

    [Fact]
    public void Nodes_of_two_clusters_and_silence_are_told_alone()
    {
        Assert.Equal("two-clusters", Only(Ward.Node(2) with { ClusterId = "d", Version = "2" }).Code);
        Assert.Equal("no-answer", Assert.Single(Diagnosis.Of(Ward.Checkup(Ward.Dead(1), Ward.Dead(2)))).Code);
    }

    [Fact]
    public void Two_leaders_are_broken_unless_one_was_just_deposed()
    {
        var kinds = new Dictionary<string, string> { ["n1"] = "voter", ["n2"] = "voter" };
        var deposed = Ward.Node(2) with { IsLeader = true, Term = Ward.Node(1).Term - 1, MemberKinds = kinds };
        var alone = deposed with { MemberKinds = kinds.Where(member => member.Key == "n2").ToDictionary() };

        Assert.Null(LeaderFindings.TwoLeaders([Ward.Node(1), deposed], [Ward.Node(1), deposed]));
        Assert.Null(LeaderFindings.TwoLeaders([Ward.Node(1)], [Ward.Node(1), Ward.Node(1)]));
        Assert.Null(LeaderFindings.TwoLeaders([alone], [Ward.Node(1), alone]));
        Assert.Equal((Severity.Broken, "two-leaders"), (Only(alone).Severity, Only(alone).Code));
        Assert.Equal(["n1", "n2"], Only(deposed with { Term = Ward.Node(1).Term }).Nodes);
    }

    [Fact]
    public void A_new_cluster_that_waits_for_members_needs_neither_an_upgrade_nor_a_restart()
    {
        var waiting = Leaderless(1) with { LastLogTerm = 0, MayVote = false, SupportedVersion = 7 };
        var checkup = Ward.Checkup(
            waiting, Ward.Dead(2) with { Endpoint = null }, Ward.Dead(3) with { Endpoint = null });

        Assert.Matches("^Start n2, n3.*certificate", Assert.Single(Diagnosis.Of(checkup)).ToDo);
    }

    [Fact]
    public void A_problem_that_nodes_report_is_listed_once_and_a_symptom_only_without_its_cause()
    {
        static NodeReport Reporting(int number, string code) => Ward.Node(number) with
        {
            SelfCheck = new([new Finding(Severity.Weak, code, "", "") { Nodes = ["n2"] }], null, null),
        };

        static string[] Codes(params NodeReport[] nodes) =>
            [.. Diagnosis.Of(Ward.Checkup(nodes)).Select(one => one.Code)];

        var (first, third) = (Reporting(1, "voter-unavailable"), Reporting(3, "voter-unavailable"));
        Assert.Equal(["voter-unavailable"], Codes(first, Ward.Node(2), third));
        Assert.Equal(["node-down"], Codes(first, Ward.Dead(2), third));
        var stuck = Reporting(2, "disk-hung") with { AppliedIndex = 1, StateHashIndex = 1 };
        Assert.Equal(["disk-hung"], Codes(first, stuck, third));
        Assert.Equal(["disk-full"], Codes(first, Reporting(2, "disk-full") with { DiskFreeBytes = 0 }, third));
    }

    [Fact]
    public void A_forecast_is_a_finding_when_it_is_due_and_an_outlook_before()
    {
        var node = Ward.Node(2) with { SelfCheck = new([], new(3 * 86_400, 3_600), new(400 * 86_400, 86_400)) };
        Assert.Equal(
            "At the growth rate of the last 60 min, the quota of n2 will be full in about 3 days.", Only(node).What);
        Assert.Equal(
            ["At the growth rate of the last 24 h, the disk of n2 will be full in about 400 days."],
            DiskFindings.Outlook(Ward.Checkup(Ward.Node(1), node)));
    }

    private static NodeReport Leaderless(int number) =>
        Ward.Node(number) with { State = "Candidate", IsLeader = false, Leader = null, HasQuorum = false };

    /// <summary>What is found when the second of three nodes is so.</summary>
    private static Finding Only(NodeReport second) =>
        Assert.Single(Diagnosis.Of(Ward.Checkup(Ward.Node(1), second, Ward.Node(3))));

    private static string Metrics(long within100, long all) =>
        $$"""
        # TYPE kvorum_wal_sync_duration_seconds histogram
        kvorum_wal_sync_duration_seconds_bucket{le="0.0512"} {{within100}}
        kvorum_wal_sync_duration_seconds_bucket{le="0.1024"} {{within100}}
        kvorum_wal_sync_duration_seconds_bucket{le="+Inf"} {{all}}
        kvorum_wal_sync_duration_seconds_sum 1
        """;
}
