using System.Text.Json;
using Kvorum.Server.Input;

namespace Kvorum.Commands.Serve;

/// <summary>Reads a JSON or YAML settings file, including the nested sections of etcd's format.</summary>
/// <param name="isOfEtcd">
/// Whether unknown keys, duplicate keys and extra documents only cause warnings, since etcd tolerates them.
/// </param>
internal sealed class SettingsFile(string path, bool isOfEtcd, ICollection<string> warnings, List<string> errors)
{
    /// <summary>The most wrong or repeated keys that are named. Further ones are only counted.</summary>
    public const int ReportsMax = 20;

    private const string ExpectedValue = "a string, number, boolean or list of strings";

    private int _reports;

    /// <summary>The settings of each node in the file. Set by <see cref="ReadInto"/>.</summary>
    public IReadOnlyList<(string Name, Dictionary<string, GivenSetting> Settings)> Nodes { get; private set; } = [];

    /// <param name="above">
    /// The settings from command-line flags and environment variables, which take precedence over the file. If they
    /// include a node name, it selects that node's entry in the file's 'nodes' section.
    /// </param>
    public void ReadInto(Dictionary<string, GivenSetting> given, IReadOnlyDictionary<string, GivenSetting> above)
    {
        try
        {
            // The 'nodes' section exists only in Kvorum's own files. In an etcd file it is an unknown key.
            var entries = ReadRoot().Entries.ToLookup(entry => !isOfEtcd && entry.Key == ClusterNodes.Key);
            ReadSettings(entries[false], $"'{path}'", given);
            if (entries[true].Any())
            {
                ReadNodes([.. entries[true].Select(entry => entry.Value)], given, above);
            }
        }
        catch (Exception e) when (e is FormatException or InvalidOperationException)
        {
            // InvalidOperationException is thrown for invalid UTF-16.
            errors.Add($"--config-file: {e.Message} (file {UserInputText.Quote(path)})");
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException or ArgumentException)
        {
            errors.Add($"--config-file: cannot read '{path}': {e.Message}");
        }

        if (_reports > ReportsMax)
        {
            (isOfEtcd ? warnings : errors).Add(
                $"--config-file: '{path}' has {_reports - ReportsMax} more such problems. Is it the right file?");
        }
    }

    private static bool IsSection(string key) =>
        key is "client-transport-security" or "peer-transport-security" or "socket-options";

    /// <summary>Maps a key, such as peer-transport-security.cert-file, to the name of its flag.</summary>
    private static string NameOf(string key) => key.Split('.') switch
    {
        ["socket-options", var name] => $"socket-{name}",
        ["peer-transport-security", var name and ("allowed-cn" or "allowed-hostname")] => $"peer-cert-{name}",
        ["peer-transport-security", var name] => $"peer-{name}",
        ["client-transport-security", var name and ("allowed-cn" or "allowed-hostname")] => $"client-cert-{name}",
        ["client-transport-security", "crl-file"] => "client-crl-file",
        ["client-transport-security", var name and ("cert-file" or "key-file" or "client-cert-file"
            or "client-key-file" or "client-cert-auth" or "trusted-ca-file" or "auto-tls")] => name,
        _ => key,
    };

    /// <summary>Normalizes a Boolean. etcd reads YAML 1.1, which also allows yes, no, on and off.</summary>
    private static string SwitchOf(string value) => value.ToLowerInvariant() switch
    {
        "yes" or "y" or "on" or "true" => "true",
        "no" or "n" or "off" or "false" => "false",
        _ => value,
    };

    private static string Shown(string key) => $"'{UserInputText.Excerpt(key)}'";

    private SettingsNode ReadRoot()
    {
        var bytes = SavedText.ReadBytes(path, SavedText.JsonBytesMax);
        var text = SavedText.Decode(bytes);
        try
        {
            if (text.TrimStart() is ['{' or '[' or '/', ..])
            {
                using var document = SavedText.ParseJson(bytes);
                var kind = document.RootElement.ValueKind;
                return kind is not JsonValueKind.Object
                    ? throw new FormatException($"expected a JSON object, found {kind}")
                    : SettingsNode.Of(document.RootElement);
            }
        }
        catch (FormatException) when (isOfEtcd)
        {
            // Fall back to YAML, because an etcd file that is not valid JSON may be YAML in flow style.
        }

        var yaml = new YamlReader(text);
        var root = yaml.ReadDocument();
        if (root is null or { IsEmpty: true })
        {
            Report($"expected settings in YAML or JSON, found nothing in '{path}'", "the defaults apply");
        }
        else if (!root.IsMapping)
        {
            throw new FormatException("expected YAML with lines such as 'name: n1', found something else");
        }
        else if (yaml.HasMore)
        {
            Report($"expected YAML with one document, found more in '{path}'", "the first one counts");
        }

        return root ?? new SettingsNode();
    }

    private void ReadNodes(
        SettingsNode[] sections, Dictionary<string, GivenSetting> shared,
        IReadOnlyDictionary<string, GivenSetting> above)
    {
        if (sections is not [{ Entries: [_, ..] entries }]
            || entries.Any(node => !node.Value.IsMapping && !node.Value.IsEmpty))
        {
            throw new FormatException(
                $"expected '{ClusterNodes.Key}' once, with the settings of each node by name; in YAML, indent them "
                + "below that name");
        }

        var nodes = new ClusterNodes(path, errors);
        var errorsBefore = errors.Count;
        foreach (var (name, section) in entries)
        {
            var own = new Dictionary<string, GivenSetting>(StringComparer.Ordinal);
            ReadSettings(section.Entries, $"'{path}', node {name}", own);
            nodes.Add(name, own);
        }

        if (errors.Count == errorsBefore)
        {
            Nodes = [.. nodes.All(shared)];
            nodes.Select(shared, above);
        }
    }

    private void ReadSettings(
        IEnumerable<(string Key, SettingsNode Value)> entries, string location, Dictionary<string, GivenSetting> given)
    {
        var seen = new HashSet<string>(StringComparer.Ordinal);
        foreach (var (key, value) in entries.SelectMany(Flatten))
        {
            if (!seen.Add(NameOf(key)))
            {
                Report($"expected each key once, found {Shown(key)} twice in {location}", "the last one counts");
            }

            Add(key, value, location, given);
        }
    }

    /// <summary>
    /// Flattens a section into keys of the form SECTION.KEY. In an etcd file, keys are also lower-cased, because etcd
    /// ignores their case.
    /// </summary>
    private IEnumerable<(string Key, SettingsNode Value)> Flatten((string Key, SettingsNode Value) entry)
    {
        var key = Folded(entry.Key);
        return IsSection(key) && (entry.Value.IsMapping || entry.Value.IsEmpty)
            ? entry.Value.Entries.Select(inner => ($"{key}.{Folded(inner.Key)}", inner.Value))
            : [(key, entry.Value)];

        string Folded(string text) => isOfEtcd ? text.ToLowerInvariant() : text;
    }

    private void Add(string key, SettingsNode value, string location, Dictionary<string, GivenSetting> given)
    {
        var name = NameOf(key);
        if (IsSection(name))
        {
            // Report an invalid section as an error even in an etcd file, where other mistakes are only warnings. The
            // section may be meant to restrict access, so ignoring it would be unsafe.
            errors.AddRange(value.IsEmpty ? [] : [$"--config-file: '{key}' in {location} has an unsupported value"]);
        }
        else if (EtcdFlagTable.KeyOf(name) is not { } setting || setting == ServeSettingsTable.ConfigFile
            || (isOfEtcd && EtcdFlagTable.Find(name)?.Row == EtcdFlagTable.Obsolete))
        {
            var expected = key.StartsWith('-') ? "setting names without leading dashes" : "the name of a setting";
            var names = _reports < ReportsMax ? ServeSettingsTable.All.Select(one => one.Name) : [];
            var hint = Suggestion.Nearest(key, names) is { } meant ? $"did you mean '{meant}'? " : "";
            Report(
                $"expected {expected}, found {Shown(key)} in {location}; {hint}'kvorum serve --help' lists them",
                "it is ignored");
        }
        else if (!value.IsEmpty)
        {
            var text = value.Joined ?? throw new FormatException($"expected {ExpectedValue} for '{key}'");
            given[setting] = new(EtcdFlagTable.IsSwitch(name) ? SwitchOf(text) : text, SettingOrigin.File, location)
            {
                IsFromEtcdFile = isOfEtcd,
            };
        }
    }

    private void Report(string problem, string remedy)
    {
        if (++_reports > ReportsMax)
        {
            return;
        }

        if (isOfEtcd)
        {
            warnings.Add($"--config-file: {problem}. As in etcd, {remedy}.");
        }
        else
        {
            errors.Add($"--config-file: {problem}");
        }
    }
}
