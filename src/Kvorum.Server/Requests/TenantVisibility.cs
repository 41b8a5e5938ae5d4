using Kvorum.Kv;

namespace Kvorum.Server.Requests;

/// <summary>
/// Decides which keys, quotas and usage a caller may see, based on its permissions when this object was created.
/// </summary>
internal sealed class TenantVisibility
{
    private static readonly KeyPermission[] AllKeys = [new(KeyAccess.Read, new byte[1], new byte[1])];

    private readonly bool _isOpen;
    private readonly AuthUser? _user;

    public TenantVisibility(RequestAuthorizer caller)
    {
        _isOpen = !caller.Auth.IsEnabled;
        _user = caller.User;
    }

    private TenantVisibility(bool isOpen) => _isOpen = isOpen;

    /// <summary>An instance that may see everything, as when authentication is off.</summary>
    public static TenantVisibility Open { get; } = new(isOpen: true);

    /// <summary>An instance that may see nothing.</summary>
    public static TenantVisibility None { get; } = new(isOpen: false);

    /// <inheritdoc cref="AuthUser.Readable"/>
    public IEnumerable<KeyPermission> Readable => _isOpen ? AllKeys : _user?.Readable ?? [];

    /// <summary>
    /// Returns the intersections of <c>range</c> with the readable key ranges, omitting keys before
    /// <paramref name="from"/>. As in etcd, an <c>End</c> that is a single zero byte means no upper bound.
    /// </summary>
    public static IEnumerable<(ReadOnlyMemory<byte> First, ReadOnlyMemory<byte> End)> Clip(
        IEnumerable<KeyPermission> readable, RangeQuery range, ReadOnlyMemory<byte> from)
    {
        foreach (var (_, key, end) in readable)
        {
            var first = Later(Later(from, range.Key), key);
            var last = end.Span is not [0] && RangeQuery.Contains([], range.RangeEnd.Span, end.Span)
                ? end
                : range.RangeEnd;
            if (RangeQuery.Contains(first.Span, last.Span, first.Span))
            {
                yield return (first, last);
            }
        }

        static ReadOnlyMemory<byte> Later(ReadOnlyMemory<byte> one, ReadOnlyMemory<byte> other) =>
            one.Span.SequenceCompareTo(other.Span) > 0 ? one : other;
    }

    public static KeyRange RangeOf(ReadOnlySpan<byte> first, ReadOnlySpan<byte> end) =>
        end is [0] ? KeyRange.From(first) : KeyRange.Between(first, end);

    public bool HasKey(ReadOnlySpan<byte> key) => _isOpen || _user?.Permits(KeyAccess.Read, key, default) == true;

    public bool HasUser(string name) => _isOpen || _user is { IsRoot: true } || _user?.Name == name;

    /// <summary>
    /// Whether the caller may read every key under a prefix. That is required to see its usage, which reflects all
    /// those keys.
    /// </summary>
    public bool HasPrefix(ReadOnlyMemory<byte> prefix)
    {
        if (_isOpen)
        {
            return true;
        }

        var range = RangeQuery.Prefix(prefix);
        return _user?.Permits(KeyAccess.Read, range.Key.Span, range.RangeEnd.Span) == true;
    }
}
