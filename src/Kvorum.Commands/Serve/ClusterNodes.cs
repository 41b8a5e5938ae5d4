using Kvorum.Server.Input;
using Kvorum.Server.Settings;

namespace Kvorum.Commands.Serve;

/// <summary>
/// The 'nodes' section of a settings file, which holds per-node settings. The initial cluster is derived from it.
/// </summary>
internal sealed class ClusterNodes(string path, List<string> errors)
{
    public const string Key = "nodes";

    private const string Advertised = "initial-advertise-peer-urls";
    private const string Listening = "listen-peer-urls";

    private readonly OrderedDictionary<string, Dictionary<string, GivenSetting>> _nodes = new(StringComparer.Ordinal);

    public void Add(string name, Dictionary<string, GivenSetting> own)
    {
        if (!MemberName.IsValid(name))
        {
            Fail($"expected a node's name to be {MemberName.Expected}, found {UserInputText.Quote(name)}");
        }
        else if (own.ContainsKey("name"))
        {
            Fail($"expected no 'name' for node '{name}', which its key names, found one");
        }
        else if (!_nodes.TryAdd(name, own))
        {
            Fail($"expected each node once, found '{name}' twice");
        }
    }

    /// <summary>Lists each node's settings, in which its own values override the shared ones.</summary>
    public IEnumerable<(string Name, Dictionary<string, GivenSetting> Settings)> All(
        IReadOnlyDictionary<string, GivenSetting> shared) =>
        _nodes.Select(node => (node.Key, node.Value.Concat(shared).DistinctBy(pair => pair.Key).ToDictionary()));

    /// <summary>
    /// Merges the settings of the node that --name selects into the shared settings, and derives the initial cluster.
    /// </summary>
    /// <param name="above">The command-line flags and environment variables, which override the file.</param>
    public void Select(Dictionary<string, GivenSetting> shared, IReadOnlyDictionary<string, GivenSetting> above)
    {
        var named = above.GetValueOrDefault("name") ?? shared.GetValueOrDefault("name");
        var name = UserInputText.Clean(named?.Text ?? "");
        if (!_nodes.TryGetValue(name, out var own))
        {
            errors.Add(
                $"--name: expected one of the nodes in '{path}' ({string.Join(", ", _nodes.Keys)}), found "
                + (named is null
                    ? "no name. Pass --name, or set KVORUM_NAME."
                    : $"{UserInputText.Quote(name)} ({named.Source})"));
            return;
        }

        if (!IsGiven("initial-cluster") && !IsGiven("join"))
        {
            // Omit nodes that join later, because the cluster id is derived from the initial members.
            string?[] members =
            [
                .. _nodes.Where(node => node.Key == name || !ComesLater(node.Value))
                    .Select(node => MemberOf(node.Key, node.Value, shared)),
            ];
            if (!members.Contains(null))
            {
                shared["initial-cluster"] = new(string.Join(',', members), SettingOrigin.Derived, $"'{path}'");
            }
        }

        if (own.ContainsKey("join"))
        {
            shared.Remove("initial-cluster"); // A joining node is not an initial member.
        }

        foreach (var (key, value) in own)
        {
            shared[key] = value;
        }

        // If a flag or variable overrides the listen URL, still advertise the file's URL, which the peers know.
        if (above.ContainsKey(Listening) && !above.ContainsKey("initial-cluster") && !above.ContainsKey("join")
            && shared.TryGetValue(Listening, out var known))
        {
            shared.TryAdd(Advertised, known with { Origin = SettingOrigin.Derived });
        }

        bool IsGiven(string key) => above.ContainsKey(key) || own.ContainsKey(key) || shared.ContainsKey(key);
    }

    private static bool ComesLater(Dictionary<string, GivenSetting> own) => own.ContainsKey("join")
        || UserInputText.Clean(own.GetValueOrDefault("initial-cluster-state")?.Text ?? "")
            .Equals("existing", StringComparison.OrdinalIgnoreCase);

    /// <returns>The node's NAME=URL entry for --initial-cluster; null if an error was reported.</returns>
    private string? MemberOf(string name, Dictionary<string, GivenSetting> own, Dictionary<string, GivenSetting> shared)
    {
        var key = own.ContainsKey(Advertised) || shared.ContainsKey(Advertised) ? Advertised : Listening;
        if ((own.GetValueOrDefault(key) ?? shared.GetValueOrDefault(key)) is not { } urls)
        {
            Fail($"expected '{Advertised}' or '{Listening}' for node '{name}', found neither");
            return null;
        }

        try
        {
            var url = SettingText.OwnUrls(urls.Text)[0];
            return SocketUrl.IsUnix(url) || (url.Port != 0 && url.Host is not ("0.0.0.0" or "[::]"))
                ? $"{name}={(SocketUrl.IsUnix(url) ? url.OriginalString : MemberUrl.WithPort(url))}"
                : throw new FormatException($"an address that its peers can connect to in '{Advertised}'");
        }
        catch (FormatException e)
        {
            Fail($"node '{name}': expected {e.Message}, found {SettingText.Shown(urls.Text)} as '{key}'");
            return null;
        }
    }

    private void Fail(string problem) => errors.Add($"--config-file: {problem} in '{path}'");
}
