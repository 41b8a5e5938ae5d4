using Kvorum.SystemTests.Procedures;

namespace Kvorum.SystemTests.Mistakes;

/// <summary>
/// Makes a seeded sample of the <see cref="Mistake"/>s under a live application, or all with KVORUM_LONG.
/// KVORUM_MISTAKES instead chooses those whose names contain one of its parts, which '|' separates.
/// </summary>
public sealed class MistakeTests
{
    private const int Lanes = 3;
    private const int SampleSize = 6;

    private static readonly Lazy<Mistake[]> Chosen = new(Choose);

    [Fact]
    public void Each_mistake_has_its_own_name() => Assert.Distinct(Mistake.All.Select(mistake => mistake.Name));

    [Fact]
    public void Each_finding_advises_a_step_that_its_row_takes() => Assert.Empty(
        Mistake.All.Where(mistake => mistake is { Finding: not null } and ({ Advice: null } or { Correct: null }))
            .Select(mistake => mistake.Name));

    private static Mistake[] Choose()
    {
        var all = Mistake.All;
        if (Environment.GetEnvironmentVariable("KVORUM_MISTAKES")?.Split('|') is { } parts)
        {
            Assert.All(parts, part => Assert.Contains(all, mistake => mistake.Name.Contains(part)));
            return [.. all.Where(mistake => parts.Any(mistake.Name.Contains))];
        }

        new Random(ProcedureTests.Seed).Shuffle(all);
        return all[..Campaign.Size(SampleSize, all.Length)];
    }

    private static TheoryData<string> NamesOf(int lane) =>
    [
        .. Chosen.Value.Where((_, i) => i % Lanes == lane)
            .Select(one => new TheoryDataRow<string>(one.Name) { TestDisplayName = $"Mistake {one.Name}" }),
    ];

    private static async Task RunAsync(string name)
    {
        var mistake = Chosen.Value.Single(one => one.Name == name);
        await using var deployment = new Deployment(mistake.Setup);
        var scene = new Scene(deployment);
        try
        {
            await scene.BeginAsync(mistake.Configure);
            await mistake.Make(scene);
            await Ending.CheckAsync(scene, mistake);
            await (mistake.Correct?.Invoke(scene) ?? Task.CompletedTask);
            scene.ReleaseWrites();
            await deployment.CheckAsync();
        }
        catch (Exception e) when (e is not Xunit.Sdk.SkipException)
        {
            throw new ClusterStoryException(e, deployment.Logs(lines: 25));
        }
    }

    // Classes run in parallel, and a row mostly waits.
    [Trait("Campaign", "sample")]
    public sealed class Lane1
    {
        public static TheoryData<string> Names { get; } = NamesOf(lane: 0);

        [Theory(SkipTestWithoutData = true)]
        [MemberData(nameof(Names))]
        public Task A_mistake_is_harmless_or_named(string mistake) => RunAsync(mistake);
    }

    [Trait("Campaign", "sample")]
    public sealed class Lane2
    {
        public static TheoryData<string> Names { get; } = NamesOf(lane: 1);

        [Theory(SkipTestWithoutData = true)]
        [MemberData(nameof(Names))]
        public Task A_mistake_is_harmless_or_named(string mistake) => RunAsync(mistake);
    }

    [Trait("Campaign", "sample")]
    public sealed class Lane3
    {
        public static TheoryData<string> Names { get; } = NamesOf(lane: 2);

        [Theory(SkipTestWithoutData = true)]
        [MemberData(nameof(Names))]
        public Task A_mistake_is_harmless_or_named(string mistake) => RunAsync(mistake);
    }
}
