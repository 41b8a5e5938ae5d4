using System.Text.Json.Serialization;

namespace Kvorum.Server.Doctor;

/// <summary>When a resource will be exhausted if its use keeps growing as it did during a window of time.</summary>
internal sealed record Forecast(long FullInSeconds, long WindowSeconds)
{
    /// <summary>A trend is extrapolated for at most this many times the length of its window.</summary>
    private const int WindowsMax = 100;

    private const long DueSecondsMax = 30 * 24 * 3600;

    /// <summary>Whether the exhaustion is near enough for an operator to act.</summary>
    [JsonIgnore]
    public bool IsDue => FullInSeconds <= Math.Min(WindowsMax * WindowSeconds, DueSecondsMax);
}

/// <summary>The result of a node's self-check: the <c>health</c> field of its status.</summary>
/// <param name="Problems">Most severe first.</param>
/// <param name="Quota">Null while the data does not grow, or there is no quota.</param>
/// <param name="Disk">Null while free space does not shrink.</param>
internal sealed record SelfReport(IReadOnlyList<Finding> Problems, Forecast? Quota, Forecast? Disk)
{
    public static readonly SelfReport Empty = new([], null, null);

    /// <summary>
    /// Describes the requests that had to wait or were rejected for lack of a resource in the last minute, with their
    /// users and causes. Shown only to root; null if there were none.
    /// </summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public IReadOnlyList<string>? Shortages { get; init; }

    /// <summary>Why requests to this node fail.</summary>
    [JsonIgnore]
    public IEnumerable<string> Failures =>
        Problems.Where(problem => problem.Severity is Severity.Broken).Select(problem => problem.What);
}
