using Kvorum.Commands.Shell;

namespace Kvorum.Commands.Tests.Shell;

/// <summary>The commands of the shell, and what Tab makes of a line.</summary>
public sealed class ShellVerbTests
{
    [Theory]
    [InlineData("insert", "insert")]
    [InlineData("put", "insert")]
    [InlineData("?", "help")]
    [InlineData("x", "quit")]
    [InlineData("q", "quit")]
    [InlineData("QUIT", "quit")]
    public void Every_name_its_users_know_finds_its_command(string name, string expected) =>
        Assert.Equal(expected, ShellVerb.Find(name)?.Name);

    [Fact]
    public void A_wrong_number_of_words_names_what_was_expected_with_an_example()
    {
        var insert = ShellVerb.Find("insert");
        Assert.Null(insert?.ArgumentCountError(2));
        Assert.StartsWith(
            $"insert expected 2 args, got 1.{Environment.NewLine}Tip: insert KEY VALUE [--lease ID], such as: insert ",
            insert?.ArgumentCountError(1), StringComparison.Ordinal);
        Assert.Contains("Quote values", insert?.ArgumentCountError(3), StringComparison.Ordinal);
        Assert.StartsWith(
            "get expected 1 arg, got 0.", ShellVerb.Find("get")?.ArgumentCountError(0), StringComparison.Ordinal);
    }

    [Fact]
    public void Every_example_fits_its_command()
    {
        foreach (var verb in ShellVerb.All)
        {
            Assert.NotEmpty(verb.Examples);
            foreach (var example in verb.Examples)
            {
                var (words, problem) = CommandWords.Read(example);
                Assert.Null(problem);
                Assert.Equal(verb, ShellVerb.Find(words[0].Text));
                var arguments = words.Skip(1).ToList();
                verb.TakeOption(arguments);
                Assert.Null(verb.ArgumentCountError(arguments.Count));
            }
        }
    }

    [Theory]
    [InlineData("", 1, 0, "")]
    [InlineData("ge", 1, 0, "ge")]
    [InlineData("get ", 2, 4, "")]
    [InlineData("get us", 2, 4, "us")]
    [InlineData("get \"my k", 2, 4, "my k")]
    [InlineData("put key val", 0, 8, "val")]
    [InlineData("use n", 3, 4, "n")]
    [InlineData("help in", 1, 5, "in")]
    [InlineData("bogus a", 0, 6, "a")]
    public void Tab_knows_what_stands_at_the_cursor(string before, int kind, int start, string begun)
    {
        var place = ShellCompletion.At(before);
        Assert.Equal(((WordKind)kind, start, begun), (place.Kind, place.Start, place.Prefix));
    }

    [Fact]
    public void Keys_with_spaces_are_completed_in_quotes()
    {
        Assert.Equal(["\"my key\"", "\"my\""], ShellCompletion.At("get m").Candidates(["my key", "my", "other"]));
        Assert.Equal(["my"], ShellCompletion.At("get m").Candidates(["my", "other"]));
        Assert.Equal(["\"my\""], ShellCompletion.At("get \"m").Candidates(["my", "other"]));
    }
}
