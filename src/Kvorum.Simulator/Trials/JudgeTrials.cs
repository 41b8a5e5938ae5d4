namespace Kvorum.Simulator;

/// <summary>The result of validating one history checker.</summary>
/// <param name="Histories">The number of small histories on which it was compared with brute force.</param>
/// <param name="Possible">How many of the small histories are valid.</param>
/// <param name="Planted">The number of larger histories with a planted anomaly.</param>
/// <param name="Mistake">The checker's first wrong verdict; null for none.</param>
public sealed record JudgeTrial(
    string Judge, long Histories, long Possible, long Planted, string? Mistake);

/// <summary>
/// Validates the history checkers. Each must agree with brute force on small generated histories, half of which are
/// mutated, and must identify the anomalies planted in larger ones.
/// </summary>
public static class JudgeTrials
{
    /// <summary>The minimum number of histories with a planted anomaly, summed over all checkers.</summary>
    public const int PlantedMin = 1_000;

    /// <summary>The number of correct operations that precede a planted anomaly.</summary>
    public const int BeginningCount = 60;

    private static readonly (IJudge Judge, Differential Differential)[] _judges =
    [
        (new TotalOrderJudge(), Differential.TotalOrder),
        (new LinearizabilityJudge(), Differential.Linearizability),
        (new AppendJudge(), Differential.Append),
        (new ListAppendJudge(), Differential.ListAppend),
    ];

    /// <summary>The number of different correct prefixes that each anomaly is tested with.</summary>
    private static int Beginnings => (PlantedMin + PlantedAnomaly.All.Count - 1) / PlantedAnomaly.All.Count;

    /// <summary>Validates the checkers one at a time, as the result is enumerated.</summary>
    /// <param name="seed">The seed of the first history.</param>
    /// <param name="histories">Small histories per judge.</param>
    /// <param name="cancel">Stops the validation. The result then covers the histories checked so far.</param>
    public static IEnumerable<JudgeTrial> Run(ulong seed, long histories, CancellationToken cancel)
    {
        foreach (var (judge, differential) in _judges)
        {
            var tally = new Tally();
            var mistake = differential.FindDisagreement(judge, tally, histories, seed, cancel);
            var planted = 0L;
            var name = judge.Judge([]).Judge;
            foreach (var anomaly in PlantedAnomaly.All.Where(anomaly => anomaly.Judge == name))
            {
                for (var i = 0; i < Beginnings && mistake is null && !cancel.IsCancellationRequested; i++)
                {
                    mistake = anomaly.FindMistake(judge, seed + (ulong)i, BeginningCount);
                    planted++;
                }
            }

            yield return new JudgeTrial(name, tally.Possible + tally.Impossible, tally.Possible, planted, mistake);
        }
    }
}
