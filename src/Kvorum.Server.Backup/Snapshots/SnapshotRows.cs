using System.Text.Json.Serialization;
using static System.Text.Json.Serialization.JsonIgnoreCondition;

namespace Kvorum.Server.Backup.Snapshots;

/// <summary>A member in etcd's database.</summary>
internal sealed record MemberRow(
    ulong Id, IReadOnlyList<string?>? PeerURLs = null,
    [property: JsonIgnore(Condition = WhenWritingDefault)] bool IsLearner = false,
    string? Name = null, IReadOnlyList<string?>? ClientURLs = null);

/// <summary>raftpb.ConfState in etcd's database.</summary>
internal sealed record ConfStateRow(
    [property: JsonIgnore(Condition = WhenWritingNull)] ulong[]? Voters = null,
    [property: JsonIgnore(Condition = WhenWritingNull)] ulong[]? Learners = null,
    [property: JsonPropertyName("auto_leave")] bool AutoLeave = false);
