using Kvorum.Client;
using Kvorum.Commands;

namespace Kvorum.Harness.Report;

/// <summary>The results of a finished experiment, as shown in the report.</summary>
internal sealed record TrialResult
{
    public required Experiment Experiment { get; init; }

    public required TimeSpan Lasted { get; init; }

    public required IReadOnlyList<ExperimentAction> Actions { get; init; }

    public required IReadOnlyList<Expectation> Expectations { get; init; }

    public required IReadOnlyList<(string Name, string Value)> Figures { get; init; }

    public required IReadOnlyList<Split> Splits { get; init; }

    public required IReadOnlyList<TestWrite> Writes { get; init; }

    /// <summary>Each node's roles over time, sorted by node name.</summary>
    public required IReadOnlyList<(string Node, IReadOnlyList<RoleSpan> Spans)> Lanes { get; init; }

    /// <summary>Whether all expectations were met.</summary>
    public bool IsAsExpected => Expectations.Count > 0 && Expectations.All(expectation => expectation.IsMet);

    public string Verdict => IsAsExpected ? "as expected" : "NOT as expected";

    /// <summary>Runs an experiment and heals its faults afterwards, even if it fails or is cancelled.</summary>
    public static async Task<TrialResult> OfAsync(Experiment experiment, Trial trial)
    {
        try
        {
            return await ToEndAsync(experiment, trial).ConfigureAwait(false);
        }
        catch (Exception e) when (e is OperationCanceledException or CommandFailedException or KvorumClientException)
        {
            await trial.HealAsync().ConfigureAwait(false);
            throw;
        }
    }

    private static async Task<TrialResult> ToEndAsync(Experiment experiment, Trial trial)
    {
        try
        {
            await experiment.RunAsync(trial).ConfigureAwait(false);
        }
        catch (TrialEndedException e)
        {
            trial.Expect($"The experiment can continue: {e.Expected}.", e.Seen, isMet: false);
        }

        await trial.FinishAsync().ConfigureAwait(false);
        return new TrialResult
        {
            Experiment = experiment,
            Lasted = trial.Now,
            Actions = [.. trial.Actions],
            Expectations = [.. trial.Expectations],
            Figures = [.. trial.Figures],
            Splits = [.. trial.Splits],
            Writes = trial.Writes,
            Lanes = [.. trial.Nodes.Select(node => (node, trial.Watch.SpansOf(node)))],
        };
    }
}
