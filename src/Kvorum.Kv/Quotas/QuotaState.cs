using System.Buffers.Binary;

namespace Kvorum.Kv;

/// <summary>
/// All quotas of prefixes and users. Setting a quota creates a new instance, which reuses what has not changed; only
/// the usage counters and parent links of the prefixes are modified in place.
/// </summary>
internal sealed class QuotaState
{
    private PrefixUse[] _prefixes = [];

    /// <summary>The leading bytes that all prefixes share.</summary>
    private byte[] _common = [];

    /// <summary>
    /// A search index with one element per quota prefix: the 16 bytes of the prefix that follow the shared leading
    /// bytes (<c>_common</c>), as an integer. Searching this contiguous array causes few cache misses.
    /// </summary>
    private UInt128[] _heads = [];

    private int _byteQuotaCount;

    /// <summary>The user quotas as they were set. The default quota has the empty name.</summary>
    private NameTable<UserQuota> _users = new([], []);

    /// <summary>The effective limits per user, with defaults filled in.</summary>
    private NameTable<UserQuota> _limits = new([], []);

    private UserQuota _default = DefaultOf(null);

    /// <param name="prefixes">Sorted by prefix.</param>
    /// <param name="users">Sorted by <see cref="Quota.Id"/>.</param>
    internal QuotaState(PrefixUse[] prefixes, UserQuota[] users)
    {
        _prefixes = prefixes;
        _common = [.. CommonOf(prefixes)];
        _heads = Array.ConvertAll(prefixes, use => HeadOf(use.Prefix));
        _byteQuotaCount = prefixes.Sum(ByteQuotasOf);
        LinkParents(0, []);
        _users = new(Array.ConvertAll(users, static own => own.User), users);
        _default = DefaultOf(_users.Find(""));
        _limits = _users.Map(WithDefaults);
    }

    public static QuotaState Empty { get; } = new([], []);

    /// <summary>The prefix quotas and their usage, sorted by prefix.</summary>
    public IReadOnlyList<PrefixUse> Prefixes => _prefixes;

    /// <summary>
    /// The user quotas as they were set, sorted by the UTF-8 bytes of the names. The default comes first.
    /// </summary>
    public IReadOnlyList<UserQuota> Users => _users.Items;

    /// <summary>The quotas of all prefixes, then those of all users.</summary>
    public IEnumerable<Quota> All => _prefixes.Select(static use => (Quota)use.Quota).Concat(Users);

    public int Count => _prefixes.Length + Users.Count;

    public bool HasByteQuota => _byteQuotaCount > 0;

    /// <summary>
    /// The effective limits for a user without the root role. Limits that the user's own quota does not set come from
    /// the default quota.
    /// </summary>
    public UserQuota LimitsOf(string user) => _limits.Find(user) ?? _default;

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
    internal long? FindWorkQuota(string user) => _users.Find(user)?.WorkMax ?? _users.Find("")?.WorkMax;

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
        : _users.Find(((UserQuota)quota).User) is not null;

    internal QuotaState With(PrefixUse use)
    {
        var end = CountUpTo(use.Prefix);
        var old = FindExactly(use.Prefix);
        var start = old is null ? end : end - 1;
        PrefixUse[] added = use.Quota.HasLimit ? [use] : [];
        var next = (QuotaState)MemberwiseClone();
        next._prefixes = [.. _prefixes.AsSpan(0, start), .. added, .. _prefixes.AsSpan(end)];
        next._common = [.. CommonOf(next._prefixes)];
        next._heads = next._common.AsSpan().SequenceEqual(_common)
            ? [.. _heads.AsSpan(0, start), .. Array.ConvertAll(added, one => HeadOf(one.Prefix)), .. _heads.AsSpan(end)]
            : Array.ConvertAll(next._prefixes, one => next.HeadOf(one.Prefix));
        next._byteQuotaCount += ByteQuotasOf(use) - ByteQuotasOf(old);
        next.LinkParents(start, use.Prefix);
        return next;
    }

    internal QuotaState With(UserQuota quota)
    {
        var own = quota.HasLimit ? quota : null;
        var next = (QuotaState)MemberwiseClone();
        next._users = _users.Set(quota.User, own);
        if (quota.User.Length == 0)
        {
            next._default = DefaultOf(own);
            next._limits = next._users.Map(next.WithDefaults);
        }
        else
        {
            next._limits = _limits.Set(quota.User, own is null ? null : WithDefaults(own));
        }

        return next;
    }

    private static UserQuota DefaultOf(UserQuota? set) =>
        (set ?? new UserQuota("")) with { WorkMax = set?.WorkMax ?? UserQuota.WorkDefault };

    private static int ByteQuotasOf(PrefixUse? use) => use?.Quota.BytesMax is null ? 0 : 1;

    private static ReadOnlySpan<byte> CommonOf(PrefixUse[] sorted) =>
        sorted is [var first, ..] ? first.Prefix[..first.Prefix.CommonPrefixLength(sorted[^1].Prefix)] : [];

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

    /// <summary>Sets the parents of the quotas under a prefix, the first of which is at the given index.</summary>
    private void LinkParents(int start, ReadOnlySpan<byte> prefix)
    {
        for (var i = start; i < _prefixes.Length && _prefixes[i].Prefix.StartsWith(prefix); i++)
        {
            _prefixes[i].Parent = i == 0 ? null : Enclosing(_prefixes[i - 1], _prefixes[i].Prefix);
        }
    }

    private UserQuota WithDefaults(UserQuota own) => new(own.User)
    {
        LeasesMax = own.LeasesMax ?? _default.LeasesMax,
        WatchersMax = own.WatchersMax ?? _default.WatchersMax,
        RequestsPerSecondMax = own.RequestsPerSecondMax ?? _default.RequestsPerSecondMax,
        WorkMax = own.WorkMax ?? _default.WorkMax,
    };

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
