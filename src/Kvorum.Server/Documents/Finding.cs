using System.Text.Json.Serialization;

namespace Kvorum.Server.Documents;

/// <summary>The severity of a finding, from worst to mildest.</summary>
internal enum Severity
{
    /// <summary>Reads or writes are failing, or data is incorrect.</summary>
    [JsonStringEnumMemberName("broken")]
    Broken = 0,

    /// <summary>The cluster works, but the next failure may stop it.</summary>
    [JsonStringEnumMemberName("weak")]
    Weak = 1,

    /// <summary>A recommendation: nothing is failing yet.</summary>
    [JsonStringEnumMemberName("advice")]
    Advice = 2,
}

/// <summary>A diagnosed problem of a cluster, with advice on how to fix it.</summary>
/// <param name="Code">A stable identifier for programs, such as "no-quorum".</param>
/// <param name="What">A description of the problem.</param>
/// <param name="ToDo">The suggested remedy.</param>
internal sealed record Finding(Severity Severity, string Code, string What, string ToDo)
{
    public const string NoLeader = "no-leader";
    public const string RequestsFailing = "requests-failing";
    public const string LargeWritesFailing = "large-writes-failing";
    public const string VoterUnavailable = "voter-unavailable";
    public const string MustJoin = "must-join";
    public const string DataLost = "data-lost";
    public const string ForeignDirectory = "foreign-directory";

    /// <summary>The names of the affected nodes; empty if the finding concerns the cluster as a whole.</summary>
    public IReadOnlyList<string> Nodes { get; init; } = [];

    /// <summary>
    /// Identifies the problem by its code and nodes, so that two reports of it match even if their texts differ.
    /// </summary>
    [JsonIgnore]
    public string Key => $"{Code} {string.Join(' ', Nodes)}";

    [JsonIgnore]
    public string SeverityName => Severity.ToString().ToLowerInvariant();

    /// <summary>Whether the finding is only a symptom, and does not identify a cause.</summary>
    [JsonIgnore]
    public bool IsSymptom =>
        Code is NoLeader or RequestsFailing or VoterUnavailable or "not-ready" or "behind" or "stuck"
            or LargeWritesFailing or "archive-not-shared";
}
