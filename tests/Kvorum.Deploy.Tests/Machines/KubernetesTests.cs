using Kvorum.Deploy.Tests.Kubernetes;

namespace Kvorum.Deploy.Tests.Machines;

/// <summary>The Helm guide on a real kubelet, with containerd, kube-proxy, the scheduler and CoreDNS.</summary>
[Collection(nameof(Guest))]
[Trait("Campaign", "long")]
public sealed class KubernetesTests(Guest guest, ContainerImage image)
{
    private const string Page = Chart.Guide;
    private const string Members = "--selector app.kubernetes.io/name=kvorum";

    [Fact]
    public Task The_chart_and_the_plain_manifests_work_on_a_kubelet() => Site.PlayAsync(guest, async site =>
    {
        await DiscoveryPods.BuildAsync(site);
        await KubeletCluster.RunAsync(site, image, async () =>
        {
            await OperateChartAsync(site);
            await ApplyManifestsAsync(site);
        });
    });

    /// <summary>The release is open, because the discovery guide's programs do not log in.</summary>
    private static async Task OperateChartAsync(Site site)
    {
        var installation = GuidePage.Lines(Page, "Kvorum in Kubernetes");
        installation[0] += $" {Chart.Open} {KubeletCluster.LongerLimits}";
        await FollowAsync(site, installation);
        var writes = await KubeletCluster.StartWritesAsync(site);

        var before = await UntilReadyAsync(site, 3);
        await site.RunAsync($"kubectl delete pods {Members}");
        Assert.Empty(before.Intersect(await UntilReadyAsync(site, 3)));
        await writes.ContinueAfterAsync("new addresses for all pods");

        var upgrade = Assert.Single(GuidePage.Lines(Page, "Upgrades"));
        await FollowAsync(site, $"{upgrade} {KubeletCluster.FasterCommands} {KubeletCluster.SlowerTimers}");
        var images = await site.RunAsync($"kubectl get pods {Members} --output jsonpath={{..containers[*].image}}");
        Assert.Equal(Enumerable.Repeat($"{KubeletCluster.Image}:new-tag", 3), images.Split(' '));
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
            sed -i '/newName/s,: .*,: {KubeletCluster.Image},; /newTag/s,: .*,: my-tag,' \
              deploy/kubernetes/kustomization.yaml
            """);
        await FollowAsync(site, GuidePage.Lines(Page, "Plain manifests"));
        var password = await site.RunAsync("kubectl get secret kvorum-root -o jsonpath={.data.password} | base64 -d");
        var writes = await KubeletCluster.StartWritesAsync(site, $"--user root:{password}");
        await site.RunAsync("kubectl delete pod kvorum-0");
        var members = await UntilReadyAsync(site, 3);
        await writes.ContinueAfterAsync("the replacement of a pod of the plain manifests");
        await writes.FinishAsync(members);
    }

    private static Task<string> FollowAsync(Site site, params string[] lines) =>
        site.RunAsync(KubeletCluster.Patiently(string.Join('\n', lines)));

    /// <summary>The members' URLs, once there are this many pods and all are ready.</summary>
    private static async Task<string[]> UntilReadyAsync(Site site, int count) => (await site.UntilAsync($$"""
        kubectl get pods {{Members}} --no-headers --output wide > ../pods
        (($(wc -l < ../pods) == {{count}} && $(grep -cE '1/1 +Running' ../pods) == {{count}}))
        grep -oE '10\.244\.0\.[0-9]+' ../pods | sed 's,.*,http://&:2379,'
        """)).Split('\n');
}
