using System.Text.RegularExpressions;

namespace Kvorum.Server.Hosting.Embedding;

/// <summary>
/// Replaces command-line flag names in errors and log messages with <see cref="KvorumOptions"/> property names. An
/// embedded node is configured through those properties, not through flags.
/// </summary>
internal static partial class OptionNames
{
    /// <summary>
    /// Replaces each known command-line flag in a message with the name of the matching <c>KvorumOptions</c> property.
    /// Other text is unchanged.
    /// </summary>
    public static string InProperties(string message) => Flag().Replace(
        message.Replace("--initial-cluster-state existing", "--initial-cluster-state", StringComparison.Ordinal),
        match => PropertyOf(match.Groups["flag"].Value) is { } name ? $"{nameof(KvorumOptions)}.{name}" : match.Value);

    private static string? PropertyOf(string flag) => KvorumOptions.PropertyNames.GetValueOrDefault(flag);

    /// <summary>Matches "--flag", or a hyphenated word that may be a flag without its dashes.</summary>
    [GeneratedRegex(@"(?<![^\s(])(?:--(?<flag>[a-z]+(?:-[a-z]+)*)|(?<flag>[a-z]+(?:-[a-z]+)+))(?![^\s:.,;)])")]
    private static partial Regex Flag();
}
