namespace Kvorum.Kv;

/// <summary>Decides which callers may still use a shared resource that has reached its limit.</summary>
internal static class FairShare
{
    /// <summary>
    /// Whether a caller may use more of the resource. Every caller may until the total usage exceeds the limit. After
    /// that, a reserve of one sixteenth of the limit is available. A user may draw on the reserve only while that
    /// user's own usage is less than the unused part of the reserve, so the heaviest user is refused first. Root may
    /// continue until the total exceeds the limit by an eighth.
    /// </summary>
    /// <param name="held">The amount that the caller holds; null for an anonymous caller.</param>
    public static bool Admits(long used, long limit, long? held, bool isRoot) =>
        used <= limit || (isRoot ? used - limit <= limit / 8 : held < (limit / 16) - (used - limit));
}
