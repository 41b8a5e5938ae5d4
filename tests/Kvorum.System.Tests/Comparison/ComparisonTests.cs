using System.Collections.Concurrent;
using System.Diagnostics;
using System.Text.RegularExpressions;

namespace Kvorum.SystemTests.Comparison;

/// <summary>
/// Makes the same calls with a release and with today's version, and fails where today's outcome is worse.
/// tests/README.md describes the variables that choose the scenes.
/// </summary>
[Trait("Campaign", "sample")]
public sealed class ComparisonTests
{
    /// <summary>Of each scene in a sample.</summary>
    private const int SampleTrials = SceneComparison.RoundTrials;

    private static readonly string? Chosen = Environment.GetEnvironmentVariable("KVORUM_SCENES");

    [Fact]
    public async Task No_outcome_is_worse_than_with_the_last_release()
    {
        var (release, isWhole) = (ReleasedBuild.Last, Campaign.IsLong);
        using var directory = new TemporaryDirectory();
        var go = await ClientProgram.BuildGoAsync(directory);
        var old = await Build.ReleasedAsync();
        var scenes = (isWhole || Chosen is not null ? Scene.All(new(Campaign.Seed)) : Scene.Sample(new(Campaign.Seed)))
            .Where(scene => Regex.IsMatch($"{scene}", Chosen ?? "")).ToList();
        Assert.NotEmpty(scenes);

        // Scenes that run side by side make each other noisy. Only the short run accepts that, to save time.
        // There, an outage has its own lane, because it uses all spare CPU time.
        var found = new ConcurrentQueue<string>();
        await Task.WhenAll(scenes.Index().GroupBy(one => !Campaign.IsLong && one.Item.IsOutage).Select(async lane =>
        {
            foreach (var (index, scene) in lane)
            {
                found.Enqueue(await CompareAsync(scene, Campaign.Seed + index));
            }
        }));

        var report = string.Concat(found);
        Assert.True(report.Length == 0, $"Compared with {release}, with KVORUM_TEST_SEED={Campaign.Seed}:\n{report}");

        async Task<string> CompareAsync(Scene scene, int seed)
        {
            var clock = Stopwatch.StartNew();
            await using var comparison = new SceneComparison(scene, old, Build.Today, go);
            string text;
            ShareDifference[] shares = [];
            try
            {
                text = Describe(await comparison.RunAsync(isWhole ? int.MaxValue : SampleTrials, new(seed)));
                shares = await comparison.RunCrowdsAsync();
                text += string.Concat(shares.Where(one => one.IsWorse).Select(one => $"{one}\n"));
            }
            catch (ClusterStoryException e)
            {
                text = $"{e}\n"; // The other scenes go on.
            }

            var seconds = clock.Elapsed.TotalSeconds;
            var doubt = comparison.Noise.IsInconclusive
                ? $"INCONCLUSIVE: {scene}: the machine was too busy to show a difference from {release}.\n"
                : "";
            await Console.Error.WriteAsync($"{scene}: {seconds:0} s. {Summarize(comparison, shares)}\n{text}{doubt}");
            return Campaign.IsLong ? text + doubt : text;
        }
    }

    private static string Summarize(SceneComparison comparison, ShareDifference[] shares)
    {
        var calls = Enum.GetValues<OutcomeClass>().Select(kind => $"{comparison.CallsByClass[(int)kind]} {kind}");
        var accepted = comparison.Accepted.Select(difference => AcceptedDifference.Find(difference)?.Row ?? "")
            .CountBy(row => row);
        var crowds = shares.Where(one => one.Rounds.Any(round => round.New.Failed > 0));
        return $"Calls: {string.Join(", ", calls)}. Suspected differences: {comparison.Suspected}."
            + $" {comparison.Noise}." + string.Concat(crowds.Select(crowd => $"\n    {crowd}"))
            + string.Concat(accepted.Select(row => $"\n    {row.Value} accepted: {row.Key}"));
    }

    private static string Describe(List<Difference> differences) => string.Concat(
        from difference in differences
        group difference by difference.Kind into kind
        orderby kind.Key
        select $"{kind.Key}, in {kind.Count()} trials:\n{string.Concat(kind.Take(3).Select(one => $"    {one}\n"))}");
}
