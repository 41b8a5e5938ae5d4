using System.Text.Json.Nodes;

namespace Kvorum.Commands.Kubernetes;

/// <summary>What brings the pods of a StatefulSet closer to its template without stopping a needed member.</summary>
internal abstract record RolloutStep
{
    /// <summary>Longer than an election or a restart, during which a pod that is not ready may still vote.</summary>
    public static readonly TimeSpan OutageMin = TimeSpan.FromMinutes(1);

    /// <summary>The step that needs no look at the pods, if there is one.</summary>
    public static RolloutStep? Of(JsonNode set)
    {
        var status = set["status"];
        if ((long?)status?["observedGeneration"] != (long?)set["metadata"]?["generation"])
        {
            return new Wait("the StatefulSet controller");
        }

        if ((string?)status?["currentRevision"] != (string?)status?["updateRevision"])
        {
            return new AdoptRevision();
        }

        return IsAvailable(set) && (int?)status?["updatedReplicas"] == ReplicasOf(set) ? new Done() : null;
    }

    /// <param name="pods">By ordinal; null for one that does not exist.</param>
    public static RolloutStep Of(JsonNode set, IReadOnlyList<JsonNode?> pods, DateTimeOffset now)
    {
        var revision = (string?)set["status"]?["updateRevision"];
        var byIsUpdated = pods.OfType<JsonNode>().Where(pod => !IsTerminating(pod))
            .ToLookup(pod => (string?)pod["metadata"]?["labels"]?["controller-revision-hash"] == revision);
        var (updated, outdated) = (byIsUpdated[true].ToArray(), byIsUpdated[false].ToArray());

        // The new template may be the repair, so these go first.
        if (outdated.FirstOrDefault(pod => !IsReady(pod) && MayReplace(pod)) is { } failed)
        {
            return new Delete(failed);
        }

        var missing = Enumerable.Range(0, pods.Count).Where(ordinal => !IsReady(pods[ordinal])).ToArray();
        if (missing.Length > 0)
        {
            return new Wait(string.Join(", ", missing.Select(ordinal => PodName(set, ordinal))));
        }

        // The controller's count can be minutes late while it fails to update adopted pods and backs off.
        var readyMin = TimeSpan.FromSeconds((int?)set["spec"]?["minReadySeconds"] ?? 0);
        var isAvailable = (int?)set["status"]?["replicas"] == pods.Count
            && pods.OfType<JsonNode>().All(pod => now - ReadinessChangedAt(pod) >= readyMin);
        return outdated is [var next, ..] && (IsAvailable(set) || isAvailable)
            ? new Evict(next)
            : new Wait("all pods to be available");

        bool MayReplace(JsonNode pod)
        {
            var isLongDown = now - ReadinessChangedAt(pod) >= OutageMin;
            var hasBegun = updated.Length > 0 || pods.Any(other => other is null || IsTerminating(other));
            if (hasBegun && !updated.Any(IsReady))
            {
                // The new template may be broken, and this pod may be about to return with the old one.
                return isLongDown && (updated.Length == 0 || !updated.All(other => IsFailing(other, now)));
            }

            return isLongDown || !IsRunning(pod) || pods.Count(IsReady) > pods.Count / 2;
        }
    }

    public static int ReplicasOf(JsonNode set) => (int?)set["spec"]?["replicas"] ?? 0;

    public static string PodName(JsonNode set, int ordinal) => $"{set["metadata"]?["name"]}-{ordinal}";

    /// <summary>Every pod has been ready for minReadySeconds, and none is left from a larger cluster.</summary>
    private static bool IsAvailable(JsonNode set) =>
        (int?)set["status"]?["replicas"] == ReplicasOf(set)
        && (int?)set["status"]?["availableReplicas"] == ReplicasOf(set);

    private static bool IsTerminating(JsonNode pod) => pod["metadata"]?["deletionTimestamp"] is not null;

    private static bool IsReady(JsonNode? pod) =>
        pod is not null && !IsTerminating(pod) && (string?)ReadyCondition(pod)?["status"] == "True";

    private static bool IsRunning(JsonNode pod) =>
        pod["status"]?["containerStatuses"]?.AsArray().All(one => one?["state"]?["running"] is not null) is true;

    /// <summary>A container has crashed or cannot start, as opposed to starting slowly.</summary>
    private static bool IsFailing(JsonNode pod, DateTimeOffset now) =>
        HasFailure(pod["status"]?["initContainerStatuses"], now)
        || HasFailure(pod["status"]?["containerStatuses"], now);

    private static bool HasFailure(JsonNode? containers, DateTimeOffset now) => containers?.AsArray().Any(one =>
        ((int?)one?["restartCount"] > 0 && now - (DateTimeOffset?)one?["state"]?["running"]?["startedAt"] < OutageMin)
        || (int?)one?["state"]?["terminated"]?["exitCode"] > 0
        || (string?)one?["state"]?["waiting"]?["reason"] is not (null or "ContainerCreating" or "PodInitializing"))
        is true;

    private static DateTimeOffset? ReadinessChangedAt(JsonNode pod) =>
        (DateTimeOffset?)(ReadyCondition(pod)?["lastTransitionTime"] ?? pod["metadata"]?["creationTimestamp"]);

    private static JsonNode? ReadyCondition(JsonNode pod) =>
        pod["status"]?["conditions"]?.AsArray().FirstOrDefault(condition => (string?)condition?["type"] == "Ready");

    public sealed record Done : RolloutStep;

    public sealed record Wait(string For) : RolloutStep;

    public sealed record AdoptRevision : RolloutStep;

    /// <summary>A pod that the quorum does not need. The disruption budget may refuse to evict it.</summary>
    public sealed record Delete(JsonNode Pod) : RolloutStep;

    public sealed record Evict(JsonNode Pod) : RolloutStep;
}
