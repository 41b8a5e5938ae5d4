using System.Text.RegularExpressions;

namespace Kvorum.Server;

/// <summary>
/// Rewrites flag names in errors and log messages to the <see cref="KvorumOptions"/> properties that users of an
/// embedded node know.
/// </summary>
internal static partial class OptionNames
{
    /// <summary>Rewrites a message's flag names if the node is embedded.</summary>
    public static string For(ServerOptions options, string message) =>
        options.IsEmbedded ? InProperties(message) : message;

    /// <summary>Replaces known flags with property names, and leaves other text unchanged.</summary>
    public static string InProperties(string message) => Flag().Replace(
        message.Replace("--initial-cluster-state existing", "--initial-cluster-state", StringComparison.Ordinal),
        match => PropertyOf(match.Groups["flag"].Value) is { } name ? $"{nameof(KvorumOptions)}.{name}" : match.Value);

    private static string? PropertyOf(string flag) =>
        ScalarSettings.All.FirstOrDefault(row => row.Name == flag)?.Property
        ?? KvorumOptions.PropertyNames.GetValueOrDefault(flag);

    /// <summary>Matches "--flag", or a hyphenated word that may be a flag without its dashes.</summary>
    [GeneratedRegex(@"(?<![^\s(])(?:--(?<flag>[a-z]+(?:-[a-z]+)*)|(?<flag>[a-z]+(?:-[a-z]+)+))(?![^\s:.,;)])")]
    private static partial Regex Flag();
}
