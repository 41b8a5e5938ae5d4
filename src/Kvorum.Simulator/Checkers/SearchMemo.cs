namespace Kvorum.Simulator;

/// <summary>
/// Holds two sets of operations for <see cref="LinearizabilitySearch"/>: those that the search has finished with, and
/// those that it has at least tentatively linearized. It also remembers each visited combination of these sets and the
/// key's state, so that the search does not explore a combination twice.
/// </summary>
/// <remarks>
/// The sets are bit sets whose 64-bit words are interleaved in one array, and a finished operation has its bit set in
/// both. The array therefore starts with words of all ones (old operations) and ends with words of all zeros (future
/// operations). To remember a combination, only the words in between are stored.
/// </remarks>
internal sealed class SearchMemo
{
    private readonly int _answered;
    private readonly ulong[] _words;
    private readonly HashSet<Entry> _met = new(Entry.Comparer);

    public SearchMemo(int answered, int unknown)
    {
        _answered = answered;
        _words = new ulong[2 * ((answered + 63) / 64 + (unknown + 63) / 64)];
    }

    /// <summary>
    /// Whether the search has finished with the operation: it has been linearized, or none of the remaining operations
    /// can come before it.
    /// </summary>
    public bool IsOver(int bit) => IsSet(bit, 0);

    /// <summary>
    /// Whether the operation is finished (see <c>IsOver</c>), or has been tentatively linearized before a write that
    /// overwrites its effect.
    /// </summary>
    public bool IsPlaced(int bit) => IsSet(bit, 1);

    public void ToggleOver(int bit) => Toggle(bit, 0);

    public void TogglePlaced(int bit) => Toggle(bit, 1);

    /// <summary>
    /// Marks the current sets of finished and linearized operations, together with this state of the key, as visited.
    /// Returns false if the search has already visited that combination.
    /// </summary>
    public bool TryVisit(int state, bool isUnobserved)
    {
        var full = 0;
        while (full < _words.Length && _words[full] == ulong.MaxValue)
        {
            full++;
        }

        var end = _words.Length;
        while (end > full && _words[end - 1] == 0)
        {
            end--;
        }

        return _met.Add(new Entry(full, state, isUnobserved, _words[full..end]));
    }

    private bool IsSet(int bit, int set)
    {
        var (word, mask) = Position(bit);
        return (_words[word + set] & mask) != 0;
    }

    private void Toggle(int bit, int set)
    {
        var (word, mask) = Position(bit);
        _words[word + set] ^= mask;
    }

    /// <summary>
    /// Returns the word and mask of an operation's bit. Operations with an unknown outcome have their own words, after
    /// the others, because the search never linearizes most of them.
    /// </summary>
    private (int Word, ulong Mask) Position(int bit)
    {
        var position = bit < _answered ? bit : (_answered + 63) / 64 * 64 + bit - _answered;
        return (2 * (position / 64), 1UL << (position % 64));
    }

    /// <summary>
    /// A visited search state, with the bit sets trimmed of leading full words and trailing empty words.
    /// </summary>
    private readonly record struct Entry(int FullWords, int State, bool IsUnobserved, ulong[] Words)
    {
        public static readonly IEqualityComparer<Entry> Comparer = EqualityComparer<Entry>.Create(AreEqual, HashOf);

        private static bool AreEqual(Entry left, Entry right) =>
            left.FullWords == right.FullWords && left.State == right.State && left.IsUnobserved == right.IsUnobserved
            && left.Words.AsSpan().SequenceEqual(right.Words);

        private static int HashOf(Entry entry)
        {
            var hash = ((ulong)(uint)entry.State << 32) ^ ((ulong)(uint)entry.FullWords << 1)
                ^ (entry.IsUnobserved ? 1UL : 0);
            foreach (var word in entry.Words)
            {
                hash = (hash ^ word) * 0x9E3779B97F4A7C15UL;
                hash ^= hash >> 29;
            }

            return (int)(hash ^ (hash >> 32));
        }
    }
}
