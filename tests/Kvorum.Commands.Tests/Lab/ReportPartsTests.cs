using Kvorum.Client;
using Kvorum.Commands.Up;
using Kvorum.Harness.Report;

namespace Kvorum.Commands.Tests.Lab;

/// <summary>The parts of the report that need no cluster; above all: that a verdict can be bad.</summary>
public sealed class ReportPartsTests
{
    [Fact]
    public async Task A_slow_script_is_not_blamed_on_its_child_processes()
    {
        Assert.SkipWhen(OperatingSystem.IsWindows(), "Windows has no 'sleep'.");

        // The other driver is not used for a fault that has a script.
        var faults = new ScriptedFaults(new(null, null, "sleep", null), null!) { ScriptMax = TimeSpan.Zero };
        var error = await Assert.ThrowsAsync<CommandFailedException>(
            () => faults.StopAsync(["600"], TestContext.Current.CancellationToken));

        Assert.Equal("sleep \"600\": still running after 0 s.", error.Message);
    }

    [Fact]
    public void A_history_in_which_all_is_right_meets_every_expectation()
    {
        TestWrite[] writes =
        [
            Write("a", WriteOutcome.Acknowledged), Write("b", WriteOutcome.Unknown), Write("c", WriteOutcome.Refused),
        ];
        Assert.Empty(Unmet(writes, ["a", "b"], ["a", "b"]));
        Assert.Empty(Unmet(writes, ["a"], ["a"]));
    }

    [Theory]
    [InlineData("All nodes have the same history.", "a b", "b a")]
    [InlineData("No acknowledged write is missing.", "b", "b")]
    [InlineData("No write took effect twice.", "a a", "a a")]
    [InlineData("No refused write took effect.", "a c", "a c")]
    public void What_is_wrong_with_a_history_is_told(string expected, string one, string other)
    {
        TestWrite[] writes =
        [
            Write("a", WriteOutcome.Acknowledged), Write("b", WriteOutcome.Unknown), Write("c", WriteOutcome.Refused),
        ];
        Assert.Equal([expected], Unmet(writes, one.Split(' '), other.Split(' ')));
    }

    [Fact]
    public void Without_any_acknowledged_write_nothing_is_proved() =>
        Assert.Equal(["No acknowledged write is missing."], Unmet([Write("a", WriteOutcome.Refused)], [], []));

    [Fact]
    public void The_longest_gap_is_between_acknowledged_writes()
    {
        TestWrite[] writes =
        [
            Write("a", WriteOutcome.Acknowledged, endedAt: 1),
            Write("b", WriteOutcome.Refused, endedAt: 2),
            Write("c", WriteOutcome.Acknowledged, endedAt: 4.5),
            Write("d", WriteOutcome.Acknowledged, endedAt: 5),
        ];
        Assert.Equal(TimeSpan.FromSeconds(3.5), TestWriter.LongestGap(writes));
    }

    [Fact]
    public void The_indexes_are_read_from_a_Python_dictionary()
    {
        var before = AdminStatus.Parse(
            "{'version': '0.1.0', 'self': TCPNode('127.0.0.1:2380'), 'has_quorum': True, 'log_len': 12, "
            + "'last_applied': 11, 'commit_idx': 11, 'raft_term': 3, 'enabled_code_version': 0}");
        Assert.Equal(new AdminStatus(12, 11, 11, 3, HasQuorum: true), before);
        Assert.True(new AdminStatus(13, 12, 12, 3, HasQuorum: true).IsAhead(before, 1));
        Assert.False(new AdminStatus(14, 12, 12, 3, HasQuorum: true).IsAhead(before, 1));
        Assert.Throws<TrialEndedException>(() => AdminStatus.Parse("{'log_len': 12}"));
    }

    [Fact]
    public void A_picture_has_a_lane_for_each_node_and_a_mark_for_each_write()
    {
        var result = new TrialResult
        {
            Experiment = Experiment.All[7],
            Lasted = TimeSpan.FromSeconds(10),
            Actions = [new ExperimentAction(TimeSpan.FromSeconds(1), "The network is split.")],
            Expectations = [new Expectation("One.", "two | <b>", IsMet: false)],
            Figures = [("Longest write outage", "1.2 s")],
            Splits = [new Split(TimeSpan.FromSeconds(1), TimeSpan.FromSeconds(5), [["n1"], ["n<2>"]])],
            Writes = [Write("a", WriteOutcome.Acknowledged, endedAt: 1), Write("b", WriteOutcome.Unknown, endedAt: 2)],
            Lanes =
            [
                ("n1", [new RoleSpan("leader", 3, TimeSpan.Zero, TimeSpan.FromSeconds(10))]),
                ("n<2>", [new RoleSpan("follower", 3, TimeSpan.Zero, TimeSpan.FromSeconds(10))]),
            ],
        };
        var picture = new System.Xml.XmlDocument();
        picture.LoadXml(Timeline.Draw(result)); // Whole, whatever the nodes are called.
        Assert.Contains("leader, term 3", picture.InnerText, StringComparison.Ordinal);
        Assert.Contains("split: n1 | n<2>", picture.InnerText, StringComparison.Ordinal);

        var report = ReportText.Of(new Setting([("n1", "http://127.0.0.1:2379")], "0.1.0", "hand", default), [result]);
        Assert.Contains("**0 of 1 experiments went as expected.**", report, StringComparison.Ordinal);
        Assert.Contains("| One. | two \\| &lt;b> | **✗** |", report, StringComparison.Ordinal);
        Assert.Contains("**Verdict: NOT as expected.**", report, StringComparison.Ordinal);
    }

    [Fact]
    public async Task An_interrupted_experiment_leaves_nothing_broken()
    {
        var nobody = new Uri($"http://127.0.0.1:{FreePorts.Block(1)}");
        using var client = new KvorumClient(nobody.ToString());
        var cluster = new TestCluster(client, new Dictionary<string, Uri> { ["n1"] = nobody, ["n2"] = nobody });
        var faults = new NotedFaults();
        await using var trial = new Trial(cluster, faults, "test/", CancellationToken.None);
        var experiment = new Experiment(1, "", "", async trial =>
        {
            await trial.StopAsync("n1");
            await trial.PartitionAsync(["n1"], ["n2"]);
            throw new OperationCanceledException();
        });
        await Assert.ThrowsAsync<OperationCanceledException>(() => TrialResult.OfAsync(experiment, trial));
        Assert.Equal(["stop n1", "partition", "reconnect", "start n1"], faults.Done);
    }

    [Theory]
    [InlineData("""{"lab":"kill","node":"n3"}""", SupervisorAction.Kill, null)]
    [InlineData("""{"lab":"resume","node":"n3","owner":"page"}""", SupervisorAction.Resume, "page")]
    internal void What_a_node_asks_its_owner_for_is_understood(string line, SupervisorAction action, string? owner) =>
        Assert.Equal(new SupervisorRequest(action, "n3", "n1", owner), SupervisorRequest.Parse(line, "n1"));

    [Theory]
    [InlineData("")]
    [InlineData("{")]
    [InlineData("""{"lab":"format","node":"n3"}""")]
    [InlineData("""{"lab":"kill"}""")]
    [InlineData("""{"lab":7,"node":"n3"}""")]
    [InlineData("""["lab"]""")]
    public void Other_lines_of_a_node_mean_nothing(string line) => Assert.Null(SupervisorRequest.Parse(line, "n1"));

    private static TestWrite Write(string item, WriteOutcome outcome, double endedAt = 1) =>
        new("n1", "list", item, TimeSpan.FromSeconds(endedAt - 0.5), TimeSpan.FromSeconds(endedAt), outcome, "");

    private static string[] Unmet(TestWrite[] writes, string[] one, string[] other) =>
        [.. History.Judge(writes, new Dictionary<string, string[]> { ["n1"] = one, ["n2"] = other })
            .Where(expectation => !expectation.IsMet).Select(expectation => expectation.Expected)];

    /// <summary>Breaks nothing, and writes down what it was asked for.</summary>
    private sealed class NotedFaults : IFaultDriver
    {
        public List<string> Done { get; } = [];

        public string Description => "nobody";

        public Task PartitionAsync(IReadOnlyList<IReadOnlyList<string>> groups, CancellationToken cancel) =>
            Note("partition", []);

        public Task ReconnectAsync(CancellationToken cancel) => Note("reconnect", []);

        public Task StopAsync(IReadOnlyList<string> nodes, CancellationToken cancel) => Note("stop", nodes);

        public Task StartAsync(IReadOnlyList<string> nodes, CancellationToken cancel) => Note("start", nodes);

        public Task KillAsync(IReadOnlyList<string> nodes, CancellationToken cancel) => Note("kill", nodes);

        public Task ReviveAsync(IReadOnlyList<string> nodes, CancellationToken cancel) => Note("revive", nodes);

        private Task Note(string what, IReadOnlyList<string> nodes)
        {
            Done.Add(string.Join(' ', [what, .. nodes]));
            return Task.CompletedTask;
        }
    }
}
