namespace Kvorum.Harness.Report;

/// <summary>An experiment cannot go on, because something was not as expected; that is its result.</summary>
internal sealed class TrialEndedException(string expected, string seen)
    : Exception($"expected {expected}, seen: {seen}")
{
    public string Expected { get; } = expected;

    public string Seen { get; } = seen;
}
