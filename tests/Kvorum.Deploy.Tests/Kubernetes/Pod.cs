using System.Collections.Concurrent;
using System.Runtime.CompilerServices;
using System.Text.Json.Nodes;

namespace Kvorum.Deploy.Tests.Kubernetes;

/// <summary>One pod from its binding to its deletion: init containers, restarts, probes and the stop.</summary>
internal sealed class Pod : IAsyncDisposable
{
    private static readonly TimeSpan RestartDelay = TimeSpan.FromSeconds(2);

    private readonly Kubelet _kubelet;
    private readonly JsonNode _json;
    private readonly HttpClient _probes;
    private readonly ConcurrentQueue<KvorumProcess> _processes = [];
    private readonly TaskCompletionSource _deleted = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly CancellationTokenSource _abandoned = new();
    private readonly Task _running;
    private volatile bool _isReady;
    private volatile bool _isGone;
    private volatile KvorumProcess? _killed;
    private volatile Container? _container;

    public Pod(Kubelet kubelet, JsonNode json)
    {
        (_kubelet, _json) = (kubelet, json);
        (Name, Uid) = ($"{json["metadata"]?["name"]}", $"{json["metadata"]?["uid"]}");
        Tag = $"{Main["image"]}".Split(':')[^1];
        _probes = new HttpClient(new SocketsHttpHandler
        {
            UseProxy = false,
            ConnectCallback = (to, cancel) => new(kubelet.Network.ConnectAsync(Name, to.DnsEndPoint.Port, cancel)),
        });
        _running = RunAsync(json.DeepClone());
    }

    public string Name { get; }

    public string Uid { get; }

    public string Tag { get; }

    public bool IsReady => _isReady;

    public bool IsDeleted => _deleted.Task.IsCompleted;

    public bool IsGone => _isGone;

    /// <summary>The last one that started.</summary>
    public Container Container => _container ?? throw new InvalidOperationException($"{Name} has not started.");

    public string Log => string.Join('\n', _processes.Select(process => process.Output + process.Errors));

    private JsonNode Main => _json["spec"].Items("containers").Single();

    private string Path => $"/api/v1/namespaces/{_kubelet.Space}/pods/{Name}";

    public void Delete() => _deleted.TrySetResult();

    /// <summary>Kills the running container, which then restarts unless the pod is down.</summary>
    public async Task KillAsync()
    {
        if ((_killed = _processes.LastOrDefault()) is { } process)
        {
            await Container.SignalAsync(process, "KILL");
            await process.WaitForExitAsync(Wait.Usual);
            _isReady = false;
        }
    }

    /// <summary>The response of a port, or null unless it reports success in time.</summary>
    public async Task<string?> GetAsync(int port, string path, TimeSpan timeout)
    {
        using var limit = new CancellationTokenSource(timeout);
        try
        {
            return await _probes.GetStringAsync(new Uri($"http://{Name}:{port}{path}"), limit.Token);
        }
        catch (Exception error) when (error is HttpRequestException or OperationCanceledException)
        {
            return null;
        }
    }

    public async ValueTask DisposeAsync()
    {
        await _abandoned.CancelAsync();
        await _running;
        await KillAsync();
        foreach (var process in _processes)
        {
            process.Dispose();
        }

        _probes.Dispose();
        _abandoned.Dispose();
    }

    private static TimeSpan Seconds(JsonNode? node) => TimeSpan.FromSeconds((int?)node ?? 0);

    private async Task RunAsync(JsonNode json)
    {
        try
        {
            await _kubelet.Plane.Server.SendAsync(HttpMethod.Post, $"{Path}/binding", JsonNode.Parse(
                $$"""{ "metadata": { "name": "{{Name}}", "uid": "{{Uid}}" }, "target": { "name": "node" } }"""));
            await _kubelet.Network.AddAsync(Name);
            foreach (var container in json["spec"].Items("initContainers"))
            {
                await RestartAsync(container, until: code => code == 0);
            }

            var isJob = $"{json["spec"]?["restartPolicy"]}" == "Never";
            await RestartAsync(Main, until: _ => isJob);
            await _deleted.Task.WaitAsync(_abandoned.Token);
            _isGone = true;
            await _kubelet.Plane.Server.SendAsync(HttpMethod.Delete, Path, JsonNode.Parse(
                $$"""{ "gracePeriodSeconds": 0, "preconditions": { "uid": "{{Uid}}" } }"""));
        }
#pragma warning disable CA1031 // The test reads it from the faults.
        catch (Exception error)
#pragma warning restore CA1031
        {
            _kubelet.Faults.Enqueue($"{Name}: {error}");
        }
    }

    private async Task RestartAsync(JsonNode container, Func<int, bool> until)
    {
        while (!IsDeleted)
        {
            if (!_kubelet.IsDown(Name))
            {
                var code = await RunOnceAsync(container);
                var isOver = until(code);
                _kubelet.Events.Enqueue($"exit {code} {container["name"]}");
                if (container == Main)
                {
                    await ReportAsync(!isOver ? "Running" : code == 0 ? "Succeeded" : "Failed", isRunning: false);
                }

                if (isOver)
                {
                    return;
                }
            }

            await await Task.WhenAny(_deleted.Task, Task.Delay(RestartDelay, _abandoned.Token));
        }
    }

    private async Task<int> RunOnceAsync(JsonNode spec)
    {
        var container = _container = await _kubelet.CreateContainerAsync(_json, spec);
        var process = container.Start();
        _processes.Enqueue(process);
        var exit = process.WaitForExitAsync(TimeSpan.FromHours(1));
        using var probing = CancellationTokenSource.CreateLinkedTokenSource(_abandoned.Token);
        var probes = spec == Main ? ProbeAsync(probing.Token) : Task.Delay(Timeout.Infinite, probing.Token);
        var first = await Task.WhenAny(exit, _deleted.Task, probes);
        await first;
        if (first != exit)
        {
            var grace = Task.Delay(Seconds(_json["spec"]?["terminationGracePeriodSeconds"]), _abandoned.Token);
            if (spec["lifecycle"]?["preStop"]?["exec"] is { } hook)
            {
                Assert.Equal((0, ""), await container.ExecAsync(hook.Items("command").Select(word => $"{word}")));
            }

            await Container.SignalAsync(process, "TERM");
            await Task.WhenAny(exit, grace);
            await Container.SignalAsync(process, "KILL");
        }

        if (!IsDeleted && $"{spec["name"]}" is "kvorum" or "rollout" && process != _killed && Tag != Kubelet.BrokenTag)
        {
            _kubelet.Faults.Enqueue($"{Name} has crashed, or failed its liveness probe.");
        }

        await probing.CancelAsync();
        await Task.WhenAny(probes); // It ends as cancelled.
        _isReady = false;
        return await exit;
    }

    /// <summary>Reports readiness, and ends when the container must restart.</summary>
    private async Task ProbeAsync(CancellationToken stop)
    {
        await ReportAsync("Running", isRunning: true);
        if (!await VerdictsAsync("startupProbe", stop).FirstAsync(stop))
        {
            return;
        }

        using var both = CancellationTokenSource.CreateLinkedTokenSource(stop);
        var readiness = ReadinessAsync();
        var death = VerdictsAsync("livenessProbe", both.Token).ContainsAsync(false, null, stop);
        await Task.WhenAny(readiness, death.AsTask());
        await both.CancelAsync();
        await readiness;

        async Task ReadinessAsync()
        {
            await foreach (var isReady in VerdictsAsync("readinessProbe", both.Token))
            {
                if (isReady != _isReady)
                {
                    _isReady = isReady;
                    await ReportAsync("Running", isRunning: true);
                }
            }
        }
    }

    /// <summary>True for each success or an absent probe, and false for each failure from the threshold on.</summary>
    private async IAsyncEnumerable<bool> VerdictsAsync(string kind, [EnumeratorCancellation] CancellationToken stop)
    {
        var probe = Main[kind];
        var get = probe?["httpGet"];
        var port = Main.Items("ports").SingleOrDefault(port => $"{port["name"]}" == $"{get?["port"]}");
        for (var failures = 0; !stop.IsCancellationRequested;)
        {
            var isOk = probe is null || await GetAsync(
                (int?)port?["containerPort"] ?? 0, $"{get?["path"]}", Seconds(probe["timeoutSeconds"])) is not null;
            failures = isOk ? 0 : failures + 1;
            if (isOk || failures >= (int?)probe?["failureThreshold"])
            {
                yield return isOk;
            }

            var period = probe is null ? Timeout.InfiniteTimeSpan : Seconds(probe["periodSeconds"]);
            await Task.WhenAny(Task.Delay(period, stop));
        }
    }

    private async Task ReportAsync(string phase, bool isRunning)
    {
        var now = $"{DateTime.UtcNow:s}Z";
        var state = isRunning ? """{ "running": {} }"""
            : phase == "Running" ? """{ "waiting": { "reason": "CrashLoopBackOff" } }"""
            : $$"""{ "terminated": { "exitCode": {{(phase == "Failed" ? 1 : 0)}} } }""";
        using var patch = new StringContent(
            $$"""
            { "metadata": { "uid": "{{Uid}}" }, "status": { "phase": "{{phase}}",
              "conditions": [{ "type": "Ready", "status": "{{_isReady}}", "lastTransitionTime": "{{now}}" }],
              "containerStatuses": [{ "name": "{{Main["name"]}}", "state": {{state}} }] } }
            """,
            null, "application/merge-patch+json");
        var status = new Uri($"{Path}/status", UriKind.Relative);
        using var response = await _kubelet.Plane.Server.Http.PatchAsync(status, patch);
        Assert.True(response.IsSuccessStatusCode || IsDeleted, await response.Content.ReadAsStringAsync());
    }
}
