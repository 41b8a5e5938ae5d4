namespace Kvorum.Kv;

/// <summary>Tokens by digest. Immutable; a change copies one bucket, chosen by the digest's lowest byte.</summary>
internal sealed class TokenMap
{
    private readonly SortedList<UInt128, AuthToken>?[] _buckets;

    private TokenMap(SortedList<UInt128, AuthToken>?[] buckets, int count)
    {
        _buckets = buckets;
        Count = count;
    }

    public int Count { get; }

    /// <summary>All tokens, sorted by digest.</summary>
    public IEnumerable<KeyValuePair<UInt128, AuthToken>> All =>
        _buckets.SelectMany(bucket => bucket ?? []).OrderBy(token => token.Key);

    public static TokenMap Of(List<(UInt128 Digest, AuthToken Token)> tokens)
    {
        var buckets = new SortedList<UInt128, AuthToken>?[byte.MaxValue + 1];
        tokens.ForEach(item => (buckets[(byte)item.Digest] ??= []).Add(item.Digest, item.Token));
        return new(buckets, tokens.Count);
    }

    public AuthToken? Find(UInt128 digest) =>
        _buckets[(byte)digest] is { } bucket && bucket.TryGetValue(digest, out var token) ? token : null;

    /// <summary>Adds or replaces a token; null removes it.</summary>
    public TokenMap Set(UInt128 digest, AuthToken? token)
    {
        var buckets = _buckets.ToArray();
        var old = _buckets[(byte)digest] ?? [];
        var bucket = buckets[(byte)digest] = new(old);
        if (token is { } added)
        {
            bucket[digest] = added;
        }
        else
        {
            bucket.Remove(digest);
        }

        return new(buckets, Count + bucket.Count - old.Count);
    }
}
