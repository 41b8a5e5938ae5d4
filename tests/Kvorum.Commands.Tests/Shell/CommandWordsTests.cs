using Kvorum.Commands.Shell;

namespace Kvorum.Commands.Tests.Shell;

/// <summary>How a line of the shell is taken apart.</summary>
public sealed class CommandWordsTests
{
    [Theory]
    [InlineData("", new string[0])]
    [InlineData("  get   a ", new[] { "get", "a" })]
    [InlineData("insert k \"hello world\"", new[] { "insert", "k", "hello world" })]
    [InlineData("insert k 'say \"hi\"'", new[] { "insert", "k", "say \"hi\"" })]
    [InlineData("insert k \"say \\\"hi\\\" \\\\ \\n \\u00e9\"", new[] { "insert", "k", "say \"hi\" \\ \n é" })]
    [InlineData("insert k \"C:\\data\"", new[] { "insert", "k", "C:\\data" })]
    [InlineData("insert k \"\\ud83c\\udf89\"", new[] { "insert", "k", "\U0001f389" })]
    [InlineData("insert k it's", new[] { "insert", "k", "it's" })]
    [InlineData("insert k \"\"", new[] { "insert", "k", "" })]
    [InlineData("put k {\"a b\": [1], \"c\": \"}\\\"\"} ", new[] { "put", "k", "{\"a b\": [1], \"c\": \"}\\\"\"}" })]
    [InlineData("insert [1, 2] [3]", new[] { "insert", "[1, 2]", "[3]" })]
    public void Words_end_at_spaces_quotes_and_brackets(string line, string[] expected)
    {
        var (words, problem) = CommandWords.Read(line);
        Assert.Null(problem);
        Assert.Equal(expected, words.Select(word => word.Text));
    }

    [Theory]
    [InlineData("insert k \"never", "The quote (\") at column 10 is not closed.")]
    [InlineData("insert k \"never\\\"", "The quote (\") at column 10 is not closed.")]
    [InlineData("insert k \"\\ud83c!\"", "The escape at column 11 is half of a surrogate pair")]
    [InlineData("insert k '", "The quote (') at column 10 is not closed.")]
    [InlineData("insert k \"a\"b", "After the closing quote at column 12: expected a space, found 'b'.")]
    [InlineData("insert k {\"a\": [1}", "The '{' at column 10 is not closed")]
    [InlineData("insert k {\"a", "The '{' at column 10 is not closed")]
    public void What_does_not_end_is_told_with_its_place(string line, string expected) =>
        Assert.StartsWith(expected, CommandWords.Read(line).Problem, StringComparison.Ordinal);

    [Theory]
    [InlineData("plain")]
    [InlineData("two words")]
    [InlineData("\"")]
    [InlineData("'begins so")]
    [InlineData("{not json")]
    [InlineData("back\\slash and \"quote\"")]
    [InlineData("line\nbreak\tand \u0001")]
    [InlineData("")]
    public void A_quoted_text_is_one_word_again(string text)
    {
        var (words, problem) = CommandWords.Read($"get {CommandWords.Quote(text)} end");
        Assert.Null(problem);
        Assert.Equal(["get", text, "end"], words.Select(word => word.Text));
    }
}
