namespace Kvorum.Kv;

/// <summary>Decides which callers may still use a shared resource that has reached its limit.</summary>
public static class FairShare
{
    /// <summary>
    /// Whether a caller is admitted. Up to the limit, every caller is. Beyond it lies a reserve of one sixteenth, open
    /// to users who hold less than the reserve has left, so the largest holder is refused first. Root may use a further
    /// sixteenth.
    /// </summary>
    /// <param name="held">The amount that the caller holds; null for an anonymous caller.</param>
    public static bool Admits(long used, long limit, long? held, bool isRoot) =>
        used <= limit || (isRoot ? used - limit <= limit / 8 : held < (limit / 16) - (used - limit));
}
