using System.Text.Json.Nodes;
using System.Text.RegularExpressions;

namespace Kvorum.Deploy.Tests.Kubernetes;

/// <summary>The command line and variables that a kubelet would give to a container of the image.</summary>
internal sealed partial record ContainerCommand(string[] Arguments, Dictionary<string, string> Variables)
{
    /// <summary>What the Dockerfile sets.</summary>
    public static Dictionary<string, string> ImageVariables() => Repository.Read("deploy/docker/Dockerfile").Split('\n')
        .Where(line => line.StartsWith("ENV KVORUM_", StringComparison.Ordinal))
        .Select(line => line["ENV ".Length..].Split('='))
        .ToDictionary(pair => pair[0], pair => pair[1]);

    public static async Task<ContainerCommand> OfAsync(
        ControlPlane plane, string space, string pod, JsonNode? container)
    {
        Dictionary<string, string> fields = new() { ["metadata.name"] = pod, ["metadata.namespace"] = space };
        Dictionary<string, string> own = [];
        foreach (var source in container.Items("envFrom"))
        {
            var map = await plane.SendAsync(
                HttpMethod.Get, $"/api/v1/namespaces/{space}/configmaps/{source["configMapRef"]?["name"]}");
            foreach (var (name, value) in map["data"]?.AsObject() ?? [])
            {
                own[name] = $"{value}";
            }
        }

        foreach (var variable in container.Items("env"))
        {
            own[$"{variable["name"]}"] = variable["value"] is { } value
                ? Expand(value)
                : fields[$"{variable["valueFrom"]?["fieldRef"]?["fieldPath"]}"];
        }

        var program = container.Items("command") is [_, ..] command ? command.Select(Expand) : ["kvorum"];
        return new(
            [.. program, .. container.Items("args").Select(Expand)],
            own.UnionBy(ImageVariables(), one => one.Key).ToDictionary());

        string Expand(JsonNode text) => Reference().Replace(
            $"{text}", match => match.Value == "$$" ? "$" : own.GetValueOrDefault(match.Groups[1].Value, match.Value));
    }

    [GeneratedRegex(@"\$\$|\$\(([^)]*)\)")]
    private static partial Regex Reference();
}
