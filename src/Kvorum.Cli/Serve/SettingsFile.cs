using System.Text.Json;
using Kvorum.Server;
using YamlDotNet.Core;
using YamlDotNet.Core.Events;

namespace Kvorum.Cli.Serve;

/// <summary>Reads a settings file, in JSON or in YAML, with the nested sections of etcd's.</summary>
internal static class SettingsFile
{
    private const string ExpectedValue = "a string, number, boolean or list of strings";

    /// <summary>Aliases can multiply the size of a file.</summary>
    private const int AliasesMax = 16;

    /// <summary>Adds the file's settings to <paramref name="given"/>.</summary>
    public static void Read(string path, Dictionary<string, GivenSetting> given, List<string> errors)
    {
        try
        {
            var bytes = SavedText.ReadBytes(path, SavedText.JsonBytesMax);
            var text = SavedText.Decode(bytes);
            var entries = text.TrimStart() is ['{' or '[' or '/', ..] ? ReadJson(bytes) : new Yaml(text).Read();
            var seen = new HashSet<string>(StringComparer.Ordinal);
            foreach (var entry in entries)
            {
                if (seen.Add(NameOf(entry.Key)))
                {
                    Add(path, entry, given, errors);
                }
                else
                {
                    errors.Add($"--config-file: expected each key once, found '{entry.Key}' twice in '{path}'");
                }
            }
        }
        catch (Exception e) when (e is FormatException or InvalidOperationException) // Half a surrogate pair.
        {
            errors.Add($"--config-file: {e.Message} (file {TypedText.Quote(path)})");
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException or ArgumentException)
        {
            errors.Add($"--config-file: cannot read '{path}': {e.Message}");
        }
    }

    private static void Add(string path, Entry entry, Dictionary<string, GivenSetting> given, List<string> errors)
    {
        var name = NameOf(entry.Key);
        if (entry.Text is null && IsSection(name))
        {
            return;
        }

        if (EtcdFlagTable.KeyOf(name) is not { } key || key == ServeSettingsTable.ConfigFile)
        {
            var expected = entry.Key.StartsWith('-') ? "setting names without leading dashes" : "the name of a setting";
            errors.Add(
                $"--config-file: expected {expected}, found '{entry.Key}' in '{path}'; "
                + "'kvorum serve --help' lists them");
        }
        else if (entry.Text is { } text)
        {
            given[key] = new GivenSetting(text, $"from file '{path}'");
        }
    }

    private static bool IsSection(string key) =>
        key is "client-transport-security" or "peer-transport-security" or "socket-options";

    /// <summary>The flag that a key stands for.</summary>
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

    private static List<Entry> ReadJson(byte[] bytes)
    {
        using var document = SavedText.ParseJson(bytes);
        var root = document.RootElement;
        return root.ValueKind == JsonValueKind.Object
            ?
            [
                .. root.EnumerateObject().SelectMany(property =>
                    IsSection(property.Name) && property.Value.ValueKind == JsonValueKind.Object
                        ? property.Value.EnumerateObject()
                            .Select(one => EntryOf($"{property.Name}.{one.Name}", one.Value))
                        : [EntryOf(property.Name, property.Value)]),
            ]
            : throw new FormatException($"expected a JSON object, found {root.ValueKind}");
    }

    private static Entry EntryOf(string key, JsonElement value) => new(key, value.ValueKind switch
    {
        JsonValueKind.Null => null,
        JsonValueKind.String => value.GetString(),
        JsonValueKind.Number or JsonValueKind.True or JsonValueKind.False => value.GetRawText(),
        JsonValueKind.Array when value.EnumerateArray().All(item => item.ValueKind == JsonValueKind.String) =>
            string.Join(",", value.EnumerateArray().Select(item => item.GetString())),
        _ => throw new FormatException($"expected {ExpectedValue} for '{key}', found {value.ValueKind}"),
    });

    /// <param name="Key">With its section and a dot before it, if it is in one.</param>
    /// <param name="Text">Lists are joined with commas. Null if the value is left out.</param>
    private sealed record Entry(string Key, string? Text);

    /// <summary>Uses only the library's parser: its object model needs reflection, which NativeAOT lacks.</summary>
    private sealed class Yaml(string text)
    {
        private readonly Parser _parser = new(new StringReader(text));
        private readonly Dictionary<AnchorName, List<Entry>> _anchors = [];
        private int _aliases;

        public List<Entry> Read()
        {
            try
            {
                _parser.Consume<StreamStart>();
                if (!_parser.TryConsume<DocumentStart>(out _))
                {
                    throw new FormatException("expected settings in YAML or JSON, found nothing");
                }

                var entries = _parser.TryConsume<MappingStart>(out _)
                    ? Mapping(isSection: false)
                    : throw Unexpected("lines such as 'name: n1'");
                _parser.Consume<DocumentEnd>();
                return _parser.Accept<StreamEnd>(out _) ? entries : throw Unexpected("one document");
            }
            catch (YamlException e)
            {
                throw new FormatException($"expected YAML, found an error in line {e.Start.Line}: {e.Message}", e);
            }
        }

        private List<Entry> Mapping(bool isSection)
        {
            var entries = new List<Entry>();
            while (!_parser.TryConsume<MappingEnd>(out _))
            {
                var key = _parser.Consume<Scalar>().Value;
                entries.AddRange(Value(mayNest: !isSection && IsSection(key)).Select(inner =>
                {
                    var name = inner.Key.Length == 0 ? key : $"{key}.{inner.Key}";
                    return new Entry(name, EtcdFlagTable.IsSwitch(NameOf(name)) ? SwitchOf(inner.Text) : inner.Text);
                }));
            }

            return entries;
        }

        /// <summary>The entries of a section, or one entry without a key.</summary>
        private List<Entry> Value(bool mayNest)
        {
            if (_parser.TryConsume<AnchorAlias>(out var alias))
            {
                return ++_aliases <= AliasesMax && _anchors.TryGetValue(alias.Value, out var anchored)
                    ? anchored
                    : throw Unexpected($"at most {AliasesMax} aliases, each after its anchor");
            }

            var node = _parser.Consume<NodeEvent>();
            List<Entry> entries = node switch
            {
                Scalar { Value: "" } or Scalar { Value: "~" or "null", Style: ScalarStyle.Plain } => [new("", null)],
                Scalar scalar => [new("", scalar.Value)],
                SequenceStart => [new("", Sequence())],
                MappingStart when mayNest => Mapping(isSection: true),
                _ => throw Unexpected(ExpectedValue),
            };
            if (!node.Anchor.IsEmpty)
            {
                _anchors[node.Anchor] = entries;
            }

            return entries;
        }

        private string? Sequence()
        {
            var items = new List<string>();
            while (!_parser.TryConsume<SequenceEnd>(out _))
            {
                items.Add(_parser.TryConsume<Scalar>(out var item) ? item.Value : throw Unexpected(ExpectedValue));
            }

            return items.Count > 0 ? string.Join(',', items) : null;
        }

        /// <summary>etcd reads YAML 1.1, which has more words for booleans.</summary>
        private static string? SwitchOf(string? value) => value?.ToLowerInvariant() switch
        {
            "yes" or "on" => "true",
            "no" or "off" => "false",
            _ => value,
        };

        private FormatException Unexpected(string expected) =>
            new($"expected YAML with {expected}, found something else in line {_parser.Current?.Start.Line}");
    }
}
