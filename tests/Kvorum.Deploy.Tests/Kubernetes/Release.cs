using System.Text;
using System.Text.Json.Nodes;
using Kvorum.Client;
using Kvorum.Server.Tests.Security;

namespace Kvorum.Deploy.Tests.Kubernetes;

/// <summary>The cluster "kvorum" in a namespace of its own, with Kubernetes' controllers and our kubelet.</summary>
internal sealed class Release
{
    public const int PodsMax = 5;
    public const string Password = "a $(b) 'c\"";

    private const int ClientPort = 2379;
    private const int MetricsPort = 2381;

    /// <summary>A rollout of five pods takes more than a minute on an idle machine.</summary>
    private static readonly TimeSpan Patience = TimeSpan.FromMinutes(5);
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(250);

    private readonly int[] _ports;

    private Release(Kubelet kubelet)
    {
        Kubelet = kubelet;
        _ports = [.. Enumerable.Range(0, PodsMax).Select(pod => kubelet.Network.Forward(NameOf(pod), ClientPort))];
        Options = new() { Endpoints = Endpoints("http"), Timeout = 2 * Wait.Usual };
    }

    public Kubelet Kubelet { get; }

    /// <summary>Those of a client of all pods.</summary>
    public KvorumClientOptions Options { get; private set; }

    public Pod this[int pod] => Kubelet.Find(NameOf(pod)) ?? throw new InvalidOperationException($"No pod {pod}.");

    public static string NameOf(int pod) => $"kvorum-{pod}";

    /// <param name="isGated">With the feature gate that changes how the controller updates a StatefulSet.</param>
    public static async Task RunAsync(
        ControlPlane plane, Func<Release, Task> story, bool isIPv6 = false, bool isGated = false)
    {
        Tool.Require("helm", "conda-forge package kubernetes-helm");
        var space = $"test-{Guid.NewGuid():N}"[..13];
        await plane.CreateNamespaceAsync(space);
        using var controllers = plane.StartControllers($"MaxUnavailableStatefulSet={isGated}");
        await using var kubelet = new Kubelet(plane, space, isIPv6);
        try
        {
            await story(new Release(kubelet));
            Assert.Empty(kubelet.Faults);
        }
        catch (Exception e) when (!e.Message.StartsWith(Xunit.v3.DynamicSkipToken.Value, StringComparison.Ordinal))
        {
            var logs = kubelet.Pods.Select(pod => $"--- {pod.Name} ({pod.Tag})\n{pod.Log}");
            var errors = controllers.Errors.Split('\n').Where(line => line is not ['I', ..]);
            throw new ClusterStoryException(
                e, string.Join('\n', [string.Join(", ", kubelet.Events), .. logs, "--- controllers", .. errors]));
        }
    }

    /// <summary>If there is a generated password, <see cref="Options"/> use it afterwards.</summary>
    public async Task InstallAsync(params string[] flags)
    {
        await HelmAsync(["install", "kvorum", Chart.Folder, "--set=settings.bcrypt-cost=4", .. flags]);
        var secret = await Kubelet.Plane.FindAsync($"/api/v1/namespaces/{Kubelet.Space}/secrets/kvorum-root-password");
        if (secret?["data"]?["password"] is { } password)
        {
            LogIn("root", Encoding.UTF8.GetString(Convert.FromBase64String($"{password}")));
        }
    }

    public void LogIn(string? user, string? password) => Options = Options with { User = user, Password = password };

    public Task UpgradeAsync(params string[] flags) =>
        HelmAsync(["upgrade", "kvorum", Chart.Folder, "--reuse-values", .. flags]);

    public async Task HelmAsync(params string[] arguments)
    {
        var (code, output) = await TryHelmAsync(arguments);
        Assert.True(code == 0, output);
    }

    public async Task<(int Code, string Output)> TryHelmAsync(params string[] arguments)
    {
        var helm = Kubelet.Plane.TryHelmAsync(Kubelet.Space, arguments);
        await UntilAsync("Helm", () => helm.IsCompleted);
        return await helm;
    }

    public Task<string> KubectlAsync(params string[] arguments) => Kubelet.Plane.KubectlAsync(Kubelet.Space, arguments);

    /// <summary>Runs lines as the tenant. 'kubectl exec' reaches only pod 0, as it is at their start.</summary>
    public async Task<(int Code, string Output)> TryShellAsync(string lines)
    {
        using var home = new TemporaryDirectory();
        var exec = Kubelet.Find(NameOf(0)) is { IsReady: true } first ? first.Container.ExecCommand : ["false"];
        var shell = Tool.TryRunAsync(
            Patience, "bash",
            [
                "-c", $$"""
                set -eo pipefail; enter=("$@")
                kubectl() {
                  [ "$1" = exec ] || { command kubectl -n "$HELM_NAMESPACE" --as "$HELM_KUBEASUSER" "$@"; return; }
                  while [ "$1" != -- ]; do shift; done
                  "${enter[@]}" "${@:2}"
                }
                cd; ln -s '{{Repository.At("deploy")}}'
                {{lines}}
                """,
                "bash", .. exec,
            ],
            new Dictionary<string, string>
            {
                ["HOME"] = home.Path,
                ["KUBECONFIG"] = Kubelet.Plane.Server.Kubeconfig,
                ["HELM_NAMESPACE"] = Kubelet.Space,
                ["HELM_KUBEASUSER"] = ControlPlane.Tenant,
                ["no_proxy"] = "*",
            });
        await UntilAsync(lines, () => shell.IsCompleted);
        return await shell;
    }

    public Task<JsonNode> CreateAsync(string resource, string json) => Kubelet.Plane.SendAsync(
        HttpMethod.Post, $"/api/v1/namespaces/{Kubelet.Space}/{resource}", JsonNode.Parse(json));

    /// <returns>The directory of its volume.</returns>
    public async Task<string> CreateClaimAsync(string name)
    {
        var claim = await CreateAsync("persistentvolumeclaims", $$"""
            { "metadata": { "name": "{{name}}" },
              "spec": { "accessModes": ["ReadWriteMany"], "resources": { "requests": { "storage": "1Gi" } } } }
            """);
        return await Kubelet.VolumeAsync($"{claim["metadata"]?["uid"]}");
    }

    /// <summary>Creates the Secrets "clients", "peers" and "root", and makes <see cref="Options"/> use them.</summary>
    public async Task SecureAsync(TestCertificates clients, TestCertificates peers)
    {
        foreach (var (name, authority) in new[] { ("clients", clients), ("peers", peers) })
        {
            var files = authority.Issue(name, address: $"*.kvorum-nodes.{Kubelet.Space}.svc");
            await KubectlAsync(
                "create", "secret", "generic", name, $"--from-file=ca.crt={authority.RootPath}",
                $"--from-file=tls.crt={files.CertificatePath}", $"--from-file=tls.key={files.KeyPath}");
        }

        await KubectlAsync("create", "secret", "generic", "root", $"--from-literal=password={Password}");
        Options = Options with
        {
            Endpoints = Endpoints("https"),
            Tls = KvorumTls.FromFiles(clients.RootPath),
            User = "root",
            Password = Password,
        };
    }

    public Task UntilAsync(string what, Func<bool> holds) => UntilAsync(what, () => Task.FromResult(holds()));

    /// <summary>Fails at the first of the kubelet's faults.</summary>
    public Task UntilAsync(string what, Func<Task<bool>> holds) => Wait.UntilAsync(
        what, Patience,
        () => Kubelet.Faults.TryPeek(out var fault) ? throw new InvalidOperationException(fault) : holds(),
        PollInterval);

    /// <summary>Kills a member and keeps its pods from starting. Returns when Kubernetes knows.</summary>
    public async Task StopAsync(int pod)
    {
        Kubelet.SetDown(NameOf(pod), isDown: true);
        await this[pod].KillAsync();
        await UntilAsync($"pod {pod} to be reported", async () =>
            (await Kubelet.Plane.FindAsync($"/api/v1/namespaces/{Kubelet.Space}/pods/{NameOf(pod)}"))?["status"]
            .Items("conditions").All(one => $"{one["type"]} {one["status"]}" != "Ready True") is not false);
    }

    public void Start(int pod) => Kubelet.SetDown(NameOf(pod), isDown: false);

    /// <summary>Deletes a stopped member's claim, and its pod, which the controller creates again.</summary>
    public async Task LoseVolumeAsync(int pod)
    {
        await KubectlAsync("delete", "persistentvolumeclaim", "--wait=false", $"data-{NameOf(pod)}");
        await DeletePodsAsync(pod);
    }

    /// <summary>
    /// Returns when these pods are gone. kubectl's own wait can miss that if the controller reuses the name at once.
    /// </summary>
    public async Task DeletePodsAsync(params int[] pods)
    {
        var old = await IdsAsync();
        await KubectlAsync(["delete", "pods", "--wait=false", .. pods.Select(NameOf)]);
        await Wait.UntilAsync("the pods to go", Patience, async () => !(await IdsAsync()).Overlaps(old), PollInterval);

        async Task<HashSet<string>> IdsAsync()
        {
            var found = await Task.WhenAll(pods.Select(
                pod => Kubelet.Plane.FindAsync($"/api/v1/namespaces/{Kubelet.Space}/pods/{NameOf(pod)}")));
            return [.. found.Select(pod => (string?)pod?["metadata"]?["uid"]).OfType<string>()];
        }
    }

    public Task<string?> GetAsync(int pod, string path) =>
        Kubelet.Find(NameOf(pod))?.GetAsync(MetricsPort, path, Wait.Usual) ?? Task.FromResult<string?>(null);

    /// <summary>Waits until these pods are ready and vote, with this image if one is given.</summary>
    public async Task UntilVotingAsync(IEnumerable<int> pods, string? tag = null)
    {
        foreach (var pod in pods)
        {
            await UntilAsync($"pod {pod} to vote {tag}", async () =>
                Kubelet.Find(NameOf(pod)) is { IsReady: true, IsDeleted: false } found
                && (tag is null || found.Tag == tag)
                && await GetAsync(pod, "/readyz/non_learner") is not null
                && await GetAsync(pod, "/metrics") is { } metrics
                && metrics.Contains("\nkvorum_raft_may_vote 1", StringComparison.Ordinal));
        }
    }

    /// <summary>Waits until all pods vote, and checks that there are no other members.</summary>
    /// <returns>Their ids.</returns>
    public async Task<ulong[]> SettleAsync(int count, string? tag = null)
    {
        await UntilVotingAsync(Enumerable.Range(0, count), tag);
        return await MembersAsync(count);
    }

    public async Task<ulong[]> MembersAsync(int count)
    {
        using var client = new KvorumClient(Options);
        var members = (await client.ListMembersAsync()).OrderBy(one => one.Name, StringComparer.Ordinal).ToArray();
        Assert.Equal(Enumerable.Range(0, count).Select(NameOf), members.Select(one => one.Name));
        return [.. members.Select(member => member.Id)];
    }

    private Uri[] Endpoints(string scheme) => [.. _ports.Select(port => new Uri($"{scheme}://127.0.0.1:{port}"))];
}
