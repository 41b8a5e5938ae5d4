namespace Kvorum.Deploy.Tests.Machines;

/// <summary>The Helm guide on a real kubelet, with containerd, kube-proxy, the scheduler and CoreDNS.</summary>
[Collection(nameof(Guest))]
[Trait("Campaign", "long")]
public sealed class KubernetesTests(Guest guest, ContainerImage image)
{
    private const string Page = "docs/guide/helm.md";
    private const string Members = "--selector app.kubernetes.io/name=kvorum";
    private const string Image = "registry.example/kvorum";

    /// <summary>
    /// Under emulation, the scaling job exceeds its fixed time limits with the default CPU limit or no CPU request.
    /// </summary>
    private const string FasterCommands = "commandResources.limits.memory=128Mi,commandResources.requests.cpu=150m";

    /// <summary>The election timeout also scales the time limit of a member's readiness check.</summary>
    private const string SlowerTimers = "settings.election-timeout=5000,settings.heartbeat-interval=250";

    [Fact]
    public Task The_chart_and_the_plain_manifests_work_on_a_kubelet() => Site.PlayAsync(guest, async site =>
    {
        await DiscoveryPods.BuildAsync(site);
        await StartClusterAsync(site);
        try
        {
            await OperateChartAsync(site);
            await ApplyManifestsAsync(site);
        }
        catch (Exception)
        {
            site.Report((await site.TryRunAsync("""
                kubectl get pods --output wide
                kubectl events | tail -n 40
                kubectl get pods --output name | xargs -rn 1 timeout 30 kubectl logs --prefix --tail 20
                """)).Output);
            throw;
        }
    });

    private static async Task OperateChartAsync(Site site)
    {
        // Under emulation a healthy member can miss a probe, and a drain may evict it as it becomes unready.
        // The scaling job's fixed deadline suits Helm's default timeout, which this test raises.
        await site.RunAsync("""
            cd deploy/helm/kvorum/templates
            sed -i 's/timeoutSeconds: .*/timeoutSeconds: 30/' _pod.tpl
            sed -i 's/activeDeadlineSeconds: .*/activeDeadlineSeconds: 960/' scale.yaml
            """);
        await FollowAsync(site, GuidePage.Lines(Page, "Kvorum in Kubernetes"));
        var writes = await StartWritesAsync(site);

        var before = await UntilReadyAsync(site, 3);
        await site.RunAsync($"kubectl delete pods {Members}");
        Assert.Empty(before.Intersect(await UntilReadyAsync(site, 3)));
        await writes.ContinueAfterAsync("new addresses for all pods");

        var upgrade = Assert.Single(GuidePage.Lines(Page, "Upgrades"));
        await FollowAsync(site, $"{upgrade} --set {FasterCommands} --set {SlowerTimers}");
        var images = await site.RunAsync($"kubectl get pods {Members} --output jsonpath={{..containers[*].image}}");
        Assert.Equal(Enumerable.Repeat($"{Image}:new-tag", 3), images.Split(' '));
        await writes.ContinueAfterAsync("the upgrade");

        var scalings = GuidePage.Lines(Page, "Changing the number of members");
        Assert.Equal(2, scalings.Length);
        foreach (var (line, count) in scalings.Zip([5, 3]))
        {
            await FollowAsync(site, line);
            var member = (await UntilReadyAsync(site, count))[0];
            var majority = $"quorum {(count / 2) + 1}, {count / 2} may fail";
            await site.UntilAsync($"kvorum member list --endpoints {member} | grep '{majority}'");
            await writes.ContinueAfterAsync($"scaling to {count}");
        }

        await DrainAsync(site, writes);
        await writes.FinishAsync(await UntilReadyAsync(site, 3));
        await DiscoveryPods.CallAsync(site);
        await site.RunAsync("helm uninstall kvorum --wait --cascade foreground --timeout 20m");
    }

    /// <summary>No other node can take the first member, so the disruption budget must keep the other two.</summary>
    private static async Task DrainAsync(Site site, AcknowledgedWrites writes)
    {
        const string CountEvicted = "grep -c 'pod/kvorum-[0-9] evicted' ../drain.log";
        await site.UntilAsync("[[ $(kubectl get pdb kvorum --output jsonpath={.status.disruptionsAllowed}) == 1 ]]");
        var drain = await site.StartAsync("drain", "kubectl drain m1 --delete-emptydir-data");
        await site.UntilAsync($"grep 'disruption budget' ../drain.log && {CountEvicted}");
        await writes.ContinueAfterAsync("the eviction of one member");
        Assert.Equal("1", await site.RunAsync(CountEvicted));
        await site.RunAsync($"kill {drain}; kubectl uncordon m1");
        await UntilReadyAsync(site, 3);
    }

    private static async Task ApplyManifestsAsync(Site site)
    {
        await site.RunAsync($"""
            kubectl create namespace plain
            kubectl config set-context --current --namespace plain
            sed -i '/newName/s,: .*,: {Image},; /newTag/s,: .*,: my-tag,' deploy/kubernetes/kustomization.yaml
            """);
        await FollowAsync(site, GuidePage.Lines(Page, "Plain manifests"));
        var writes = await StartWritesAsync(site);
        await site.RunAsync("kubectl delete pod kvorum-0");
        var members = await UntilReadyAsync(site, 3);
        await writes.ContinueAfterAsync("the replacement of a pod of the plain manifests");
        await writes.FinishAsync(members);
    }

    private static Task<string> FollowAsync(Site site, params string[] lines) =>
        site.RunAsync(string.Join('\n', lines)
            .Replace("--wait", "--wait --timeout 20m").Replace("kvorum status", "kvorum status --timeout 2m"));

    /// <summary>At the writer's usual rate, the members leave too little CPU to start a pod.</summary>
    private static async Task<AcknowledgedWrites> StartWritesAsync(Site site)
    {
        var url = await site.RunAsync("kubectl get service kvorum --output jsonpath=http://{.spec.clusterIP}:2379");
        return await AcknowledgedWrites.StartAsync(site, [url], "--rate 30/m");
    }

    /// <summary>The members' URLs, once there are this many pods and all are ready.</summary>
    private static async Task<string[]> UntilReadyAsync(Site site, int count) => (await site.UntilAsync($$"""
        kubectl get pods {{Members}} --no-headers --output wide > ../pods
        (($(wc -l < ../pods) == {{count}} && $(grep -cE '1/1 +Running' ../pods) == {{count}}))
        grep -oE '10\.244\.0\.[0-9]+' ../pods | sed 's,.*,http://&:2379,'
        """)).Split('\n');

    private async Task StartClusterAsync(Site site)
    {
        foreach (var (program, package) in new[]
        {
            ("kube-apiserver", "kubernetes-server"), ("kubectl", "kubernetes-client"), ("helm", "kubernetes-helm"),
            ("kubelet", "kubernetes-node"), ("coredns", "coredns"),
        })
        {
            Tool.Require(program, $"conda-forge package {package}");
        }

        await image.ExportAsync(Path.Combine(site.Files, "images"), ("kvorum", $"{Image}:my-tag"));
        await site.RunAsync("""
            cp $(command -v kubelet kube-proxy kubelet.sh) .
            pause.sh images/pause
            control-plane.sh
            """);

        // .NET 11 is precompiled for x86-64-v3. On an older CPU, the discovery pods must compile much of it again.
        var machine = (await site.BootAsync(1, memoryMiB: 6144, cpus: 3, cpuModel: "Haswell"))[0];
        await machine.RunAsync($"/mnt/kubelet.sh; ctr --namespace k8s.io images tag {Image}:{{my,new}}-tag");
        await site.UntilAsync("kubectl wait node/m1 --for condition=Ready --timeout 0");

        // The kubelet keeps the number of CPUs from its start, so the default requests of five members still fit.
        await machine.RunAsync("echo 0 | tee /sys/devices/system/cpu/cpu[12]/online");
        site.Report("the node is ready");
    }
}
