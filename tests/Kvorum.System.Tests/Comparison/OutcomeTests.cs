namespace Kvorum.SystemTests.Comparison;

public sealed class OutcomeTests
{
    [Theory]
    [InlineData("NoEffect 0.1", "Right 20", true)]
    [InlineData("Unknown 1", "NoEffect 1", true)]
    [InlineData("Right 20", "NoEffect 0.1", false)]
    [InlineData("Right 5", "Right 0.05", true)]
    [InlineData("Right 1.9", "Right 0.01", false)]
    [InlineData("Right 9", "Right 1", false)]
    [InlineData("Right 16 afterwards", "Right 5", true)]
    [InlineData("Right 16 afterwards", "Right 15", false)]
    [InlineData("Unknown 30", "Unknown 1", false)]
    public void Only_a_worse_class_or_a_long_delay_is_worse(string one, string other, bool isWorse)
    {
        Assert.Equal(isWorse, Parse(one.Split(' ')).IsWorseThan(Parse(other.Split(' '))));

        static Outcome Parse(string[] words) => new(
            Enum.Parse<OutcomeClass>(words[0]), TimeSpan.FromSeconds(double.Parse(words[1], provider: null)),
            EndedInFault: words.Length == 2);
    }

    [Fact]
    public void No_accepted_difference_covers_a_wrong_result_a_library_or_a_healthy_cluster()
    {
        string[] calls = ["Put", "LeaseGrant", "LocalRange", "Watch", "Snapshot"];
        var differences = (
            from release in (string[])["0.9"]
            from scene in Scene.All(new(1))
            from subject in Enum.GetValues<Subject>()
            from client in Enum.GetValues<ClientKind>()
            from call in calls
            from deadline in (int[])[0, 2]
            from error in (string[])["", "etcdserver: no leader"]
            from old in Enum.GetValues<OutcomeClass>()
            from now in Enum.GetValues<OutcomeClass>()
            where old is not OutcomeClass.Wrong && now >= old
            select new Difference(
                release, scene, subject, new(client, Route.OneEndpoint, call, deadline), Report.Call,
                new(old, TimeSpan.FromSeconds(1.9), true, error),
                new(now, TimeSpan.FromSeconds(20), true, Outcome.NoEnd))).Where(AcceptedDifference.Covers).ToList();

        Assert.Equal(AcceptedDifference.All.Length, differences.Select(AcceptedDifference.Find).Distinct().Count());
        Assert.DoesNotContain(
            differences,
            d => d is { New.Class: OutcomeClass.Wrong } or { Subject: Subject.Library } or { Scene.IsHealthy: true });
    }

    [Fact]
    public void Each_accepted_difference_has_its_row_in_the_changelog()
    {
        var changelog = Repository.Read("CHANGELOG.md");

        Assert.All(AcceptedDifference.All, accepted => Assert.Contains($"\n| {accepted.Row} |", changelog));
    }
}
