using System.Globalization;

namespace Kvorum.Harness.Report;

/// <summary>The durability experiment, which kills all nodes during writes.</summary>
internal static class CrashExperiment
{
    private static readonly TimeSpan CalmTime = TimeSpan.FromSeconds(1);

    public static async Task AllAreKilledAsync(Trial trial)
    {
        var before = await trial.LeaderAsync().ConfigureAwait(false);
        var writer = trial.StartWriting(keepsTrying: true);
        trial.RecordAction("One client per node writes, retrying unacknowledged writes on the next node.");
        await Task.Delay(CalmTime, trial.Cancel).ConfigureAwait(false);

        var allDown = trial.Watch.UntilAsync(
            reports => reports.Values.All(report => report.Problem is not null), Trial.LeaderMax, trial.Cancel);
        await trial.KillAsync([.. trial.Nodes]).ConfigureAwait(false);
        trial.Expect(
            "No node responds.",
            await allDown.ConfigureAwait(false) is not null
                ? "none does" : await trial.DescribeNodesAsync().ConfigureAwait(false),
            await allDown.ConfigureAwait(false) is not null);

        var downAt = trial.Now;
        await trial.ReviveAsync([.. trial.Nodes]).ConfigureAwait(false);
        var leader = await trial.LeaderAsync().ConfigureAwait(false);
        trial.Figure("Time until all follow a leader again", Trial.Seconds(trial.Now - downAt));
        trial.Expect(
            "The term survives the restart: it does not decrease.",
            string.Create(CultureInfo.InvariantCulture, $"term {before.Term} before, {leader.Term} now"),
            leader.Term >= before.Term);
        await Task.Delay(CalmTime, trial.Cancel).ConfigureAwait(false);
        await writer.StopAsync().ConfigureAwait(false);
        trial.Figure("Longest write outage", Trial.Seconds(TestWriter.LongestGap(writer.Writes)));
        await History.ExpectOneAsync(trial, writer).ConfigureAwait(false);
    }
}
