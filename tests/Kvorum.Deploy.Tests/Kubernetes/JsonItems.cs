using System.Text.Json.Nodes;

namespace Kvorum.Deploy.Tests.Kubernetes;

internal static class JsonItems
{
    /// <summary>The elements of an array that may be absent.</summary>
    public static JsonNode[] Items(this JsonNode? node, string name) =>
        [.. (node?[name]?.AsArray() ?? []).OfType<JsonNode>()];
}
