namespace Kvorum.Harness.Report;

/// <summary>Ends an experiment that cannot continue. It is reported as an unmet expectation.</summary>
internal sealed class TrialEndedException(string expected, string seen)
    : Exception($"expected {expected}, seen: {seen}")
{
    public string Expected { get; } = expected;

    public string Seen { get; } = seen;
}
