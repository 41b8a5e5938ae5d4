namespace Kvorum.Simulator;

/// <summary>The result of validating one history checker.</summary>
/// <param name="Histories">The number of small histories on which the checker was compared with brute force.</param>
/// <param name="Possible">How many of the small histories are valid.</param>
/// <param name="Planted">The number of larger histories with a planted anomaly.</param>
/// <param name="Mistake">The checker's first wrong verdict; null for none.</param>
public sealed record CheckerValidationResult(
    string Checker, long Histories, long Possible, long Planted, string? Mistake);

/// <summary>
/// Validates the history checkers. Each must agree with brute force on small generated histories, half of which are
/// mutated, and must identify the anomalies planted in larger ones.
/// </summary>
public static class CheckerValidator
{
    /// <summary>
    /// The minimum number of test histories that contain a deliberately inserted anomaly, summed over all checkers.
    /// </summary>
    public const int PlantedMin = 1_000;

    /// <summary>
    /// The number of correct operations in a generated history before the deliberately inserted anomaly.
    /// </summary>
    public const int BeginningCount = 60;

    private static readonly (IHistoryChecker Judge, Differential Differential)[] _checkers =
    [
        (new TotalOrderChecker(), Differential.TotalOrder),
        (new LinearizabilityChecker(), Differential.Linearizability),
        (new AppendChecker(), Differential.Append),
        (new ListAppendChecker(), Differential.ListAppend),
    ];

    /// <summary>The number of different correct histories to which each anomaly is appended for testing.</summary>
    private static int Beginnings => (PlantedMin + PlantedAnomaly.All.Count - 1) / PlantedAnomaly.All.Count;

    /// <summary>Validates the checkers one at a time, as the result is enumerated.</summary>
    /// <param name="seed">The seed of the first history.</param>
    /// <param name="histories">The number of small histories to generate for each checker.</param>
    /// <param name="cancel">Stops the validation. The result then covers the histories checked so far.</param>
    public static IEnumerable<CheckerValidationResult> Run(ulong seed, long histories, CancellationToken cancel)
    {
        foreach (var (checker, differential) in _checkers)
        {
            var tally = new Tally();
            var mistake = differential.FindDisagreement(checker, tally, histories, seed, cancel);
            var planted = 0L;
            var name = checker.Check([]).Checker;
            foreach (var anomaly in PlantedAnomaly.All.Where(anomaly => anomaly.Checker == name))
            {
                for (var i = 0; i < Beginnings && mistake is null && !cancel.IsCancellationRequested; i++)
                {
                    mistake = anomaly.FindMistake(checker, seed + (ulong)i, BeginningCount);
                    planted++;
                }
            }

            yield return new CheckerValidationResult(
                name, tally.Possible + tally.Impossible, tally.Possible, planted, mistake);
        }
    }
}
