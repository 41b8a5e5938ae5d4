namespace Kvorum.Kv;

/// <summary>Limits on a prefix or a user. A null limit is no limit, and 0 allows nothing.</summary>
internal closed record Quota
{
    /// <summary>The maximum number of prefix and user quotas together.</summary>
    public const int CountMax = 10_000;

    /// <summary>Whether any limit is set. Setting a quota that has no limits removes the existing quota.</summary>
    public bool HasLimit => Array.Exists(Limits, static limit => limit is not null);

    /// <summary>
    /// The quota's identifier: a byte for its kind, followed by its prefix or user name. Quotas are sorted by this
    /// identifier.
    /// </summary>
    internal abstract byte[] Id { get; }

    private protected abstract long?[] Limits { get; }

    /// <summary>Encodes the quota for storage; see docs/internals/formats.md.</summary>
    public byte[] Encode()
    {
        var id = Id;
        var limits = Limits;
        var bytes = new byte[2 + id.Length + (8 * limits.Length)];
        var output = new ByteWriter(bytes);
        output.U16(id.Length);
        output.Bytes(id);
        foreach (var limit in limits)
        {
            output.I64(limit ?? -1);
        }

        return bytes;
    }

    /// <returns>Null if the bytes are not a valid quota.</returns>
    public static Quota? Decode(ReadOnlyMemory<byte> bytes)
    {
        var input = new ByteReader(bytes);
        return Read(ref input) is { } quota && input.IsComplete ? quota : null;
    }

    /// <returns>A message that says why the quota is invalid; null if it is valid.</returns>
    public virtual string? Check() => Array.Find(Limits, static limit => limit < 0) is { } negative
        ? $"limit: expected 0 or more, found {negative}"
        : null;

    internal static Quota? Read(ref ByteReader input)
    {
        Quota? quota = input.Span(input.U16()) switch
        {
            [PrefixQuota.Tag, .. var prefix] =>
                new PrefixQuota(prefix.ToArray()) { BytesMax = Limit(ref input), KeysMax = Limit(ref input) },
            [UserQuota.Tag, .. var name] when System.Text.Unicode.Utf8.IsValid(name) =>
                new UserQuota(System.Text.Encoding.UTF8.GetString(name))
                {
                    LeasesMax = Limit(ref input),
                    WatchersMax = Limit(ref input),
                    RequestsPerSecondMax = Limit(ref input),
                    WorkMax = Limit(ref input),
                },
            _ => null,
        };
        return quota?.Check() is null ? quota : null;

        static long? Limit(ref ByteReader input) => input.I64() is not -1 and var limit ? limit : null;
    }
}

/// <summary>
/// Limits the number and size of the live keys under a prefix, for all writers. History does not count. Every quota
/// whose prefix matches a key applies. A write is refused only if it increases the byte or key count and that count
/// ends up above its limit.
/// </summary>
/// <param name="Prefix">At most <see cref="PrefixBytesMax"/> bytes; empty for all keys.</param>
internal sealed record PrefixQuota(ReadOnlyMemory<byte> Prefix) : Quota
{
    public const int PrefixBytesMax = 1_024;

    internal const byte Tag = 1;

    /// <summary>The limit on the total length of the keys and their values.</summary>
    public long? BytesMax { get; init; }

    public long? KeysMax { get; init; }

    internal override byte[] Id => [Tag, .. Prefix.Span];

    private protected override long?[] Limits => [BytesMax, KeysMax];

    /// <summary>Compares by value, including the bytes of the prefix.</summary>
    public bool Equals(PrefixQuota? other) => other is not null && Prefix.Span.SequenceEqual(other.Prefix.Span)
        && BytesMax == other.BytesMax && KeysMax == other.KeysMax;

    public override int GetHashCode() => (int)StateHash.Of(0, Prefix.Span);

    public override string? Check() => Prefix.Length > PrefixBytesMax
        ? $"prefix: expected at most {PrefixBytesMax} bytes, found {Prefix.Length}"
        : base.Check();
}

/// <summary>
/// A quota for one user. It applies only while authentication is on, and not to users with the root role. Deleting the
/// user does not delete the quota.
/// </summary>
/// <param name="User">
/// The user's name; empty for the default quota, which supplies any limit that a user's own quota does not set.
/// </param>
internal sealed record UserQuota(string User) : Quota
{
    /// <summary>
    /// The default <see cref="WorkMax"/> at cluster version 6, used if no quota sets that limit for the user.
    /// </summary>
    public const long WorkDefault = 100_000;

    /// <summary>
    /// From cluster version 7 on, the lowest value of the default <see cref="WorkMax"/>. The default is higher for a
    /// transaction that scans a large key range.
    /// </summary>
    internal const long WorkDefaultMin = 5_000_000;

    internal const byte Tag = 2;

    /// <summary>The limit on the user's leases in the cluster, including those of keys with a TTL.</summary>
    public long? LeasesMax { get; init; }

    /// <summary>The limit on the user's watchers, per node.</summary>
    public long? WatchersMax { get; init; }

    /// <summary>The limit on the user's requests per second, per node.</summary>
    public long? RequestsPerSecondMax { get; init; }

    /// <summary>
    /// The limit on the work of one transaction that writes. Work is roughly the number of keys plus the number of KiB
    /// that the transaction examines.
    /// </summary>
    public long? WorkMax { get; init; }

    internal override byte[] Id => [Tag, .. System.Text.Encoding.UTF8.GetBytes(User)];

    private protected override long?[] Limits => [LeasesMax, WatchersMax, RequestsPerSecondMax, WorkMax];

    public override string? Check() => ShortText.Check("user name", User)
        ?? (User.Any(char.IsControl) ? "user name: expected printable text, found a control character" : base.Check());
}
