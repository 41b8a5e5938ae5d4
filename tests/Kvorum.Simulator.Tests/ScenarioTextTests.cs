using System.IO.Compression;

namespace Kvorum.Simulator.Tests;

/// <summary>Plans survive the way through text, and a wrong line is named.</summary>
public class ScenarioTextTests
{
    [Fact]
    public void A_drawn_plan_survives_the_way_through_text()
    {
        for (var seed = 1UL; seed <= 50; seed++)
        {
            var plan = Simulation.Plan(seed);
            var scenario = new Scenario("a title", [2, 13], ["first line", "second line"], plan);

            var text = ScenarioText.Format(scenario);
            var again = ScenarioText.Parse(text);

            Assert.Equal(text, ScenarioText.Format(again));
            Assert.Equal(plan.Settings with { Faults = [] }, again.Plan.Settings);
            Assert.Equal(plan.Faults.Count, again.Plan.Faults.Count);
            Assert.Equal(plan.Operations.Count, again.Plan.Operations.Count);
        }
    }

    /// <summary>That build wrote its bundled scenarios and the shortened plans of seeds 1 to 40.</summary>
    [Fact]
    public void Scenario_files_of_the_released_build_are_read_without_loss()
    {
        using var file = File.OpenRead(Path.Combine(AppContext.BaseDirectory, "Released/8ebd899-scenarios.txt.gz"));
        using var reader = new StreamReader(new GZipStream(file, CompressionMode.Decompress));
        var texts = reader.ReadToEnd().Split("----\n");

        Assert.Equal(72, texts.Length);
        Assert.All(texts, text => Assert.Equal(text, ScenarioText.Format(ScenarioText.Parse(text))));
    }

    [Fact]
    public void A_story_of_several_lines_stays_a_comment()
    {
        string[] story = ["a node stopped:\n   at a place\n   at another"];
        var scenario = new Scenario("a title", [], story, Simulation.Plan(1));

        var again = ScenarioText.Parse(ScenarioText.Format(scenario));

        Assert.Equal(["a node stopped:", "at a place", "at another"], again.Story);
    }

    [Fact]
    public void Every_setting_has_its_name_in_scenario_files()
    {
        var named = SettingsTable.All.Count;
        var properties = typeof(SimSettings).GetProperties()
            .Count(property => property.Name is not nameof(SimSettings.Faults));

        Assert.Equal(properties, named);
    }

    [Fact]
    public void Any_value_tells_an_unstamped_write_from_others()
    {
        const string Text = """
            operation 1 client 1 at 1: write k1 hello
            operation 2 client 2 at 2: append k2 .; write k3 "
            operation 3 client 1 at 3: read k1; read k2
            """;

        Assert.Null(Simulation.Run(ScenarioText.Parse(Text).Plan).Violation);
    }

    [Fact]
    public void Leases_compactions_and_the_past_can_be_written_down()
    {
        const string Text = """
            operation 1 client 1 at 1 session: grant 7 2
            operation 2 client 1 at 1.1: write k1 hello lease 7
            operation 3 client 2 at 1.2: time-to-live 7
            operation 4 client 1 at 2 session: keep-alive 7
            operation 5 client 1 at 2.1 session: compact 0
            operation 6 client 1 at 2.2: read k1 at 0
            operation 7 client 1 at 2.3: read k1 at -1; write k3 there
            operation 8 client 1 at 9: read k1
            """;
        var plan = ScenarioText.Parse(Text).Plan;

        var result = Simulation.Run(plan);

        Assert.Null(result.Violation);
        Assert.Equal("hello", Find(result, StepKind.ReadAt).Seen!.Value.Value);
        Assert.Equal(OperationOutcome.NoEffect, result.History[6].Outcome); // That revision is compacted.
        Assert.Null(Find(result, StepKind.Read).Seen!.Value.Value);
        Assert.Equal("k1", Find(result, StepKind.Delete).Key); // By nobody: the lease was over.

        static Step Find(SimResult result, StepKind kind) =>
            result.History.Select(operation => operation.Steps[0]).First(step => step.Kind == kind);
    }

    [Fact]
    public void The_shortest_time_of_faults_leaves_a_cluster_that_answers()
    {
        var text = $"""
            seed 42
            set safety-phase-us {SettingsTable.SafetyPhase.Min}
            operation 1 client 1 at 0.4: write k1 hello
            """;

        Assert.Null(Simulation.Run(ScenarioText.Parse(text).Plan).Violation);
    }

    [Fact]
    public void An_ordinary_build_says_that_it_has_no_seeded_bugs()
    {
        Assert.SkipWhen(MutantCatalog.IsBuiltIn, "This build has the seeded bugs.");
        var error = Assert.Throws<FormatException>(() => ScenarioText.Parse("set mutant 17"));

        Assert.StartsWith("line 1: expected no mutant: seeded bugs require", error.Message, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("seed x", "line 1: expected a seed of at most 64 bits, found 'seed x'")]
    [InlineData("\nset nothing 3", "line 2: expected the name of a setting: voters")]
    [InlineData("set voters 0", "line 1: expected a whole number from 1 to 7, found 'set voters 0'")]
    [InlineData("set voters 8", "line 1: expected a whole number from 1 to 7")]
    [InlineData("set clients 4294967297", "line 1: expected a whole number from 1 to 64")]
    [InlineData("operation 1 client 0 at 3: read k1", "line 1: expected 'operation NUMBER client N at SECONDS")]
    [InlineData("fault 1 Crash", "line 1: expected 'fault NUMBER KIND at SECONDS")]
    [InlineData("fault 1 Explosion at 3", "line 1: expected 'fault NUMBER KIND at SECONDS")]
    [InlineData("operation 1 client 1 at 3: jump k1", "line 1: expected a step: 'read K'")]
    [InlineData("fault 1 Crash at -5 nodes 1", "line 1: expected 'fault NUMBER KIND at SECONDS")]
    [InlineData("fault 1 20 at 5 nodes 1", "line 1: expected 'fault NUMBER KIND at SECONDS")]
    [InlineData("fault 1 Crash at 5", "line 1: expected 'fault NUMBER KIND at SECONDS")]
    [InlineData("fault 1 Crash at 5 nodes 77", "line 1: expected node numbers from 1 to 12")]
    [InlineData("fault 1 Crash at 5 nodes 1\nfault 1 Pause at 6 nodes 1", "line 2: expected an unused fault number")]
    [InlineData("operation 1 client 1 at -3: read k1", "line 1: expected 'operation NUMBER client N at SECONDS")]
    [InlineData("operation 1 client 1 at 3: delete k1", "line 1: expected 'session'")]
    [InlineData("operation 1 client 1 at 3: write k1 a; delete k1", "line 1: expected a key changed once")]
    [InlineData("operation 1 client 1 at 3 local: write k1 a",
        "line 1: expected a single 'read' in a 'local' operation")]
    [InlineData(
        "operation 1 client 1 at 3: read k1\noperation 1 client 1 at 4: read k1",
        "line 2: expected an unused operation number")]
    [InlineData(
        "operation 1 client 1 at 3: write k1 a\noperation 2 client 1 at 4: write k3 a",
        "line 2: expected a unique value")]
    [InlineData(
        "operation 1 client 1 at 3: write k1 a\noperation 2 client 1 at 4: append k1 b",
        "line 2: expected 'k1' to be either written or appended to")]
    [InlineData("operation 1 client 1 at 3: grant 1 5", "line 1: expected 'session'")]
    [InlineData("operation 1 client 1 at 3 session: grant 1 0", "line 1: expected a step: 'read K'")]
    [InlineData("operation 1 client 1 at 3 session: grant 1 5; read k1", "line 1: expected a lease or compaction step")]
    [InlineData("operation 1 client 1 at 3 local: time-to-live 1", "line 1: expected a single 'read'")]
    [InlineData(
        "operation 1 client 1 at 3 session: grant 1 5\noperation 2 client 1 at 4 session: grant 1 5",
        "line 2: expected a lease that is granted only once")]
    [InlineData("finds 99999", "line 1: expected mutant numbers")]
    [InlineData("set voters 3\nset voters 3", "line 2: expected 'set voters' once")]
    [InlineData("seed 3\nseed 4", "line 2: expected 'seed' once")]
    [InlineData("set safety-phase-us 0", "line 1: expected a whole number from 500000 to 600000000")]
    [InlineData("set safety-phase-us 600000001", "line 1: expected a whole number from 500000 to 600000000")]
    [InlineData("set voters 100000", "line 1: expected a whole number from 1 to 7")]
    [InlineData("set wal-segment-bytes 0", "line 1: expected a whole number from 512 to 1073741824")]
    [InlineData("set election-ticks 19\nseed 1", "settings: expected election-ticks of at least two heartbeats")]
    [InlineData("", "line 1: expected a scenario with at least 'seed', found only comments")]
    [InlineData("# only a story\n", "line 1: expected a scenario with at least 'seed', found only comments")]
    [InlineData("nonsense", "line 1: expected 'title', 'finds', 'seed'")]
    public void A_wrong_line_is_named_with_what_was_expected(string text, string message)
    {
        var error = Assert.Throws<FormatException>(() => ScenarioText.Parse(text));

        Assert.StartsWith(message, error.Message, StringComparison.Ordinal);
    }
}
