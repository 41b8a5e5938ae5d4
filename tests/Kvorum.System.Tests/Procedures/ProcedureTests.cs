using System.Globalization;

namespace Kvorum.SystemTests.Procedures;

/// <summary>
/// Runs the <see cref="ProcedureTable"/> under a live application: each procedure once, or all pairs with KVORUM_LONG.
/// KVORUM_PROCEDURE_SEED varies the choice. KVORUM_PROCEDURE instead runs every combination whose name contains it.
/// </summary>
public sealed class ProcedureTests
{
    private const int Lanes = 3;

    private static readonly Lazy<Combination[]> Chosen = new(Choose);

    internal static int Seed =>
        int.Parse(Environment.GetEnvironmentVariable("KVORUM_PROCEDURE_SEED") ?? "0", CultureInfo.InvariantCulture);

    [Fact]
    public void The_sample_has_every_procedure_and_every_value_of_each_dimension() => Assert.All(
        Enumerable.Range(0, 5).Select(Combinations.Sample),
        sample => Assert.Equal(Values(Combinations.All), Values(sample)));

    [Fact]
    [Trait("Campaign", "sample")]
    public void The_long_run_has_every_possible_pair() => Assert.Equal(
        Combinations.All.SelectMany(one => one.Pairs).ToHashSet(),
        Combinations.AllPairs(seed: 1).SelectMany(one => one.Pairs).ToHashSet());

    private static HashSet<(int, int)> Values(IEnumerable<Combination> combinations) =>
        [.. combinations.SelectMany(one => one.Choices.Index())];

    private static Combination[] Choose()
    {
        var chosen = Environment.GetEnvironmentVariable("KVORUM_PROCEDURE") is { } part
            ? Combinations.All.Where(one => $"{one}".Contains(part, StringComparison.Ordinal))
            : !Campaign.IsLong
                ? Combinations.Sample(Seed)
                : Combinations.AllPairs(Seed);
        Assert.NotEmpty(chosen);
        return [.. chosen];
    }

    private static TheoryData<string> NamesOf(int lane) =>
    [
        .. Chosen.Value.Where((_, i) => i % Lanes == lane)
            .Select(one => new TheoryDataRow<string>($"{one}") { TestDisplayName = $"Procedure {one}" }),
    ];

    private static async Task RunAsync(string name)
    {
        var combination = Combinations.All.Single(one => $"{one}" == name);
        await using var deployment = new Deployment(combination.Setup);
        try
        {
            await combination.Procedure.Run(deployment);
            await deployment.CheckAsync();
        }
        catch (Exception e) when (e is not Xunit.Sdk.SkipException)
        {
            throw new ClusterStoryException(e, deployment.Logs(lines: 25));
        }
    }

    // Classes run in parallel, and a procedure mostly waits.
    [Trait("Campaign", "sample")]
    public sealed class Lane1
    {
        public static TheoryData<string> Names { get; } = NamesOf(lane: 0);

        [Theory(SkipTestWithoutData = true)]
        [MemberData(nameof(Names))]
        public Task Nothing_is_lost_or_exposed(string combination) => RunAsync(combination);
    }

    [Trait("Campaign", "sample")]
    public sealed class Lane2
    {
        public static TheoryData<string> Names { get; } = NamesOf(lane: 1);

        [Theory(SkipTestWithoutData = true)]
        [MemberData(nameof(Names))]
        public Task Nothing_is_lost_or_exposed(string combination) => RunAsync(combination);
    }

    [Trait("Campaign", "sample")]
    public sealed class Lane3
    {
        public static TheoryData<string> Names { get; } = NamesOf(lane: 2);

        [Theory(SkipTestWithoutData = true)]
        [MemberData(nameof(Names))]
        public Task Nothing_is_lost_or_exposed(string combination) => RunAsync(combination);
    }
}
