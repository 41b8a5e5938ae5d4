namespace Kvorum.Client;

/// <summary>The value of an instance's key.</summary>
/// <param name="Urls">The instance's addresses; empty if the value is malformed.</param>
/// <param name="Problem">Why the value is malformed, without quoting it; null if it is not.</param>
internal sealed record ServiceEntry(IReadOnlyList<ServiceUrl> Urls, string? Problem = null)
{
    /// <summary>Whether this is the last value of a stopping instance, which gives up its addresses.</summary>
    public bool IsStopped { get; init; }
}
