using Kvorum.Client;
using Kvorum.Commands;

namespace Kvorum.Harness.Report;

/// <summary>What is left of an experiment: all that the report tells.</summary>
internal sealed record TrialResult
{
    public required Experiment Experiment { get; init; }

    public required TimeSpan Lasted { get; init; }

    public required IReadOnlyList<Deed> Deeds { get; init; }

    public required IReadOnlyList<Expectation> Expectations { get; init; }

    public required IReadOnlyList<(string Name, string Value)> Figures { get; init; }

    public required IReadOnlyList<Split> Splits { get; init; }

    public required IReadOnlyList<TestWrite> Writes { get; init; }

    /// <summary>By name, in order.</summary>
    public required IReadOnlyList<(string Node, IReadOnlyList<RoleSpan> Spans)> Lanes { get; init; }

    /// <summary>Everything expected was seen.</summary>
    public bool IsAsExpected => Expectations.Count > 0 && Expectations.All(expectation => expectation.IsMet);

    public string Verdict => IsAsExpected ? "as expected" : "NOT as expected";

    /// <summary>Runs an experiment to its end, and leaves a whole cluster, whatever happens in it.</summary>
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
            Deeds = [.. trial.Deeds],
            Expectations = [.. trial.Expectations],
            Figures = [.. trial.Figures],
            Splits = [.. trial.Splits],
            Writes = trial.Writes,
            Lanes = [.. trial.Nodes.Select(node => (node, trial.Watch.SpansOf(node)))],
        };
    }
}
