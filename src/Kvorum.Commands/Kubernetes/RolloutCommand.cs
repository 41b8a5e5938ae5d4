using System.CommandLine;
using System.Text.Json.Nodes;

namespace Kvorum.Commands.Kubernetes;

/// <summary>'kvorum rollout': replaces the outdated pods of the Helm chart's StatefulSet. See DESIGN.md.</summary>
internal static class RolloutCommand
{
    private const string RevisionAnnotation = "kvorum/revision";

    private static readonly TimeSpan PollInterval = TimeSpan.FromSeconds(1);

    public static Command Create()
    {
        var name = new Argument<string>("STATEFULSET") { Description = "Its name, in this pod's namespace." };
        var until = new Option<string?>("--until")
        {
            Description = $"Exit when its annotation {RevisionAnnotation} has this value and all pods are current.",
            HelpName = "REVISION",
        };
        var command = new Command("rollout", "Replace outdated pods without losing the quorum. The Helm chart runs it.")
        {
            name, until,
        };
        command.Hidden = true;
        command.SetAction((parsed, cancel) => RunAsync(parsed.GetRequiredValue(name), parsed.GetValue(until), cancel));
        return command;
    }

    private static async Task<int> RunAsync(string name, string? until, CancellationToken cancel)
    {
        using var api = new KubernetesApi();
        for (var last = ""; ; await Task.Delay(PollInterval, TimeProvider.System, cancel).ConfigureAwait(false))
        {
            string message;
            try
            {
                var set = await api.GetStatefulSetAsync(name, cancel).ConfigureAwait(false)
                    ?? throw new HttpRequestException($"There is no StatefulSet {name}.");

                // If an earlier attempt changed the update strategy and was then interrupted, Kubernetes still lists
                // this program as the manager of that field. Remove this program from managedFields.
                await api.DisownAsync(set, cancel).ConfigureAwait(false);
                var step = RolloutStep.Of(set) ?? await FromPodsAsync(api, set, cancel).ConfigureAwait(false);
                if (step is RolloutStep.Done && until is not null
                    && until == (string?)set["metadata"]?["annotations"]?[RevisionAnnotation])
                {
                    return ExitCode.Done;
                }

                message = await TakeAsync(api, set, step, cancel).ConfigureAwait(false);
            }
            catch (Exception error) when (error is HttpRequestException or TaskCanceledException)
            {
                message = $"Retrying: {error.Message}";
            }

            if (message != last)
            {
                last = message;
                Console.WriteLine(message);
            }
        }
    }

    private static async Task<RolloutStep> FromPodsAsync(KubernetesApi api, JsonNode set, CancellationToken cancel)
    {
        var pods = await Task.WhenAll(Enumerable.Range(0, RolloutStep.ReplicasOf(set))
            .Select(ordinal => api.GetPodAsync(RolloutStep.PodName(set, ordinal), cancel))).ConfigureAwait(false);
        return RolloutStep.Of(set, pods, TimeProvider.System.GetUtcNow());
    }

    /// <summary>Performs a rollout step.</summary>
    /// <returns>The message to log.</returns>
    private static async Task<string> TakeAsync(
        KubernetesApi api, JsonNode set, RolloutStep step, CancellationToken cancel)
    {
        switch (step)
        {
            case RolloutStep.SetStrategy(var isOnDelete):
                await api.SetStrategyAsync(set, isOnDelete, cancel).ConfigureAwait(false);
                return isOnDelete ? $"Rolling out {set["status"]?["updateRevision"]}." : "Restored the partition.";
            case RolloutStep.Delete(var pod):
                await api.DeleteAsync(pod, cancel).ConfigureAwait(false);
                return $"Replacing {pod["metadata"]?["name"]}, which is not ready.";
            case RolloutStep.Evict(var pod):
                await api.EvictAsync(pod, cancel).ConfigureAwait(false);
                return $"Replacing {pod["metadata"]?["name"]}.";
            case RolloutStep.Wait(var what):
                return $"Waiting for {what}.";
            default:
                return "All pods are current.";
        }
    }
}
