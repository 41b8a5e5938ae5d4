using Kvorum.Commands.Serve;
using Kvorum.Harness.Verify;
using Kvorum.Simulator;

namespace Kvorum.Commands.Tests;

/// <summary>The parts of 'verify cluster' that need no processes.</summary>
public sealed class VerifyChecksTests
{
    private static readonly VerifySettings Settings = new(
        TimeSpan.FromMinutes(20), EngineKind.Memory, 1, 100, TimeSpan.Zero, ["kill", "pause"], null, 0, "");

    [Theory]
    [InlineData(5)] // A gap.
    [InlineData(3)] // A repeated or split revision.
    [InlineData(4, 5, 4)]
    public void A_watch_must_deliver_consecutive_whole_revisions(params int[] next)
    {
        var log = new WatchLog("n1");
        log.Add([new(2, "a", "1"), new(2, "b", "1"), new(3, "a", null)]);

        Assert.Equal(["a", "b"], log.Take(2).Select(change => change.Key));
        Assert.Throws<AnomalyException>(() => log.Add(next.Select(revision => new WatchEvent(revision, "a", "2"))));
    }

    [Theory]
    [InlineData(OperationOutcome.Done, VerdictKind.Valid, "v", "r/a", "r/b")]
    [InlineData(OperationOutcome.Done, VerdictKind.Violation, "other", "r/a", "r/b")]
    [InlineData(OperationOutcome.Done, VerdictKind.Violation, "v", "r/a")]
    [InlineData(OperationOutcome.Done, VerdictKind.Violation, "v", "r/a", "r/b", "r/c")]
    [InlineData(OperationOutcome.Done, VerdictKind.Violation, "v")]
    [InlineData(OperationOutcome.Unknown, VerdictKind.Valid, "v", "r/a", "r/b")]
    [InlineData(OperationOutcome.Unknown, VerdictKind.Valid, "v")]
    [InlineData(OperationOutcome.NoEffect, VerdictKind.Violation, "v", "r/a", "r/b")]
    public void Watch_events_must_match_the_writes(
        OperationOutcome outcome, VerdictKind expected, string value, params string[] keys)
    {
        var write = new Operation(
            0, 0, 1, outcome is OperationOutcome.Unknown ? long.MaxValue : 2, outcome,
            outcome is OperationOutcome.Done ? 12 : 0, IsWrite: true, IsLocal: false, Succeeded: true,
            [new(StepKind.Write, "r/a", "v", null), new(StepKind.Write, "r/b", "v", null)]);
        WatchEvent[] events = [new(11, "lease", null), .. keys.Select(key => new WatchEvent(12, key, value))];

        Assert.Equal(expected, HistoryCheck.Run(HistoryCheck.WithEvents([write], events, "r/"), 10).Kind);
    }

    [Theory]
    [InlineData(1, "upgrade rollback upgrade rollback upgrade rollback upgrade finalize")]
    [InlineData(60, "upgrade rollback upgrade finalize")]
    public void However_slow_the_rounds_every_fault_runs_and_no_rollback_follows_finalization(
        int minutesPerRound, string transitions)
    {
        var rounds = new List<string>();
        var settings = Settings with { OldProgram = "old" };
        foreach (var fault in FaultSchedule.Of(settings, () => TimeSpan.FromMinutes(rounds.Count * minutesPerRound)))
        {
            rounds.Add(fault);
        }

        Assert.Empty(settings.Faults.Except(rounds.TakeWhile(fault => fault != "finalize")));
        Assert.Empty(settings.Faults.Except(rounds.SkipWhile(fault => fault != "finalize")));
        Assert.Equal(transitions.Split(' '), rounds.Where(fault => !settings.Faults.Contains(fault)));
    }

    [Fact]
    public void A_run_passes_only_with_enough_of_every_check_and_fault()
    {
        var statistics = new RunStatistics();
        var kill = new Round("kill", TimeSpan.Zero, IsVerified: true);
        statistics.Rounds.Add(kill);
        foreach (var item in Coverage.Of(Settings).Except([Coverage.LeaseExpiries]))
        {
            statistics.Count(item, item.Min);
        }

        Assert.Equal(["0 of 1 lease expiries", "no 'pause' round"], Coverage.Gaps(Settings, statistics));
        statistics.Count(Coverage.LeaseExpiries);
        statistics.Rounds.Add(kill with { Fault = "pause" });
        Assert.Empty(Coverage.Gaps(Settings, statistics));
        statistics.Rounds.AddRange(Enumerable.Repeat(kill with { IsVerified = false }, 2));
        Assert.Equal(["2 of 4 rounds"], Coverage.Gaps(Settings, statistics));
        statistics.Rounds.AddRange([kill with { Fault = "finalize" }, kill]);
        statistics.Count(Coverage.Upgrades);
        statistics.Count(Coverage.Rollbacks);
        Assert.Equal(
            ["no 'pause' round after finalizing", "4 of 6 rounds"],
            Coverage.Gaps(Settings with { OldProgram = "old" }, statistics));
    }

    [Fact]
    public void A_plot_stays_bounded_and_keeps_its_peaks()
    {
        var plot = new Plot("memory");
        for (var second = 0; second < Plot.PointsMax * 3 / 2; second++)
        {
            plot.Add("n1", TimeSpan.FromSeconds(second), second == 7 ? 99 : 1);
        }

        Assert.InRange(plot.Series["n1"].Count, Plot.PointsMax / 2, Plot.PointsMax);
        Assert.Contains((7, 99), plot.Series["n1"]);
    }

    [Fact]
    public void The_report_escapes_log_lines_and_paths()
    {
        var page = new ReportPage(Settings with { OldProgram = "<script>" }, new()).Render("<script>", false);

        Assert.Contains("&lt;script&gt;", page, StringComparison.Ordinal);
        Assert.DoesNotContain("<script>", page, StringComparison.Ordinal);
    }
}
