using System.Diagnostics;
using System.Text.RegularExpressions;

namespace Kvorum.Deploy.Tests;

/// <summary>A page whose examples are true: a line, and behind a # what it prints.</summary>
internal static partial class GuidePage
{
    public const string Page = "docs/guide/containers.md";

    private const string Request = "curl ";

    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(200);

    /// <summary>Stands for any text.</summary>
    private const char Rest = '…';

    /// <summary>How long a reader asks again, as the page says, until a leader is elected.</summary>
    private static readonly TimeSpan Patience = TimeSpan.FromMinutes(1);

    /// <summary>Runs all lines below a heading, one after the other.</summary>
    /// <param name="translate">What else a reader is told to type.</param>
    public static Task RunAsync(Sandbox sandbox, string heading, Func<string, string> translate) =>
        RunAsync(sandbox, Lines(Page, heading), translate);

    public static async Task RunAsync(Sandbox sandbox, string[] lines, Func<string, string> translate)
    {
        Assert.NotEmpty(lines);
        foreach (var line in lines)
        {
            await PlayAsync(sandbox, line, translate);
        }
    }

    /// <summary>The lines of the examples between a heading and the next one.</summary>
    public static string[] Lines(string page, string heading, string language = "sh")
    {
        var text = File.ReadAllText(Repository.At(page)).Replace("\\\n", "");
        var from = text.IndexOf($"# {heading}\n", StringComparison.Ordinal);
        Assert.True(from >= 0, $"{page} has no heading '{heading}'.");
        var to = text.IndexOf("\n##", from + 1, StringComparison.Ordinal);
        string[] lines =
        [
            .. Examples().Matches(text[from..(to < 0 ? text.Length : to)])
                .Where(match => match.Groups[1].Value == language)
                .SelectMany(match => match.Groups[2].Value.Split('\n', StringSplitOptions.RemoveEmptyEntries)),
        ];
        Assert.True(lines.Length > 0, $"{page} has no example in {language} under '{heading}'.");
        return lines;
    }

    private static async Task PlayAsync(Sandbox sandbox, string line, Func<string, string> translate)
    {
        var parts = line.Split("  #", 2);
        var isRequest = line.StartsWith(Request, StringComparison.Ordinal);
        // Without a terminal curl would show its progress.
        var command = translate(parts[0].Trim()).Replace(Request, $"{Request}--silent --show-error ");
        var isRead = (isRequest && !line.Contains(" --data"))
            || line.Contains("kvorum status") || line.StartsWith("echo dump", StringComparison.Ordinal);
        var clock = Stopwatch.StartNew();
        while (true)
        {
            var (code, output) = await sandbox.RunAsync(command);
            var expected = parts.Length == 2 ? parts[1].Trim() : isRequest && !line.Contains(" -L ") ? "" : $"{Rest}";
            if (code == 0 && Pattern(expected).IsMatch(output))
            {
                return;
            }

            Assert.True(
                isRead && clock.Elapsed < sandbox.Slowdown * Patience,
                $"Expected: {expected}\n{command}\nexit code {code}\n{output}");
            await Task.Delay(PollInterval);
        }
    }

    private static Regex Pattern(string expected)
    {
        var parts = expected.Split(Rest).Select(part => Regex.Escape(part.Trim()));
        return new Regex($"^{string.Join(".*", parts)}$", RegexOptions.Singleline);
    }

    [GeneratedRegex(@"^```(\w+)\n(.*?)^```", RegexOptions.Multiline | RegexOptions.Singleline)]
    private static partial Regex Examples();
}
