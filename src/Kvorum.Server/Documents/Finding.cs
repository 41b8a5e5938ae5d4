using System.Text.Json.Serialization;

namespace Kvorum.Server.Doctor;

/// <summary>How bad it is; the worst first.</summary>
internal enum Severity
{
    /// <summary>Something cannot be read or written now, or data is not what it should be.</summary>
    [JsonStringEnumMemberName("broken")]
    Broken = 0,

    /// <summary>The cluster works, and the next failure may stop it.</summary>
    [JsonStringEnumMemberName("weak")]
    Weak = 1,

    /// <summary>Nothing is wrong yet.</summary>
    [JsonStringEnumMemberName("advice")]
    Advice = 2,
}

/// <summary>One thing that is wrong with a cluster.</summary>
/// <param name="Code">A fixed word for programs, such as "no-quorum".</param>
/// <param name="What">What is the case, in plain words.</param>
/// <param name="ToDo">What helps.</param>
internal sealed record Finding(Severity Severity, string Code, string What, string ToDo)
{
    public const string NoLeader = "no-leader";
    public const string RequestsFailing = "requests-failing";
    public const string LargeWritesFailing = "large-writes-failing";
    public const string VoterUnavailable = "voter-unavailable";
    public const string MustJoin = "must-join";
    public const string ForeignDirectory = "foreign-directory";

    /// <summary>Names of the nodes it is about; empty for the cluster as a whole.</summary>
    public IReadOnlyList<string> Nodes { get; init; } = [];

    /// <summary>Equal for two reports of one problem, whose figures may differ.</summary>
    [JsonIgnore]
    public string Key => $"{Code} {string.Join(' ', Nodes)}";

    [JsonIgnore]
    public string SeverityName => Severity.ToString().ToLowerInvariant();

    /// <summary>An effect that says nothing about its cause.</summary>
    [JsonIgnore]
    public bool IsSymptom =>
        Code is NoLeader or RequestsFailing or VoterUnavailable or "not-ready" or "behind" or "stuck"
            or LargeWritesFailing or "archive-not-shared";
}
