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
    public void Each_accepted_difference_has_its_row_in_the_upgrade_guide()
    {
        var guide = Repository.Read("docs/guide/upgrades.md");

        Assert.All(AcceptedDifference.All, accepted => Assert.Contains($"\n| {accepted.Row} |", guide));
    }
}
