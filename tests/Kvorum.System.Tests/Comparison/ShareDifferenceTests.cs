namespace Kvorum.SystemTests.Comparison;

public sealed class ShareDifferenceTests
{
    private static readonly ShareDifference Blank = new(
        "0.7", Scene.All(new(1))[0], Subject.Server, new(Activity.Watching, Route.ThreeEndpoints, 100), Rounds: []);

    /// <param name="rounds">The failures among 100 on the old and on the new side.</param>
    [Theory]
    [InlineData("0:0", "same")]
    [InlineData("30:32", "same")]
    [InlineData("30:0", "same")]
    [InlineData("0:1", "undecided")]
    [InlineData("0:50", "undecided")]
    [InlineData("0:50 0:0 0:0", "same")]
    [InlineData("0:17 0:15", "worse")]
    [InlineData("0:5 0:4 0:4", "undecided")]
    [InlineData("0:5 0:4 0:5", "worse")]
    [InlineData("0:1 0:1 0:1 0:1 0:1 0:1 0:1", "same")]
    public void Share_is_worse_only_beyond_the_margin_and_in_several_rounds(string rounds, string verdict)
    {
        var failures = rounds.Split(' ').Select(round => Array.ConvertAll(round.Split(':'), int.Parse));
        var shares = failures.Select(two => (new Share(two[0], 100), new Share(two[1], 100)));
        var found = Blank with { Rounds = [.. shares] };

        Assert.Equal((verdict is "worse", verdict is "undecided"), (found.IsWorse, found.NeedsAnotherRound));
    }

    [Theory]
    [InlineData(0.01, 0.01, 100, 0, 5)]
    [InlineData(0.05, 0.05, 100, 0, 5)]
    [InlineData(0.33, 0.33, 100, 0, 5)]
    [InlineData(0.05, 0.05, 10, 0, 5)]
    [InlineData(0, 0.05, 100, 9500, 10_000)]
    public void Chance_hardly_crosses_the_margin_and_a_rare_fault_does(
        double oldRate, double newRate, int newTotal, int worseMin, int worseMax)
    {
        var random = new Random(1);

        Assert.InRange(Enumerable.Range(0, 10_000).Count(_ => Compare().IsWorse), worseMin, worseMax);

        ShareDifference Compare()
        {
            var found = Blank;
            do
            {
                found = found with { Rounds = [.. found.Rounds, (Draw(oldRate, 100), Draw(newRate, newTotal))] };
            }
            while (found.NeedsAnotherRound);
            return found;
        }

        Share Draw(double rate, int total) =>
            new(Enumerable.Range(0, total).Count(_ => random.NextDouble() < rate), total);
    }
}
