using System.Text.Json.Nodes;

namespace Kvorum.Commands.Kubernetes;

/// <summary>
/// Handles the two StatefulSet update strategies under which Kubernetes does not replace outdated pods itself. The
/// first is RollingUpdate with the Helm chart's high <c>partition</c> value: a deleted pod is recreated from the last
/// template on which all pods were ready. The second is OnDelete: a deleted pod is recreated from the newest template.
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
    /// Returns the StatefulSet's <c>managedFields</c>, changed so that the update strategy is owned by the tool that
    /// applies the StatefulSet instead of by us. Otherwise that tool's next server-side apply would report a conflict,
    /// or could not remove the <c>partition</c> field.
    /// </summary>
    /// <returns>Null if our field manager owns no field.</returns>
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
