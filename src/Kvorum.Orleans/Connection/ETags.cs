using System.Globalization;
using Kvorum.Client;

namespace Kvorum.Orleans;

/// <summary>An ETag is the revision that last wrote a key, so none is ever reused for that key.</summary>
internal static class ETags
{
    public static string Of(long revision) => revision.ToString(CultureInfo.InvariantCulture);

    /// <summary>No ETag matches a missing key. An ETag from another store matches nothing.</summary>
    public static Condition Matches(Bytes key, string? eTag) => Condition.ModRevision(
        key,
        string.IsNullOrEmpty(eTag) ? 0
        : long.TryParse(eTag, NumberStyles.None, CultureInfo.InvariantCulture, out var revision) ? revision
        : -1);
}
