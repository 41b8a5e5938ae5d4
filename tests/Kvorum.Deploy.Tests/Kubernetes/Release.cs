using System.Globalization;
using System.Text.Json.Nodes;
using System.Text.RegularExpressions;

namespace Kvorum.Deploy.Tests.Kubernetes;

/// <summary>
/// Helm's release "kvorum" in one namespace. Stands in for the controllers and the kubelet: it runs the containers of
/// the StatefulSet and of jobs as processes, with directories for volumes and loopback ports for pods' addresses.
/// </summary>
internal sealed partial class Release(ControlPlane plane, string space) : IDisposable
{
    public const int PodsMax = 5;
    public const int ClientPort = 2379;
    public const int MetricsPort = 2381;

    private const int PortsPerPod = 3;

    private static readonly TimeSpan SyncInterval = TimeSpan.FromMilliseconds(100);

    private readonly TemporaryDirectory _volumes = new();
    private readonly int _firstPort = FreePorts.Block(PodsMax * PortsPerPod);
    private readonly KvorumProcess?[] _pods = new KvorumProcess?[PodsMax];
    private readonly List<string> _formerLogs = [];

    /// <summary>Pods that cannot be scheduled.</summary>
    public HashSet<int> Pending { get; } = [];

    /// <summary>What the controllers did, such as "start 3", "delete 3" and "job".</summary>
    public List<string> Events { get; } = [];

    public string Logs => string.Join("\n---\n", [.. _formerLogs, .. _pods.Select(pod => pod?.Errors)]);

    public int PortOf(int pod, int port) => _firstPort + (pod * PortsPerPod) + port - ClientPort;

    /// <summary>The directory of a claim or a Secret.</summary>
    public string Volume(string name) => Directory.CreateDirectory(_volumes.At(name)).FullName;

    public async Task<JsonNode?> StatefulSetAsync() =>
        (await plane.SendAsync(HttpMethod.Get, $"/apis/apps/v1/namespaces/{space}/statefulsets")).Items("items")
        .SingleOrDefault()?["spec"];

    public async Task HelmAsync(params string[] arguments)
    {
        var (code, output) = await TryHelmAsync(arguments);
        Assert.True(code == 0, output);
    }

    public async Task<(int Code, string Output)> TryHelmAsync(params string[] arguments)
    {
        var helm = Chart.TryHelmAsync(plane.Server.Kubeconfig, [.. arguments, $"--namespace={space}"]);
        await UntilAsync("Helm", () => Task.FromResult(helm.IsCompleted));
        await SyncAsync();
        return await helm;
    }

    public Task UntilAsync(string what, Func<Task<bool>> holds) => Wait.UntilAsync(what, 4 * Wait.Usual, async () =>
    {
        await Task.Delay(SyncInterval);
        await SyncAsync();
        return await holds();
    });

    /// <summary>The pod starts again, unless it is <see cref="Pending"/>.</summary>
    public void Kill(int pod)
    {
        _pods[pod]?.Kill();
        _formerLogs.Add($"{_pods[pod]?.Errors}");
        _pods[pod]?.Dispose();
        _pods[pod] = null;
    }

    public void LoseVolume(int pod)
    {
        Kill(pod);
        Directory.Delete(Volume($"data-kvorum-{pod}"), recursive: true);
    }

    /// <summary>As 'kubectl exec POD -- kvorum'.</summary>
    /// <param name="keepsAddresses">For a command that connects to nothing.</param>
    public async Task<(int Code, string Output)> ExecAsync(int pod, string[] arguments, bool keepsAddresses = false)
    {
        var spec = (await StatefulSetAsync())?["template"]?["spec"];
        var command = await MountAsync(pod, spec, spec.Items("containers").Single()) with { Arguments = arguments };
        return await (keepsAddresses ? command : OnLoopback(pod, command)).RunAsync();
    }

    public void Dispose()
    {
        Array.ForEach(_pods, pod => pod?.Dispose());
        _volumes.Dispose();
    }

    private async Task SyncAsync()
    {
        // Jobs are read first and run last, so that a job follows the change that Helm made before creating it.
        var jobs = await plane.SendAsync(HttpMethod.Get, $"/apis/batch/v1/namespaces/{space}/jobs");
        var set = await StatefulSetAsync();
        for (var pod = 0; pod < PodsMax; pod++)
        {
            var isWanted = pod < (int?)set?["replicas"];
            if (_pods[pod] is { } running)
            {
                Assert.False(running.HasExited, $"Pod {pod} has crashed.");
                if (!isWanted)
                {
                    Events.Add($"delete {pod}");
                    running.Signal(KvorumProcess.SigTerm);
                    await running.WaitForExitAsync(Wait.Usual);
                    Kill(pod);
                }
            }
            else if (isWanted && !Pending.Contains(pod))
            {
                await StartAsync(pod, set?["template"]?["spec"]);
            }
        }

        foreach (var job in jobs.Items("items").Where(job => job["status"]?["startTime"] is null))
        {
            await RunJobAsync(job);
        }
    }

    private async Task StartAsync(int pod, JsonNode? spec)
    {
        Events.Add($"start {pod}");
        foreach (var container in spec.Items("initContainers"))
        {
            var (code, output) = await OnLoopback(pod, await MountAsync(pod, spec, container)).RunAsync();
            Assert.True(code == 0, output);
        }

        var command = OnLoopback(pod, await MountAsync(pod, spec, spec.Items("containers").Single()));
        _pods[pod] = (command with { Arguments = [.. command.Arguments, "--exit-when-stdin-closes"] }).Start();
    }

    /// <summary>Without retries.</summary>
    private async Task RunJobAsync(JsonNode job)
    {
        var spec = job["spec"]?["template"]?["spec"];
        var (code, output) = await OnLoopback(0, await MountAsync(0, spec, spec.Items("containers").Single()))
            .RunAsync();
        Events.Add(code == 0 ? "job" : "failed job");
        _formerLogs.Add(output);
        var now = $"\"{DateTime.UtcNow:s}Z\"";
        job["status"] = JsonNode.Parse(code == 0
            ? $$"""
                { "startTime": {{now}}, "completionTime": {{now}}, "succeeded": 1, "conditions": [
                  { "type": "SuccessCriteriaMet", "status": "True" }, { "type": "Complete", "status": "True" }] }
                """
            : $$"""
                { "startTime": {{now}}, "failed": 1, "conditions": [
                  { "type": "FailureTarget", "status": "True" }, { "type": "Failed", "status": "True" }] }
                """);
        await plane.SendAsync(
            HttpMethod.Put, $"/apis/batch/v1/namespaces/{space}/jobs/{job["metadata"]?["name"]}/status", job);
    }

    private async Task<ContainerCommand> MountAsync(int pod, JsonNode? spec, JsonNode container)
    {
        var command = await ContainerCommand.OfAsync(plane, space, $"kvorum-{pod}", container);
        foreach (var mount in container.Items("volumeMounts"))
        {
            var (name, path) = ($"{mount["name"]}", $"{mount["mountPath"]}");
            var volume = spec.Items("volumes").SingleOrDefault(volume => $"{volume["name"]}" == name);
            var source = volume?["secret"]?["secretName"] ?? volume?["persistentVolumeClaim"]?["claimName"];
            var directory = Volume(source?.ToString() ?? $"{name}-kvorum-{pod}");
            command = command.Rewrite(
                text => text.StartsWith(path, StringComparison.Ordinal) ? directory + text[path.Length..] : text);
        }

        return command;
    }

    private ContainerCommand OnLoopback(int pod, ContainerCommand command) => command.Rewrite(text =>
        Address().Replace(text, match =>
        {
            var (host, port) = (match.Groups[1].Value, int.Parse(match.Groups[2].Value, CultureInfo.InvariantCulture));
            var owner = host == "0.0.0.0" ? pod : Enumerable.Range(0, PodsMax).Single(
                other => host == $"kvorum-{other}.kvorum-nodes" || host == $"kvorum-{other}.kvorum-nodes.{space}.svc");
            return $"://127.0.0.1:{PortOf(owner, port)}";
        }));

    [GeneratedRegex(@"://([^:/]+):(\d+)")]
    private static partial Regex Address();
}
