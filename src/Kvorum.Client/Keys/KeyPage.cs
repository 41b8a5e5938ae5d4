namespace Kvorum.Client;

/// <summary>One page of the keys in a range.</summary>
/// <param name="Items">The keys, in the requested order.</param>
/// <param name="Revision">The revision that was read. Read the next page at the same one.</param>
/// <param name="Count">The number of keys in the whole range, not only in <paramref name="Items"/>.</param>
/// <param name="HasMore">The range has keys after these.</param>
public sealed record KeyPage(IReadOnlyList<KeyValue> Items, long Revision, long Count, bool HasMore);
