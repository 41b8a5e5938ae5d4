namespace Kvorum.Simulator;

/// <summary>
/// Interns values as integer ids, with lists stored in a trie. Appending to a list and comparing two values therefore
/// take constant time.
/// </summary>
internal sealed class ValueTable
{
    public const int Absent = 0;

    /// <summary>The result of appending to a value that is not a list.</summary>
    public const int Refused = -1;

    private const int EmptyList = 1;

    private readonly Dictionary<string, int> _texts = new(StringComparer.Ordinal);
    private readonly Dictionary<string, int> _items = new(StringComparer.Ordinal);
    private readonly Dictionary<long, int> _longer = [];
    private readonly List<Node> _nodes = [new(null, -1, -1, -1), new(null, -1, -1, 0)];
    private readonly List<string> _itemTexts = [];
    private readonly List<string> _parsed = [];

    /// <summary>Returns a value's id; <see cref="Absent"/> for null.</summary>
    public int OfText(string? text)
    {
        if (text is null)
        {
            return Absent;
        }

        if (_texts.TryGetValue(text, out var id))
        {
            return id;
        }

        if (text.Length > 0 && text[0] == '[' && ListText.TryParse(text, _parsed))
        {
            id = EmptyList;
            foreach (var item in _parsed)
            {
                id = Append(id, Item(item));
            }
        }
        else
        {
            id = _nodes.Count;
            _nodes.Add(new Node(text, -1, -1, -1));
        }

        _texts.Add(text, id);
        return id;
    }

    /// <summary>Returns a list item's id.</summary>
    public int Item(string item)
    {
        if (!_items.TryGetValue(item, out var id))
        {
            id = _itemTexts.Count;
            _items.Add(item, id);
            _itemTexts.Add(item);
        }

        return id;
    }

    /// <summary>
    /// Returns the id of the list with the item appended, or <see cref="Refused"/> if the value is not a list. An
    /// absent key is treated as an empty list.
    /// </summary>
    public int Append(int value, int item)
    {
        var list = value == Absent ? EmptyList : value;
        var length = _nodes[list].Length;
        if (length < 0)
        {
            return Refused;
        }

        var edge = ((long)list << 32) | (uint)item;
        if (!_longer.TryGetValue(edge, out var longer))
        {
            longer = _nodes.Count;
            _nodes.Add(new Node(null, list, item, length + 1));
            _longer.Add(edge, longer);
        }

        return longer;
    }

    /// <summary>The number of items in a list; −1 if the value is not a list.</summary>
    public int Length(int value) => _nodes[value].Length;

    /// <summary>The last item of a list; −1 when there is none.</summary>
    public int LastItem(int value) => _nodes[value].Item;

    /// <summary>Returns the id of the given list without its last item.</summary>
    public int Shorter(int value) => _nodes[value].Parent;

    /// <summary>Formats a value for a message, abbreviating long ones.</summary>
    public string Show(int value)
    {
        if (value == Absent)
        {
            return "nothing";
        }

        var text = _nodes[value].Text;
        if (text is null)
        {
            var items = new List<string>();
            for (var node = value; _nodes[node].Item >= 0; node = _nodes[node].Parent)
            {
                items.Add(_itemTexts[_nodes[node].Item]);
            }

            items.Reverse();
            text = ListText.Write(items);
        }

        return Cut(text);
    }

    /// <summary>Abbreviates a text to at most 80 characters, to keep messages readable.</summary>
    public static string Cut(string text) => text.Length <= 80 ? text : $"{text[..40]}…{text[^39..]}";

    private readonly record struct Node(string? Text, int Parent, int Item, int Length);
}
