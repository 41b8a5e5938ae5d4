using System.Text.RegularExpressions;

namespace Kvorum.Server;

/// <summary>
/// The server speaks of its settings by their flags. Who embeds a node knows them as properties of
/// <see cref="KvorumOptions"/>: here the border translates, in failures and in the log.
/// </summary>
internal static partial class OptionNames
{
    /// <summary>A message with the settings called as this node's owner calls them.</summary>
    public static string For(ServerOptions options, string message) =>
        options.IsEmbedded ? InProperties(message) : message;

    /// <summary>Flags become properties; what is no flag of a server stays.</summary>
    public static string InProperties(string message) => Flag().Replace(
        message.Replace("--initial-cluster-state existing", "--initial-cluster-state", StringComparison.Ordinal),
        match => PropertyOf(match.Groups["flag"].Value) is { } name ? $"{nameof(KvorumOptions)}.{name}" : match.Value);

    private static string? PropertyOf(string flag) =>
        ScalarSettings.All.FirstOrDefault(row => row.Name == flag)?.Property
        ?? KvorumOptions.PropertyNames.GetValueOrDefault(flag);

    /// <summary>With two dashes; or without them, where the flag's own dash tells it from other words.</summary>
    [GeneratedRegex(@"(?<![^\s(])(?:--(?<flag>[a-z]+(?:-[a-z]+)*)|(?<flag>[a-z]+(?:-[a-z]+)+))(?![^\s:.,;)])")]
    private static partial Regex Flag();
}
