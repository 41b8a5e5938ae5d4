using System.Collections.Concurrent;
using System.Diagnostics;
using System.Text.RegularExpressions;

namespace Kvorum.SystemTests.Comparison;

/// <summary>
/// Makes the same calls with a release and with today's version, and fails where today's outcome is worse.
/// tests/README.md describes the variables that choose the versions and the scenes.
/// </summary>
[Trait("Campaign", "sample")]
public sealed class ComparisonTests
{
    /// <summary>The oldest release whose library has the API that <see cref="LibraryProgram"/> uses.</summary>
    private const string OldestRelease = "0.5";

    /// <summary>Of each scene in a sample.</summary>
    private const int SampleTrials = 250;

    /// <summary>Scenes mostly wait.</summary>
    private static readonly ParallelOptions Lanes = new() { MaxDegreeOfParallelism = Campaign.Size(2, 3) };

    private static readonly string? Chosen = Environment.GetEnvironmentVariable("KVORUM_SCENES");

    /// <summary>A use that the newest release broke no longer differs from it, so the older ones get samples.</summary>
    public static TheoryData<string, bool> Releases()
    {
        var named = Environment.GetEnvironmentVariable("KVORUM_COMPARE_OLD");
        var older = ReleasedBuild.All[..^1].SkipWhile(release => release != OldestRelease);
        return
        [
            (named ?? ReleasedBuild.All[^1], Campaign.IsLong),
            .. older.Where(_ => Campaign.IsLong && named is null).Select(release => (release, false)),
        ];
    }

    [Theory]
    [MemberData(nameof(Releases))]
    public async Task No_outcome_is_worse_than_with_release(string release, bool isWhole)
    {
        using var directory = new TemporaryDirectory();
        var go = await ClientProgram.BuildGoAsync(directory);
        var old = await Build.OfAsync(release);
        var @new = Environment.GetEnvironmentVariable("KVORUM_COMPARE_NEW") is { } other
            ? await Build.OfAsync(other)
            : Build.Today;
        var scenes = (isWhole || Chosen is not null ? Scene.All(new(Campaign.Seed)) : Scene.Sample(new(Campaign.Seed)))
            .Where(scene => Regex.IsMatch($"{scene}", Chosen ?? "")).ToList();
        Assert.NotEmpty(scenes);

        var found = new ConcurrentQueue<string>();
        await Parallel.ForEachAsync(scenes.Index(), Lanes, async (numbered, _) =>
        {
            var clock = Stopwatch.StartNew();
            await using var comparison = new SceneComparison(numbered.Item, old, @new, go);
            var trialsMax = isWhole ? int.MaxValue : SampleTrials;
            var differences = await comparison.RunAsync(trialsMax, new(Campaign.Seed + numbered.Index));
            found.Enqueue(Describe(differences));
            await Console.Error.WriteAsync(
                $"{numbered.Item}: {clock.Elapsed.TotalSeconds:0} s. {Summarize(comparison)}\n{Describe(differences)}");
        });

        var report = string.Concat(found);
        Assert.True(report.Length == 0, $"Worse than {release}, with KVORUM_TEST_SEED={Campaign.Seed}:\n{report}");
    }

    private static string Summarize(SceneComparison comparison)
    {
        var calls = Enum.GetValues<OutcomeClass>().Select(kind => $"{comparison.CallsByClass[(int)kind]} {kind}");
        var accepted = comparison.Accepted.CountBy(difference => AcceptedDifference.Find(difference)?.Row ?? "");
        return $"Calls: {string.Join(", ", calls)}. Suspected differences: {comparison.Suspected}."
            + string.Concat(accepted.Select(row => $"\n    {row.Value} accepted: {row.Key}"));
    }

    private static string Describe(List<Difference> differences) => string.Concat(
        from difference in differences
        group difference by difference.Kind into kind
        orderby kind.Key
        select $"{kind.Key}, in {kind.Count()} trials:\n{string.Concat(kind.Take(3).Select(one => $"    {one}\n"))}");
}
