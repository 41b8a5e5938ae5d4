using System.Globalization;
using Kvorum.Client;

namespace Kvorum.Orleans;

/// <summary>An ETag is the revision that last wrote a key, so none is ever reused for that key.</summary>
internal static class ETags
{
    public static string Of(long revision) => revision.ToString(CultureInfo.InvariantCulture);

    /// <summary>
    /// The condition that a key has this ETag. A null or empty ETag requires a missing key, and one in another store's
    /// format never matches.
    /// </summary>
    public static Condition Matches(Bytes key, string? eTag) => Condition.ModRevision(
        key,
        string.IsNullOrEmpty(eTag) ? 0
        : long.TryParse(eTag, NumberStyles.None, CultureInfo.InvariantCulture, out var revision) ? revision
        : -1);
}
