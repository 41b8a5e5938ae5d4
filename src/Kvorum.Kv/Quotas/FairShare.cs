namespace Kvorum.Kv;

/// <summary>Decides which callers may still use a shared resource that has reached its limit.</summary>
public static class FairShare
{
    /// <summary>
    /// Whether a caller may use more of the resource. Up to the limit, every caller may. Beyond it there is a reserve
    /// of one sixteenth of the limit. A user is admitted to it only while holding less than the reserve has left, so
    /// the heaviest user is refused first. Root may exceed the limit by an eighth.
    /// </summary>
    /// <param name="held">The amount that the caller holds; null for an anonymous caller.</param>
    public static bool Admits(long used, long limit, long? held, bool isRoot) =>
        used <= limit || (isRoot ? used - limit <= limit / 8 : held < (limit / 16) - (used - limit));
}
