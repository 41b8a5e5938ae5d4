using System.Text.Json.Nodes;

namespace Kvorum.Commands.Kubernetes;

/// <summary>
/// The two update strategies under which the StatefulSet controller deletes no pod. With the Helm chart's partition, it
/// recreates pods from the last template on which all pods were ready. With OnDelete, it uses the newest template.
/// </summary>
internal static class UpdateStrategy
{
    /// <summary>The name under which the API server records our changes.</summary>
    public const string FieldManager = "kvorum-rollout";

    /// <summary>The partition value from the Helm chart, which is above every pod's ordinal.</summary>
    private const int Partition = 9;

    public static bool IsOnDelete(JsonNode set) => (string?)set["spec"]?["updateStrategy"]?["type"] == "OnDelete";

    /// <summary>Whether the update strategy prevents Kubernetes from replacing outdated pods itself.</summary>
    public static bool IsGuarded(JsonNode set) => IsOnDelete(set)
        || (int?)set["spec"]?["updateStrategy"]?["rollingUpdate"]?["partition"] >= RolloutStep.ReplicasOf(set);

    public static JsonObject Of(bool isOnDelete) => isOnDelete
        ? new() { ["type"] = "OnDelete" }
        : new() { ["type"] = "RollingUpdate", ["rollingUpdate"] = new JsonObject { ["partition"] = Partition } };

    /// <summary>
    /// Returns the managed fields with the strategy reassigned to the tool that applies the StatefulSet. Otherwise that
    /// tool's next server-side apply would conflict, or could not remove the partition.
    /// </summary>
    /// <returns>Null if we own no field.</returns>
    public static JsonArray? Disowned(JsonNode set)
    {
        var entries = set["metadata"]?["managedFields"]?.AsArray() ?? [];
        JsonArray others =
            [.. entries.Where(entry => (string?)entry?["manager"] != FieldManager).Select(entry => entry?.DeepClone())];
        foreach (var entry in others.Where(entry => (string?)entry?["operation"] == "Apply"))
        {
            if (entry?["fieldsV1"]?["f:spec"] is { } spec && spec["f:serviceName"] is not null)
            {
                spec["f:updateStrategy"] = JsonNode.Parse("""{"f:rollingUpdate": {"f:partition": {}}, "f:type": {}}""");
            }
        }

        return others.Count < entries.Count ? others : null;
    }
}
