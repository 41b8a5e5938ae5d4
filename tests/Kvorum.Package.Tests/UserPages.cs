using System.Text.RegularExpressions;

namespace Kvorum.Package.Tests;

/// <summary>The pages for users, and their examples.</summary>
internal static partial class UserPages
{
    public static string EmbeddedProgram =>
        Examples("docs/guide/embedding.md").Single(example => example.Contains("\"copy\""));

    /// <summary>Relative to the root.</summary>
    public static IEnumerable<string> Pages(string root) =>
        Directory.EnumerateFiles($"{root}/docs/guide", "*.md")
            .Concat(Directory.EnumerateFiles($"{root}/src", "README.md", SearchOption.AllDirectories))
            .Select(page => Path.GetRelativePath(root, page))
            .Append("README.md")
            .Order(StringComparer.Ordinal);

    /// <summary>The C# in a page, block by block.</summary>
    public static IEnumerable<string> Examples(string page, string? root = null) =>
        Example().Matches(File.ReadAllText($"{root ?? Repository.Root}/{page}")).Select(match => match.Groups[1].Value);

    /// <summary>The shell block with this command.</summary>
    public static string Commands(string page, string command) =>
        Regex.Matches(Repository.Read(page), "(?ms)^```sh\n(.*?)^```").Select(match => match.Groups[1].Value)
            .Single(lines => lines.Contains(command));

    [GeneratedRegex(@"^```csharp\n(.*?)^```", RegexOptions.Multiline | RegexOptions.Singleline)]
    private static partial Regex Example();
}
