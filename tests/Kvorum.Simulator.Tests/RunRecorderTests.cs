using System.Text;
using System.Text.Json;

namespace Kvorum.Simulator.Tests;

/// <summary>Runs as recordings: the run is the same, and what people want to see is in it, in order.</summary>
public sealed class RunRecorderTests
{
    [Theory]
    [Trait("Campaign", "sample")]
    [InlineData(7UL)]
    [InlineData(102UL)]
    [InlineData(117UL)]
    public void Recording_a_run_changes_nothing_in_it(ulong seed)
    {
        var plan = Simulation.Plan(seed);
        var silent = Simulation.Run(plan);

        using var file = new MemoryStream();
        var recorded = Simulation.Record(plan, file, "a run");

        Assert.Equal(silent.TraceHash, recorded.TraceHash);
        Assert.Equal(silent.Events, recorded.Events);
        Assert.True(file.Length > 10_000);
    }

    [Fact]
    public void A_recording_tells_of_nodes_faults_phases_and_answers_in_order()
    {
        var settings = new SimSettings { Voters = 3, SafetyPhase = 10_000_000 };
        var plan = Simulation.Plan(3, settings) with
        {
            Faults =
            [
                new Fault(1, FaultKind.Partition, 2_000_000, 3_000_000, [2], 1),
                new Fault(2, FaultKind.Crash, 6_000_000, 1_000_000, [3], 1),
            ],
        };

        using var file = new MemoryStream();
        Simulation.Record(plan, file, "a run");

        var lines = Lines(file);
        Assert.Equal(
            """{"kvorum":"recording","version":1,"source":"simulator","title":"a run"}""", lines[0].ToString());
        var events = lines[1..];
        var times = events.ConvertAll(static line => line.GetProperty("t").GetDecimal());
        Assert.Equal(times.Order(), times);

        var fault = Single(events, "fault", "id", "1");
        Assert.Equal("n2 is cut off from n1 and n3", fault.GetProperty("text").GetString());
        Assert.Equal("""[["n2"],["n1","n3"]]""", fault.GetProperty("groups").ToString());
        Assert.Equal(2_000, fault.GetProperty("t").GetDecimal());
        Assert.Equal(5_000, fault.GetProperty("until").GetDecimal());
        Assert.Equal(5_000, Single(events, "healed", "id", "1").GetProperty("t").GetDecimal());
        Assert.Contains(events, line => Is(line, "lost", "from", "n2"));
        Assert.Contains(events, line => Is(line, "reach", "up", "False") && Is(line, "reach", "n", "n3"));
        Assert.Contains(events, line => Is(line, "state", "role", "leader"));
        Assert.Contains(events, line => Is(line, "message", "m", "RequestVote"));
        Assert.Equal(5, events.Count(static line => line.GetProperty("k").GetString() == "phase"));
        Assert.Contains(events, line =>
            line.GetProperty("k").GetString() == "operation"
            && line.GetProperty("from").GetDecimal() < line.GetProperty("to").GetDecimal()
            && line.GetProperty("answer").GetString()!.Contains("at revision", StringComparison.Ordinal));
        Assert.DoesNotContain(events, static line => line.GetProperty("k").GetString() == "violation");
    }

    [Fact]
    public void A_violation_ends_the_recording_after_how_the_nodes_were_left()
    {
        var plan = Simulation.Plan(3, new SimSettings { Voters = 3, SafetyPhase = 5_000_000 });
        using var file = new MemoryStream();
        var recorder = new RunRecorder(plan.Settings, file, "a bad run");
        var result = new SimRun(plan, [recorder, new Complaint()], trace: null).Run();
        recorder.End(result);

        var lines = Lines(file);
        Assert.True(Is(lines[^1], "violation", "invariant", "R99"));
        Assert.Equal("Something is committed.", lines[^1].GetProperty("text").GetString());
        Assert.Single(lines[1..], static line => Is(line, "state", "commit", "1"));
    }

    /// <summary>Each kind in words, with names of nodes and no name of code.</summary>
    [Fact]
    public void Every_fault_is_told_in_words()
    {
        foreach (var kind in Enum.GetValues<FaultKind>())
        {
            var fault = new Fault(1, kind, 0, 1_000, [2, 4], 50_000);
            if (FaultDescriptions.Request(fault) is null)
            {
                Assert.All(FaultDescriptions.Of(fault, 5), told =>
                {
                    Assert.DoesNotContain(kind.ToString(), told.Text, StringComparison.Ordinal);
                    Assert.NotEqual("other", told.Kind);
                });
                Assert.NotEmpty(FaultDescriptions.Of(fault, 5));
            }
        }
    }

    private static JsonElement Single(List<JsonElement> events, string kind, string field, string value) =>
        Assert.Single(events, line => Is(line, kind, field, value));

    private static bool Is(JsonElement line, string kind, string field, string value) =>
        line.GetProperty("k").GetString() == kind && line.TryGetProperty(field, out var found)
        && found.ToString() == value;

    private static List<JsonElement> Lines(MemoryStream file) =>
        [.. Encoding.UTF8.GetString(file.ToArray()).Split('\n', StringSplitOptions.RemoveEmptyEntries)
            .Select(static line => JsonElement.Parse(line))];

    /// <summary>A rule that breaks as soon as an entry is committed.</summary>
    private sealed class Complaint : WorldObserver
    {
        public override void Stepped(int node, Raft.RaftNode raft, Raft.Input input, Raft.Effects effects)
        {
            if (raft.CommitIndex.Value > 0)
            {
                Report("R99", "Something is committed.");
            }
        }
    }
}
