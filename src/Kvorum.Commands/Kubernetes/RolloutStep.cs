using System.Text.Json.Nodes;

namespace Kvorum.Commands.Kubernetes;

/// <summary>
/// The next action that moves a StatefulSet's pods toward its template without stopping a member that the quorum needs.
/// </summary>
internal abstract record RolloutStep
{
    /// <summary>Chooses the step from the StatefulSet alone; null if the pods must be inspected.</summary>
    public static RolloutStep? Of(JsonNode set)
    {
        var status = set["status"];
        if ((long?)status?["observedGeneration"] != (long?)set["metadata"]?["generation"])
        {
            return new Wait("the StatefulSet controller");
        }

        if (IsAvailable(set) && (int?)status?["updatedReplicas"] == ReplicasOf(set))
        {
            return UpdateStrategy.IsOnDelete(set) ? new SetStrategy(IsOnDelete: false) : new Done();
        }

        return UpdateStrategy.IsGuarded(set) ? null : new Wait("Kubernetes' own rolling update");
    }

    /// <param name="found">The pods by ordinal, with null for one that does not exist.</param>
    public static RolloutStep Of(JsonNode set, IReadOnlyList<JsonNode?> found, DateTimeOffset now)
    {
        var revision = (string?)set["status"]?["updateRevision"];
        var isOnDelete = UpdateStrategy.IsOnDelete(set);
        var pods = found.Select(pod => pod is null ? null : new MemberPod(pod, now)).ToArray();
        var byIsUpdated = pods.OfType<MemberPod>().Where(pod => !pod.IsTerminating)
            .ToLookup(pod => pod.Revision == revision);
        var updated = byIsUpdated[true].ToArray();
        var outdated = byIsUpdated[false].ToArray();
        if (outdated.Any(pod => pod.IsReady && WouldSkipRestore(set, pod)))
        {
            return isOnDelete
                ? new SetStrategy(IsOnDelete: false)
                : new Wait("the removal of the restore values, because a restore cannot replace a running cluster");
        }

        // Use the OnDelete update strategy only while a pod is being replaced. With OnDelete, Kubernetes recreates
        // every deleted pod from the new template. But until some pod has become ready with the new template, a pod
        // that is deleted by anything other than this rollout must be recreated from the old template.
        var step = Next(set, pods, updated, outdated);
        var isAwaitingPod = updated.Any(pod => pod.IsReady)
            ? pods.Any(pod => pod is null or { IsTerminating: true })
            : (updated.Length == 0 || isOnDelete) && pods.Any(IsReturning);
        var needsOnDelete =
            (step is Delete or Evict || isAwaitingPod) && revision != (string?)set["status"]?["currentRevision"];
        return needsOnDelete == isOnDelete ? step : new SetStrategy(needsOnDelete);
    }

    public static int ReplicasOf(JsonNode set) => (int?)set["spec"]?["replicas"] ?? 0;

    public static string PodName(JsonNode set, int ordinal) => $"{set["metadata"]?["name"]}-{ordinal}";

    private static RolloutStep Next(JsonNode set, MemberPod?[] pods, MemberPod[] updated, MemberPod[] outdated)
    {
        var isOnTrial = (updated.Length > 0 || pods.Any(IsReturning)) && !updated.Any(pod => pod.IsReady);
        var isMajorityReady = pods.Count(pod => pod is { IsReady: true }) > pods.Length / 2;

        // Normally, no more pods are switched to the new template until one pod has become ready with it. But no pod
        // can become ready while the cluster lacks a majority. So allow more replacements if the pods on the old
        // template cannot form a majority.
        var mayWidenTrial = updated.Any(pod => pod.HasStarted)
            && (updated.Length > pods.Length / 2 || !outdated.Any(pod => pod.MayWork));

        // Replace failed pods first, because the new template may fix them.
        if (outdated.FirstOrDefault(pod => !pod.IsReady && MayReplace(pod)) is { } failed)
        {
            return new Delete(failed.Json);
        }

        var missing = Enumerable.Range(0, pods.Length).Where(ordinal => pods[ordinal] is not { IsReady: true })
            .Select(ordinal => PodName(set, ordinal)).ToArray();
        if (missing.Length > 0)
        {
            return new Wait(isOnTrial && outdated.Any(pod => !pod.IsReady)
                ? $"a pod to become ready with the new template. Not ready: {string.Join(", ", missing)}"
                : string.Join(", ", missing));
        }

        // Compute availability from the pods as well as from the StatefulSet's status. The status can be minutes out of
        // date, because the StatefulSet controller backs off while it is failing to update pods that it has adopted.
        var readyMin = TimeSpan.FromSeconds((int?)set["spec"]?["minReadySeconds"] ?? 0);
        var isAvailable =
            (int?)set["status"]?["replicas"] == pods.Length && pods.All(pod => pod?.Unchanged >= readyMin);
        return outdated is [var next, ..] && (IsAvailable(set) || isAvailable)
            ? new Evict(next.Json)
            : new Wait("all pods to be available");

        bool MayReplace(MemberPod pod) => isOnTrial
            ? pod.Unchanged >= MemberPod.OutageMin && mayWidenTrial
            : pod.Unchanged >= MemberPod.OutageMin || !pod.IsRunning || isMajorityReady;
    }

    private static bool IsReturning(MemberPod? pod) => pod is null or { IsTerminating: true, IsAbandoned: false };

    /// <summary>Whether every pod has been ready for minReadySeconds, and none is left from a scale-down.</summary>
    private static bool IsAvailable(JsonNode set) =>
        (int?)set["status"]?["replicas"] == ReplicasOf(set)
        && (int?)set["status"]?["availableReplicas"] == ReplicasOf(set);

    /// <summary>
    /// Whether the pod template requests a new restore from backup, which would be skipped because the cluster is
    /// already running. The Helm chart rejects such a change, but its check does not work in a rollback or with 'helm
    /// template', which cannot see the cluster. The template's restore arguments are compared only with the end of the
    /// pod's arguments, because an admission webhook may have prepended a wrapper command.
    /// </summary>
    private static bool WouldSkipRestore(JsonNode set, MemberPod serving) =>
        RestoreOf(set["spec"]?["template"]) is { } requested && (RestoreOf(serving.Json) is { } done
            ? !done.EndsWith(requested, StringComparison.Ordinal)
            : set["metadata"]?["annotations"]?["meta.helm.sh/release-name"] is null);

    private static string? RestoreOf(JsonNode? pod)
    {
        return Named("initContainers")?["args"] is JsonArray arguments
            ? string.Join('\n', arguments.Append(Named("volumes")?["persistentVolumeClaim"]?["claimName"]))
            : null;

        JsonNode? Named(string list) =>
            pod?["spec"]?[list]?.AsArray().FirstOrDefault(item => (string?)item?["name"] == "restore");
    }

    public sealed record Done : RolloutStep;

    public sealed record Wait(string For) : RolloutStep;

    public sealed record SetStrategy(bool IsOnDelete) : RolloutStep;

    /// <summary>
    /// Deletes a pod that the quorum does not need. The pod is deleted directly, because the PodDisruptionBudget might
    /// refuse an eviction.
    /// </summary>
    public sealed record Delete(JsonNode Pod) : RolloutStep;

    public sealed record Evict(JsonNode Pod) : RolloutStep;
}
