namespace Kvorum.Kv;

/// <summary>A prefix's quota and its usage as of the last applied entry. Any thread may read it.</summary>
internal sealed class PrefixUse
{
    // These three fields are copied from the quota, which saves a cache miss on every write.
    private readonly ReadOnlyMemory<byte> _prefix;
    private readonly long _bytesMax;
    private readonly long _keysMax;

    private long _bytes;
    private long _keys;

    internal PrefixUse(PrefixQuota quota, long bytes, long keys)
    {
        Quota = quota;
        _prefix = quota.Prefix;
        _bytes = bytes;
        _keys = keys;
        _bytesMax = quota.BytesMax ?? long.MaxValue;
        _keysMax = quota.KeysMax ?? long.MaxValue;
    }

    public PrefixQuota Quota { get; }

    /// <summary>The sum of the lengths of the current keys and their values.</summary>
    public long Bytes => Volatile.Read(ref _bytes);

    public long Keys => Volatile.Read(ref _keys);

    internal ReadOnlySpan<byte> Prefix => _prefix.Span;

    /// <summary>The closest enclosing prefix that has a quota, or null.</summary>
    internal PrefixUse? Parent { get; set; }

    /// <summary>Whether the usage has changed since the engine last stored it.</summary>
    internal bool IsDirty { get; set; }

    internal void Add(Growth growth)
    {
        Volatile.Write(ref _bytes, _bytes + growth.Bytes);
        Volatile.Write(ref _keys, _keys + growth.Keys);
    }

    internal bool Allows(Growth growth) => !ExceedsKeys(growth) && !ExceedsBytes(growth);

    /// <returns>
    /// The limit that the growth would exceed, or null. Quotas of enclosing prefixes are not checked.
    /// </returns>
    internal QuotaExcess? Check(Growth growth) =>
        ExceedsKeys(growth) ? QuotaExcess.Of(QuotaResource.Keys, Prefix, Keys, _keysMax)
        : ExceedsBytes(growth) ? QuotaExcess.Of(QuotaResource.Bytes, Prefix, Bytes, _bytesMax)
        : null;

    private bool ExceedsKeys(Growth growth) => growth.Keys > 0 && Keys + growth.Keys > _keysMax;

    private bool ExceedsBytes(Growth growth) => growth.Bytes > 0 && Bytes + growth.Bytes > _bytesMax;
}

/// <summary>The change in a prefix's usage; negative if bytes or keys are freed.</summary>
internal readonly record struct Growth(long Bytes, long Keys)
{
    /// <summary>
    /// Computes the growth from a value's old and new length, where null means that the key does not exist.
    /// </summary>
    public static Growth Of(int keyLength, int? before, int? after) => new(
        (keyLength + after ?? 0) - (keyLength + before ?? 0), (after is null ? 0 : 1) - (before is null ? 0 : 1));

    public static Growth operator +(Growth left, Growth right) =>
        new(left.Bytes + right.Bytes, left.Keys + right.Keys);
}
