using System.Text.RegularExpressions;
using Kvorum.Client;
using Kvorum.Server.Tests.Security;
using Kvorum.SystemTests.Archive;

namespace Kvorum.Deploy.Tests.Kubernetes;

/// <summary>The procedures of the Helm guide. Each ends with three members that have every write.</summary>
/// <param name="isOneDown">A member is down during the procedure, and returns afterwards.</param>
internal sealed partial class Procedure(Release release, bool isOneDown)
{
    public static readonly Dictionary<string, Func<Procedure, Task>> ByName = new()
    {
        ["install"] = procedure => procedure.InstallAndRestartAllAsync(),
        ["upgrade"] = procedure => procedure.UpgradeFromReleasedChartAsync(),
        ["rollout"] = procedure => procedure.UpgradeWithFailureHalfwayAsync(),
        ["manifests"] = procedure => procedure.ApplyOverReleasedManifestsAsync(),
        ["rollback"] = procedure => procedure.RollBackBrokenImageAsync(),
        ["quota"] = procedure => procedure.RollBackRefusedTemplateAsync(),
        ["backups"] = procedure => procedure.AddBackupVolumesAsync(),
        ["scaling"] = procedure => procedure.ScaleSecureClusterAsync(),
        ["restore"] = procedure => procedure.RestoreFromBucketAsync(),
    };

    private readonly Writer _writer = new(release);

    /// <summary>Of a cluster of this size, while member 0 may be down.</summary>
    private int[] Running(int count) => [.. Enumerable.Range(0, count).Skip(isOneDown ? 1 : 0)];

    public async Task RunAsync(string name)
    {
        await ByName[name](this);
        release.Start(0);
        await release.SettleAsync(3);
        await _writer.AssertEveryPodHasAllAsync(3);
    }

    [GeneratedRegex(@"""timeline"": ?""([^""]+)""")]
    private static partial Regex Timeline();

    private async Task InstallAndRestartAllAsync()
    {
        release.Kubelet.SetDown("kvorum-0", isOneDown);
        await release.InstallAsync();
        await FormAsync(late: 0);
        await _writer.DuringAsync(StopOneAsync);

        await release.DeletePodsAsync(0, 1, 2);
        Assert.All(release.Kubelet.Faults, fault => Assert.Contains("was deleted", fault, StringComparison.Ordinal));
        release.Kubelet.Faults.Clear();

        await _writer.DuringAsync(() => release.UntilVotingAsync(Running(3)));
    }

    private async Task UpgradeFromReleasedChartAsync()
    {
        using var released = await Chart.CheckOutAsync(ReleasedBuild.Last);
        if (Campaign.IsLong)
        {
            release.Kubelet.Programs["latest"] = $"{Path.GetDirectoryName(await ReleasedBuild.ProgramAsync())}";
        }

        await release.HelmAsync("install", "kvorum", released.At(Chart.Folder));
        await RollOutAsync(() => release.UpgradeAsync("--set=image.tag=new", Chart.Open));
    }

    private async Task ApplyOverReleasedManifestsAsync()
    {
        using var released = await Chart.CheckOutAsync(ReleasedBuild.Last);
        await release.KubectlAsync("apply", $"--kustomize={released.At("deploy/kubernetes")}");
        var manifests = await Chart.RenderAsync("--no-hooks", "--set=image.tag=new");
        await RollOutAsync(() => release.Kubelet.Plane.ApplyAsync(release.Kubelet.Space, manifests));
        await release.KubectlAsync("rollout", "status", "deployment/kvorum-rollout");
    }

    /// <summary>A second disruption budget makes Kubernetes refuse every eviction.</summary>
    private async Task UpgradeWithFailureHalfwayAsync()
    {
        await release.KubectlAsync(
            "create", "poddisruptionbudget", "second", "--selector=app.kubernetes.io/name", "--max-unavailable=1");
        await release.InstallAsync("--wait");
        var members = await release.MembersAsync(3);
        await _writer.DuringAsync(async () =>
        {
            var upgrade = release.UpgradeAsync("--set=image.tag=new", "--wait");
            if (isOneDown)
            {
                await release.UntilVotingAsync([0], "new");
                await PauseForAsync(2, "new", spared: [1]);
                Assert.False(upgrade.IsCompleted);
                release.Start(2);
            }

            await upgrade;
        });
        Assert.All([release[0], release[1], release[2]], pod => Assert.Equal(("new", true), (pod.Tag, pod.IsReady)));
        Assert.Equal(members, await release.MembersAsync(3));

        Assert.Equal("RollingUpdate 9", await StrategyAsync());
        await release.UpgradeAsync("--set=unguardedRollout=true"); // Helm removes only what it still owns.
        Assert.Equal("RollingUpdate 0", await StrategyAsync());
    }

    /// <summary>The image reaches only member 0, which is the first or the one that is down.</summary>
    private async Task RollBackBrokenImageAsync()
    {
        await release.InstallAsync("--wait");
        Pod[] others = [release[1], release[2]];
        await _writer.DuringAsync(async () =>
        {
            await StopOneAsync();
            await release.UpgradeAsync($"--set=image.tag={Kubelet.BrokenTag}");
            await UntilWaitingForAsync(0, Kubelet.BrokenTag);
            release.Start(0);
            await release.UntilAsync("a crash", () => release.Kubelet.Events.Contains("exit 1 kvorum"));

            await release.HelmAsync("rollback", "kvorum");
            await release.SettleAsync(3, "latest");
        });
        Assert.DoesNotContain(others, pod => pod.IsDeleted);
    }

    /// <summary>Pod 0 cannot be created, so the rollback meets the strategy that the rollout has set.</summary>
    private async Task RollBackRefusedTemplateAsync()
    {
        await release.InstallAsync("--wait");
        Pod[] pods = [release[0], release[1], release[2]];
        await _writer.DuringAsync(async () =>
        {
            await StopOneAsync();
            await release.UpgradeAsync("--set=resources.limits.memory=2Ti");
            await release.UntilAsync("pod 0 to go", () => pods[0].IsGone);
            Assert.Equal("OnDelete", await StrategyAsync());

            await release.HelmAsync("rollback", "kvorum");
            release.Start(0);
            await release.SettleAsync(3);
        });
        Assert.DoesNotContain(pods[1..], pod => pod.IsDeleted);
    }

    /// <summary>The new StatefulSet adopts pods that lack one of its volumes.</summary>
    private async Task AddBackupVolumesAsync()
    {
        await release.InstallAsync("--wait");
        await RollOutAsync(async () =>
        {
            await release.KubectlAsync("delete", "statefulset", "kvorum", "--cascade=orphan");
            await release.UpgradeAsync("--set=image.tag=new,backup.enabled=true");
        });
    }

    private async Task ScaleSecureClusterAsync()
    {
        using TestCertificates clients = new("Client CA"), peers = new("Peer CA");
        await release.SecureAsync(clients, peers);
        await release.InstallAsync(
            "--set=tls.client.existingSecret=clients,tls.peer.existingSecret=peers,auth.existingSecret=root");
        var first = await release.SettleAsync(3);
        using var anonymous = new KvorumClient(release.Options with { User = null, Password = null });
        await Assert.ThrowsAsync<KvorumRefusedException>(() => anonymous.PutAsync("early", "x"));
        Pod[] pods = [release[0], release[1], release[2]];
        await _writer.DuringAsync(async () =>
        {
            await StopOneAsync();
            var five = await GrowAsync();
            await ShrinkAsync(() => release.UpgradeAsync("--set=replicaCount=3"));
            Assert.Equal(first, (await GrowAsync()).Intersect(five)); // Pods 3 and 4 find their old volumes.
            await ShrinkAsync(() => release.HelmAsync("rollback", "kvorum"));
        });
        Assert.Equal(first, await release.MembersAsync(3));
        Assert.DoesNotContain(pods, pod => pod.IsDeleted);

        async Task<ulong[]> GrowAsync()
        {
            await release.UpgradeAsync("--set=replicaCount=5");
            await release.UntilVotingAsync(Running(5));
            return await release.MembersAsync(5);
        }

        async Task ShrinkAsync(Func<Task> change)
        {
            Pod[] removed = [release[3], release[4]];
            release.Kubelet.Events.Clear();
            await change();
            await release.UntilAsync("two pods to go", () => removed.All(pod => pod.IsGone));
            Assert.Equal(
                "exit 0 scale",
                release.Kubelet.Events.First(one => one is "exit 0 scale" or "delete kvorum-3" or "delete kvorum-4"));
        }
    }

    private async Task RestoreFromBucketAsync()
    {
        using var bucket = new S3Server();
        await bucket.StartAsync();
        release.Kubelet.Network.Services.Add(bucket.Port);
        await release.KubectlAsync("create", "serviceaccount", "archiver");
        var url = bucket.Url("chart");
        string[] values =
        [
            $"--set-literal=settings.archive={url}", "--set=serviceAccountName=archiver",
            $"--set=extraEnv[0].name=AWS_ACCESS_KEY_ID,extraEnv[0].value={S3Server.KeyId}",
            $"--set=extraEnv[1].name=AWS_SECRET_ACCESS_KEY,extraEnv[1].value={S3Server.Secret}",
        ];
        await release.InstallAsync(values);
        await release.SettleAsync(3);
        await _writer.DuringAsync(() => UntilArchivedAsync("latest"));
        var (before, timeline) = await MakeAccidentAsync();

        await release.HelmAsync("uninstall", "kvorum");
        await release.KubectlAsync("delete", "persistentvolumeclaims", "--all");
        release.Kubelet.SetDown("kvorum-2", isOneDown); // The correction goes no further until pod 0 has started.
        await release.InstallAsync(
        [
            .. values, $"--set-literal=restore.file={url}", $"--set=restore.at={before},restore.timeline=mistyped",
            "--set=auth.existingSecret=kvorum-root-password",
        ]);
        await release.UntilAsync("a failed restore", () => release.Kubelet.Events.Any(
            one => one is "exit 1 restore" or "exit 2 restore"));
        await release.UpgradeAsync($"--set=restore.timeline={timeline}");
        await FormAsync(late: 2);
        await _writer.DuringAsync(async () =>
        {
            await release.DeletePodsAsync(2); // Its successor has data, and the restore step.
            await release.SettleAsync(3);
            await release.UpgradeAsync("--wait");
        });
        Assert.Equal(
            "archiver archiver archiver",
            await release.KubectlAsync(
                "get", "pods", "--selector=app.kubernetes.io/name=kvorum",
                "--output=jsonpath={.items[*].spec.initContainers[*].name}{.items[*].spec.serviceAccountName}"));

        Task UntilArchivedAsync(string at) => release.UntilAsync($"the archive to hold {at}", async () =>
            await release[0].Container.ExecAsync(
                ["kvorum", "snapshot", "restore", url, $"--at={at}", $"--data-dir={Guid.NewGuid()}"]) is (0, _));

        async Task<(string Before, string Timeline)> MakeAccidentAsync()
        {
            var moment = DateTime.UtcNow.AddSeconds(1);
            await release.UntilAsync("the next second", () => DateTime.UtcNow > moment.AddSeconds(1));
            using var client = new KvorumClient(release.Options);
            await client.DeleteAsync(KeyRange.Prefix("key/"));
            await UntilArchivedAsync($"{DateTime.UtcNow:O}");
            var (_, status) = await release[0].Container.ExecAsync(["kvorum", "status", "--output=json"]);
            return ($"{moment:s}Z", Timeline().Match(status).Groups[1].Value);
        }
    }

    /// <summary>A new or restored cluster waits for all its pods.</summary>
    private async Task FormAsync(int late)
    {
        if (isOneDown)
        {
            foreach (var pod in Enumerable.Range(0, 3).Where(pod => pod != late))
            {
                await release.UntilAsync($"pod {pod}", async () => await release.GetAsync(pod, "/livez") is not null);
            }

            release.Start(late);
        }

        await release.SettleAsync(3);
    }

    private async Task<string> StrategyAsync() => (await release.KubectlAsync(
        "get", "statefulset", "kvorum",
        "--output=jsonpath={.spec.updateStrategy.type} {.spec.updateStrategy.rollingUpdate.partition}")).Trim();

    private Task StopOneAsync() => isOneDown ? release.StopAsync(0) : Task.CompletedTask;

    /// <param name="change">Sets the image tag "new".</param>
    private async Task RollOutAsync(Func<Task> change)
    {
        var members = await release.SettleAsync(3);
        await _writer.DuringAsync(async () =>
        {
            if (isOneDown)
            {
                await PauseForAsync(0, "new", spared: [1, 2], change);
                release.Start(0);
            }
            else
            {
                await change();
            }

            Assert.Equal(members, await release.SettleAsync(3, "new"));
        });
    }

    /// <summary>Stops a member, and checks that the rollout replaces it and then waits for it.</summary>
    private async Task PauseForAsync(int down, string tag, int[] spared, Func<Task>? change = null)
    {
        var pods = Array.ConvertAll(spared, pod => release[pod]);
        await release.StopAsync(down);
        await (change?.Invoke() ?? Task.CompletedTask);
        await UntilWaitingForAsync(down, tag);
        Assert.DoesNotContain(pods, pod => pod.IsDeleted);
    }

    private Task UntilWaitingForAsync(int pod, string tag) => release.UntilAsync($"a wait for pod {pod}", () =>
        release.Kubelet.Find(Release.NameOf(pod))?.Tag == tag && release.Kubelet.Pods.Any(
            one => !one.IsDeleted && one.Log.EndsWith($"Waiting for kvorum-{pod}.", StringComparison.Ordinal)));
}
