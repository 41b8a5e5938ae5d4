using Kvorum.Server.Input;

namespace Kvorum.Commands.Serve;

/// <summary>
/// Validates the other nodes in a cluster's settings file, as far as that is possible from this machine.
/// </summary>
internal static class OtherNodes
{
    /// <param name="above">
    /// The settings from command-line flags and environment variables. Except for addresses, they are assumed to apply
    /// to the other nodes too.
    /// </param>
    /// <param name="inFile">
    /// The file's settings for this machine's node. Problems that this node has too are omitted from the result,
    /// because they are reported elsewhere.
    /// </param>
    public static IEnumerable<string> Problems(
        SettingsFile file, IReadOnlyDictionary<string, GivenSetting> above,
        IReadOnlyDictionary<string, GivenSetting> inFile)
    {
        var named = UserInputText.Clean(
            (above.GetValueOrDefault("name") ?? inFile.GetValueOrDefault("name"))?.Text ?? "");
        var known = ProblemsOf(inFile.Concat(above));
        return
            from node in file.Nodes
            where node.Name != named
            from problem in ProblemsOf(node.Settings.Concat(above.Where(pair => !IsAddress(pair.Key)))).Except(known)
            select $"Node {node.Name}: {problem}";
    }

    /// <summary>Validates one node's settings. If a name occurs twice, its first value is used.</summary>
    private static List<string> ProblemsOf(IEnumerable<KeyValuePair<string, GivenSetting>> given)
    {
        var errors = new List<string>();
        var settings = ServeSettingsReader.Apply(
            given.DistinctBy(pair => pair.Key).Where(pair => !IsPath(pair.Key)).ToDictionary(), errors);
        if (errors.Count == 0)
        {
            // Clear InitialCluster so that the settings are not validated against it. That validation depends on the
            // other node's data directory.
            (settings with { Server = settings.Server with { InitialCluster = [] } }).Complete(errors);
        }

        return errors;
    }

    /// <summary>Whether a setting is a path, which can be checked only on its node's machine.</summary>
    private static bool IsPath(string name) => ServeSettingsTable.Find(name)?.ValueName is "FILE" or "DIR" or "OUTPUTS";

    private static bool IsAddress(string name) =>
        name is "initial-cluster-state" || ServeSettingsTable.Find(name)?.ValueName is "URLS";
}
