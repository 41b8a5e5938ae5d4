using System.Text.Json.Nodes;

namespace Kvorum.Commands.Kubernetes;

/// <summary>Interprets the Kubernetes status of one member's pod.</summary>
internal sealed class MemberPod(JsonNode json, DateTimeOffset now)
{
    /// <summary>
    /// How long a pod must be unready before it counts as down. This is longer than an election or a restart takes,
    /// because a pod that is unready for such a reason may still vote.
    /// </summary>
    public static readonly TimeSpan OutageMin = TimeSpan.FromMinutes(1);

    /// <summary>The tolerance for comparing timestamps, which Kubernetes stores in whole seconds.</summary>
    private static readonly TimeSpan Precision = TimeSpan.FromSeconds(1);

    public JsonNode Json => json;

    public string Name => $"{json["metadata"]?["name"]}";

    public string? Revision => (string?)json["metadata"]?["labels"]?["controller-revision-hash"];

    public bool IsTerminating => DeletedAt is not null;

    /// <summary>
    /// Whether the pod is still terminating long after its grace period ended, as happens when its Kubernetes node has
    /// died.
    /// </summary>
    public bool IsAbandoned => now - DeletedAt >= OutageMin;

    public bool IsReady => !IsTerminating && (string?)ReadyCondition?["status"] == "True";

    /// <summary>The time since the pod's readiness last changed.</summary>
    public TimeSpan? Unchanged =>
        now - (DateTimeOffset?)(ReadyCondition?["lastTransitionTime"] ?? json["metadata"]?["creationTimestamp"]);

    public bool IsRunning => Container?["state"]?["running"] is not null;

    /// <summary>Whether the container has passed its startup probe and has not restarted recently.</summary>
    public bool HasStarted => IsRunning && (bool?)Container?["started"] is not false && !HasJustRestarted;

    /// <summary>
    /// Whether the pod may be healthy. That is so if it is ready, or if it is running and was ready before, because it
    /// may then be unready only because the cluster has no quorum.
    /// </summary>
    public bool MayWork => IsReady || (IsRunning && !WasNeverReady);

    private DateTimeOffset? DeletedAt => (DateTimeOffset?)json["metadata"]?["deletionTimestamp"];

    private JsonNode? ReadyCondition =>
        json["status"]?["conditions"]?.AsArray().FirstOrDefault(condition => (string?)condition?["type"] == "Ready");

    /// <summary>
    /// The status of the kvorum container. It is found by name, because an admission webhook may have added sidecars.
    /// </summary>
    private JsonNode? Container =>
        json["status"]?["containerStatuses"]?.AsArray().FirstOrDefault(one => (string?)one?["name"] == "kvorum");

    private bool HasJustRestarted => (int?)Container?["restartCount"] > 0
        && now - (DateTimeOffset?)Container?["state"]?["running"]?["startedAt"] < OutageMin;

    /// <summary>
    /// Whether the pod's readiness has never changed. The kubelet's first status report sets the pod's start time and
    /// the Ready condition's transition time together, so the two times match until the readiness changes.
    /// </summary>
    private bool WasNeverReady => (DateTimeOffset?)ReadyCondition?["lastTransitionTime"]
        - (DateTimeOffset?)json["status"]?["startTime"] <= Precision;
}
