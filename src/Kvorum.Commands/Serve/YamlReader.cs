using YamlDotNet.Core;
using YamlDotNet.Core.Events;

namespace Kvorum.Commands.Serve;

/// <summary>
/// Reads YAML with only the library's low-level parser, because its object model needs reflection, which Native AOT
/// lacks.
/// </summary>
internal sealed class YamlReader(string text)
{
    /// <summary>The maximum number of aliases, which could otherwise multiply a file's expanded size.</summary>
    private const int AliasesMax = 64;

    private const int DepthMax = 32;

    private readonly Parser _parser = new(new StringReader(text));
    private readonly Dictionary<AnchorName, SettingsNode> _anchors = [];
    private int _aliases;

    /// <summary>Whether another document follows the first.</summary>
    public bool HasMore { get; private set; }

    /// <returns>The first document; null if there is none.</returns>
    /// <exception cref="FormatException">The YAML is invalid; the message names the line.</exception>
    public SettingsNode? ReadDocument()
    {
        try
        {
            _parser.Consume<StreamStart>();
            if (!_parser.TryConsume<DocumentStart>(out _))
            {
                return null;
            }

            var root = Node(depth: 0);
            _parser.Consume<DocumentEnd>();
            HasMore = !_parser.Accept<StreamEnd>(out _);
            return root;
        }
        catch (YamlException e)
        {
            throw new FormatException($"expected YAML, found an error in line {e.Start.Line}: {e.Message}", e);
        }
    }

    private SettingsNode Node(int depth)
    {
        if (_parser.TryConsume<AnchorAlias>(out var alias))
        {
            _aliases++;
            return _aliases <= AliasesMax && _anchors.TryGetValue(alias.Value, out var anchored)
                ? anchored
                : throw Unexpected($"at most {AliasesMax} aliases, each after its anchor");
        }

        var start = _parser.Consume<NodeEvent>();
        var node = start switch
        {
            Scalar { Value: "" } or Scalar { Value: "~" or "null" or "Null" or "NULL", Style: ScalarStyle.Plain } =>
                new SettingsNode(),
            Scalar scalar => new SettingsNode { Text = scalar.Value },
            _ when depth == DepthMax => throw Unexpected($"at most {DepthMax} levels"),
            SequenceStart => Sequence(depth + 1),
            _ => Mapping(depth + 1),
        };
        if (!start.Anchor.IsEmpty)
        {
            _anchors[start.Anchor] = node;
        }

        return node;
    }

    private SettingsNode Sequence(int depth)
    {
        var items = new List<SettingsNode>();
        while (!_parser.TryConsume<SequenceEnd>(out _))
        {
            items.Add(Node(depth));
        }

        return new SettingsNode { Items = items };
    }

    /// <summary>
    /// Reads a mapping. A merge key adds the entries that the mapping lacks (yaml.org/type/merge.html).
    /// </summary>
    private SettingsNode Mapping(int depth)
    {
        var entries = new List<(string Key, SettingsNode Value)>();
        while (!_parser.TryConsume<MappingEnd>(out _))
        {
            entries.Add((_parser.Consume<Scalar>().Value, Node(depth)));
        }

        var own = entries.FindAll(entry => entry.Key != "<<");
        var merged = entries.Where(entry => entry.Key == "<<")
            .SelectMany(entry => entry.Value.Items.Append(entry.Value)).SelectMany(mapping => mapping.Entries)
            .ExceptBy(own.Select(entry => entry.Key), entry => entry.Key);
        return new SettingsNode { IsMapping = true, Entries = [.. merged, .. own] };
    }

    private FormatException Unexpected(string expected) =>
        new($"expected YAML with {expected}, found something else in line {_parser.Current?.Start.Line}");
}
