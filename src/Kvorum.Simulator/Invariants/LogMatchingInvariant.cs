using Kvorum.Raft;

namespace Kvorum.Simulator;

/// <summary>
/// R2, the log matching property (paper §5.3): two entries with the same term and index are the same entry, and
/// everything before them is the same.
/// </summary>
internal sealed class LogMatchingInvariant
{
    private readonly Dictionary<ulong, ulong> _chains = new() { [0] = 0 };

    /// <summary>
    /// Records the hash of the log up to and including an entry. If a hash is already recorded for that term and index,
    /// checks that the two are equal.
    /// </summary>
    /// <returns>A description of the violation, or null.</returns>
    public string? Add(int node, EntryId id, ulong chain)
    {
        var key = KeyOf(id);
        if (_chains.TryGetValue(key, out var known))
        {
            return known == chain
                ? null
                : $"Node {node} has entry {id} with different content or a different prefix than seen earlier.";
        }

        _chains.Add(key, chain);
        return null;
    }

    public bool TryFind(EntryId id, out ulong chain) => _chains.TryGetValue(KeyOf(id), out chain);

    /// <summary>Packs term and index into 64 bits. No run reaches 2^24 terms or 2^40 entries.</summary>
    private static ulong KeyOf(EntryId id) => (id.Term.Value << 40) | id.Index.Value;
}
