using System.Text.Json.Serialization;

namespace Kvorum.Server.Documents;

/// <summary>
/// A forecast of when a resource will run out, assuming that its use keeps growing as it did during the last
/// <c>WindowSeconds</c>.
/// </summary>
internal sealed record Forecast(long FullInSeconds, long WindowSeconds)
{
    /// <summary>
    /// Limits how far a trend is extrapolated, as a multiple of the period over which it was measured.
    /// </summary>
    private const int WindowsMax = 100;

    private const long DueSecondsMax = 30 * 24 * 3600;

    /// <summary>Whether the resource is forecast to run out soon enough that an operator should act.</summary>
    [JsonIgnore]
    public bool IsDue => FullInSeconds <= Math.Min(WindowsMax * WindowSeconds, DueSecondsMax);
}

/// <summary>The result of a node's self-check: the <c>health</c> field of its status.</summary>
/// <param name="Problems">Most severe first.</param>
/// <param name="Quota">
/// A forecast of when the data will reach the storage quota; null if the data is not growing or there is no quota.
/// </param>
/// <param name="Disk">A forecast of when the disk will be full; null if its free space is not shrinking.</param>
internal sealed record SelfReport(IReadOnlyList<Finding> Problems, Forecast? Quota, Forecast? Disk)
{
    public static readonly SelfReport Empty = new([], null, null);

    /// <summary>
    /// Describes the requests that had to wait or were rejected for lack of a resource in the last minute, with their
    /// users and causes. Shown only to root; null if there were none.
    /// </summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public IReadOnlyList<string>? Shortages { get; init; }

    /// <summary>The notes that the node gives about itself.</summary>
    /// <remarks>The setter is for the deserializer only (see <see cref="ServerJson"/>).</remarks>
    public IReadOnlyList<Note> Notes { get; set; } = [];

    /// <summary>The descriptions of the problems that are severe enough to make requests to this node fail.</summary>
    [JsonIgnore]
    public IEnumerable<string> Failures =>
        Problems.Where(problem => problem.Severity is Severity.Broken).Select(problem => problem.What);
}
