namespace Kvorum.Simulator;

/// <summary>One key's appends and reads, in the order of the history.</summary>
internal sealed class ListKey(string text)
{
    public string Text { get; } = text;

    /// <summary>
    /// Whether the list checker skips this key. It does so if the key may have been overwritten or deleted, or if the
    /// appended items are not unique.
    /// </summary>
    public bool IsLeftOut { get; set; }

    public List<ListItem> Appends { get; } = [];

    /// <summary>Maps an item to its index in <see cref="Appends"/>.</summary>
    public Dictionary<string, int> Appended { get; } = new(StringComparer.Ordinal);

    public List<VersionRead> Reads { get; } = [];

    /// <summary>The items of the longest list read, as indexes into <see cref="Appends"/>.</summary>
    public int[] Longest { get; set; } = [];

    public int LongestReader { get; set; }
}

/// <summary>An item that a client tried to append.</summary>
/// <param name="index">The index in the history of the operation that appended the item.</param>
/// <param name="mayHaveEffect">Whether the operation may have taken effect.</param>
internal sealed class ListItem(string text, int index, bool mayHaveEffect)
{
    public string Text { get; } = text;

    public int Place { get; } = index;

    public bool MayHaveEffect { get; } = mayHaveEffect;

    /// <summary>Whether this is the last item that its operation appended to this key.</summary>
    public bool IsLast { get; set; } = true;

    /// <summary>The index, among the key's reads, of the last read that returned this item; −1 if none did.</summary>
    public int LastSeenBy { get; set; } = -1;
}

/// <summary>The contents of a list as one operation read them.</summary>
/// <param name="Outside">The number of items read, excluding any that the same operation had appended.</param>
internal sealed record VersionRead(int Place, int[] Items, int Outside);
