using System.Reflection;
using System.Text.Json;
using System.Text.RegularExpressions;
using Kvorum.Server.Http;
using Kvorum.Server.Tests.Mirror;
using Kvorum.Server.Tests.Peers;

namespace Kvorum.Server.Tests;

/// <summary>The manual's reference tables match the code. KVORUM_REWRITE=1 regenerates them.</summary>
public sealed class ReferencePageTests
{
    /// <summary>RestOpenApiTests checks the document against the routes that are served.</summary>
    [Fact]
    public void Every_route_is_listed()
    {
        using var document = JsonDocument.Parse(Repository.Read("src/Kvorum.Server.Api/Rest/openapi.json"));
        var sections = Repository.Read("docs/http-api.md").Split("\n## ");
        var routes = (
            from path in document.RootElement.GetProperty("paths").EnumerateObject()
            from method in path.Value.EnumerateObject()
            where method.Name != "parameters"
            select (Method: method.Name.ToUpperInvariant(), Path: path.Name)).ToList();

        // A path without a method means GET.
        Assert.NotEmpty(routes);
        Assert.All(routes, route => Assert.True(
            sections.Any(section => Regex.IsMatch(section, $"[ `]{Regex.Escape(route.Path)}[`?\n]")
                && (route.Method == "GET" || section.Contains(route.Method, StringComparison.Ordinal))),
            $"No section of docs/http-api.md describes {route.Method} {route.Path}."));
    }

    [Fact]
    public void Every_problem_type_is_listed()
    {
        var rows = typeof(Problem).GetFields(BindingFlags.Public | BindingFlags.Static)
            .Select(field => field.GetValue(null)).OfType<Problem>()
            .OrderBy(problem => problem.Status).ThenBy(problem => problem.Name, StringComparer.Ordinal)
            .GroupBy(problem => problem.Status, problem => problem.Name)
            .Select(names => $"{names.Key} | {List(names)}");
        AssertTable("docs/http-api.md", "problems", ["Status", "Types"], rows);
    }

    [Fact]
    public async Task Every_metric_is_listed()
    {
        Assert.SkipUnless(OperatingSystem.IsLinux(), "Only Linux exports the metrics of file descriptors.");

        // An unreachable mirror is enough to export its metrics.
        await using var cluster = await MirrorCluster.StartAsync($"redis://127.0.0.1:{TestNode.FreePorts(1)[1]}");
        var lines = (await cluster.GetAsync(1, "/metrics")).Body.Split('\n').Select(line => line.Split(' ', 4));
        var metrics = (
            from help in lines.Where(words => words is ["#", "HELP", _, _])
            join type in lines.Where(words => words is ["#", "TYPE", _, _]) on help[2] equals type[2]
            select (Name: help[2], Type: type[3], Help: help[3]))
            .ToLookup(metric => metric.Name.Split('_')[0] is "etcd" or "grpc" or "process" or "os");
        var own = metrics[false].Select(metric => $"`{metric.Name}` | {metric.Type} | {metric.Help}");
        var standard = metrics[true].GroupBy(metric => metric.Type, metric => metric.Name)
            .Select(names => $"{names.Key} | {List(names)}");
        AssertTable("docs/metrics.md", "metrics", ["Name", "Type", "Meaning"], own);
        AssertTable("docs/metrics.md", "etcd's metrics", ["Type", "Names"], standard);
    }

    private static string List(IEnumerable<string> names) => string.Join(", ", names.Select(name => $"`{name}`"));

    private static void AssertTable(string file, string name, string[] columns, IEnumerable<string> rows)
    {
        string[] lines = [string.Join(" | ", columns), string.Join(" | ", columns.Select(_ => "---")), .. rows];
        GeneratedPage.AssertCurrent(
            file, $"<!-- {name}: written by {nameof(ReferencePageTests)} -->\n", $"<!-- {name}: end -->\n",
            $"\n{string.Concat(lines.Select(line => $"| {line} |\n"))}\n");
    }
}
