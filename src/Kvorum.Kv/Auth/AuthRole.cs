namespace Kvorum.Kv;

/// <summary>A named list of permissions. Immutable.</summary>
internal sealed class AuthRole(string name, IReadOnlyList<KeyPermission> permissions)
{
    /// <summary>The role that permits everything, and the user who must hold it while authentication is on.</summary>
    public const string Root = "root";

    public string Name { get; } = name;

    /// <summary>The permissions, sorted by key and then by the order in which they were granted.</summary>
    public IReadOnlyList<KeyPermission> Permissions { get; } = [.. permissions];

    /// <summary>
    /// The estimated memory of the role, including its indexes of readable and writable keys. It counts against
    /// <see cref="AuthLimits.BytesMax"/>.
    /// </summary>
    internal long Bytes { get; } = 256 + (2 * name.Length)
        + permissions.Sum(permission => 288L + (5 * permission.Key.Length) + (3 * permission.End.Length));

    internal long EncodedBytes { get; } = permissions.Sum(permission => (long)permission.EncodedBytes);

    // The key sets are built on first use, so that a series of grants does not sort them each time. No lock is needed,
    // because racing threads build equal sets.
    internal KeySet ReadableKeys => field ??= KeySet.Of(Permissions, KeyAccess.Read);

    internal KeySet WritableKeys => field ??= KeySet.Of(Permissions, KeyAccess.Write);

    internal AuthRole Grant(KeyPermission permission)
    {
        if (Permissions.Any(permission.HasSameRange))
        {
            return new(Name, [.. Permissions.Select(old => old.HasSameRange(permission) ? permission : old)]);
        }

        var index = Permissions.Count(old => old.Key.Span.SequenceCompareTo(permission.Key.Span) <= 0);
        return new(Name, [.. Permissions.Take(index), permission, .. Permissions.Skip(index)]);
    }

    internal AuthRole Revoke(KeyPermission permission) =>
        new(Name, [.. Permissions.Where(old => !old.HasSameRange(permission))]);
}
