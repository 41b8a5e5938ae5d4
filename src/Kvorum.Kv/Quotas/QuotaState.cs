using System.Buffers.Binary;

namespace Kvorum.Kv;

/// <summary>
/// All quotas of prefixes and users. Setting a quota creates a new instance; only the usage counters of the prefixes
/// are modified in place.
/// </summary>
public sealed class QuotaState
{
    private readonly PrefixUse[] _prefixes;
    private readonly UserQuota[] _users;
    private readonly UserQuota _default;

    /// <summary>The leading bytes that all prefixes share.</summary>
    private readonly byte[] _common = [];

    /// <summary>
    /// A search index with one element per quota prefix: the 16 bytes of the prefix that follow the shared leading
    /// bytes (<c>_common</c>), as an integer. Searching this contiguous array causes few cache misses.
    /// </summary>
    private readonly UInt128[] _heads;

    /// <summary>
    /// The effective limits per user, with defaults filled in. It is never enumerated, since hash order is not
    /// deterministic.
    /// </summary>
    private readonly Dictionary<string, UserQuota> _limits;

    /// <summary>
    /// The work quota (<c>UserQuota.WorkMax</c>, which limits the data that a transaction may examine) that was
    /// explicitly set for each user. The default quota is stored under the empty name. Never enumerate this dictionary:
    /// its order is not deterministic.
    /// </summary>
    private readonly Dictionary<string, long?> _work;

    /// <param name="prefixes">Sorted by prefix.</param>
    /// <param name="users">Sorted by <see cref="Quota.Id"/>.</param>
    internal QuotaState(PrefixUse[] prefixes, UserQuota[] users)
    {
        _prefixes = prefixes;
        _users = users;
        for (var i = 0; i < prefixes.Length; i++)
        {
            prefixes[i].Parent = i == 0 ? null : Enclosing(prefixes[i - 1], prefixes[i].Quota.Prefix.Span);
        }

        if (prefixes is [{ Quota.Prefix.Span: var lowest }, ..])
        {
            _common = [.. lowest[..lowest.CommonPrefixLength(prefixes[^1].Quota.Prefix.Span)]];
        }

        _heads = Array.ConvertAll(prefixes, use => HeadOf(use.Quota.Prefix.Span));
        HasByteQuota = Array.Exists(prefixes, static use => use.Quota.BytesMax is not null);
        var all = users is [{ User: "" } first, ..] ? first : new UserQuota("");
        _default = all with { WorkMax = all.WorkMax ?? UserQuota.WorkDefault };
        _work = users.ToDictionary(static own => own.User, static own => own.WorkMax);
        _limits = users.ToDictionary(static own => own.User, own => new UserQuota(own.User)
        {
            LeasesMax = own.LeasesMax ?? _default.LeasesMax,
            WatchersMax = own.WatchersMax ?? _default.WatchersMax,
            RequestsPerSecondMax = own.RequestsPerSecondMax ?? _default.RequestsPerSecondMax,
            WorkMax = own.WorkMax ?? _default.WorkMax,
        });
    }

    public static QuotaState Empty { get; } = new([], []);

    /// <summary>The prefix quotas and their usage, sorted by prefix.</summary>
    public IReadOnlyList<PrefixUse> Prefixes => _prefixes;

    /// <summary>
    /// The user quotas as they were set, sorted by the UTF-8 bytes of the names. The default comes first.
    /// </summary>
    public IReadOnlyList<UserQuota> Users => _users;

    /// <summary>The quotas of all prefixes, then those of all users.</summary>
    public IEnumerable<Quota> All => _prefixes.Select(static use => (Quota)use.Quota).Concat(_users);

    public int Count => _prefixes.Length + _users.Length;

    public bool HasByteQuota { get; }

    /// <summary>
    /// The effective limits for a user without the root role. Limits that the user's own quota does not set come from
    /// the default quota.
    /// </summary>
    public UserQuota LimitsOf(string user) => _limits.GetValueOrDefault(user, _default);

    /// <summary>
    /// Returns how much work (roughly, keys plus KiB examined) one transaction of a non-root user is guaranteed to be
    /// allowed. This is the work quota that applies to the user or, if none is set, the lowest value of the built-in
    /// default.
    /// </summary>
    public long WorkMaxOf(string user, int clusterVersion) => FindWorkQuota(user)
        ?? (clusterVersion >= ClusterVersion.ActualWork ? UserQuota.WorkDefaultMin : UserQuota.WorkDefault);

    /// <returns>
    /// The user's own <c>UserQuota.WorkMax</c>, or else that of the default quota; null if neither is set.
    /// </returns>
    internal long? FindWorkQuota(string user) => _work.GetValueOrDefault(user) ?? _work.GetValueOrDefault("");

    /// <summary>Whether every matching quota allows a new key with a value of this length. Thread-safe.</summary>
    public bool HasRoomFor(ReadOnlySpan<byte> key, int valueLength)
    {
        var use = Find(key);
        while (use is not null && use.Allows(Growth.Of(key.Length, null, valueLength)))
        {
            use = use.Parent;
        }

        return use is null;
    }

    /// <summary>Creates a state from stored quotas, with zero usage.</summary>
    /// <returns>
    /// Null if there are too many quotas, one is invalid or has no limit, or they are not in the order of
    /// <see cref="All"/>.
    /// </returns>
    public static QuotaState? Create(IReadOnlyList<Quota> quotas) =>
        quotas.Count <= Quota.CountMax && quotas.All(static quota => quota.HasLimit && quota.Check() is null)
        && quotas.Zip(quotas.Skip(1)).All(static pair => pair.First.Id.AsSpan().SequenceCompareTo(pair.Second.Id) < 0)
            ? new([.. quotas.OfType<PrefixQuota>().Select(static quota => new PrefixUse(quota, 0, 0))],
                [.. quotas.OfType<UserQuota>()])
            : null;

    /// <summary>
    /// Finds the quota with the longest prefix that matches a key. The quotas of shorter matching prefixes can be
    /// reached through its <c>Parent</c> links.
    /// </summary>
    internal PrefixUse? Find(ReadOnlySpan<byte> key) =>
        _prefixes.Length > 0 && CountUpTo(key) is > 0 and var count ? Enclosing(_prefixes[count - 1], key) : null;

    internal PrefixUse? FindExactly(ReadOnlySpan<byte> prefix) =>
        Find(prefix) is { } use && use.Quota.Prefix.Length == prefix.Length ? use : null;

    internal bool Contains(Quota quota) => quota is PrefixQuota storage
        ? FindExactly(storage.Prefix.Span) is not null
        : _limits.ContainsKey(((UserQuota)quota).User);

    internal QuotaState With(PrefixUse use)
    {
        var after = CountUpTo(use.Quota.Prefix.Span);
        var before = _prefixes.AsSpan(0, Contains(use.Quota) ? after - 1 : after);
        return new(use.Quota.HasLimit ? [.. before, use, .. _prefixes[after..]] : [.. before, .. _prefixes[after..]],
            _users);
    }

    internal QuotaState With(UserQuota quota) => new(_prefixes,
    [
        .. _users.Where(other => other.User != quota.User).Concat(quota.HasLimit ? [quota] : [])
            .OrderBy(static other => other.Id, ByteArrayOrder.Instance),
    ]);

    /// <summary>
    /// Finds the quota with the longest prefix that matches a key. <paramref name="use"/> must be the last quota whose
    /// prefix sorts at or before the key. The search starts there and follows the <c>Parent</c> links to shorter
    /// prefixes. This finds every match, because a prefix of the key is also a prefix of every string that sorts
    /// between that prefix and the key.
    /// </summary>
    private static PrefixUse? Enclosing(PrefixUse? use, ReadOnlySpan<byte> key)
    {
        while (use is not null && !key.StartsWith(use.Prefix))
        {
            use = use.Parent;
        }

        return use;
    }

    /// <summary>Returns the number of quota prefixes that sort before the key or are equal to it.</summary>
    private int CountUpTo(ReadOnlySpan<byte> key)
    {
        if (!key.StartsWith(_common))
        {
            return key.SequenceCompareTo(_common) < 0 ? 0 : _heads.Length;
        }

        var low = 0;
        var high = _heads.Length;
        var head = HeadOf(key);
        while (low < high)
        {
            var middle = (low + high) / 2;
            var isBefore = head == _heads[middle]
                ? key.SequenceCompareTo(_prefixes[middle].Prefix) < 0
                : head < _heads[middle];
            if (isBefore)
            {
                high = middle;
            }
            else
            {
                low = middle + 1;
            }
        }

        return low;
    }

    private UInt128 HeadOf(ReadOnlySpan<byte> key)
    {
        Span<byte> head = stackalloc byte[16];
        head.Clear();
        key.Slice(_common.Length, Math.Min(key.Length - _common.Length, head.Length)).CopyTo(head);
        return BinaryPrimitives.ReadUInt128BigEndian(head);
    }
}
