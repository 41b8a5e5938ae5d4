namespace Kvorum.Deploy.Tests.Kubernetes;

/// <summary>The <see cref="SecuritySteps"/> with running members.</summary>
[Collection(nameof(ControlPlane))]
[Trait("Turn", "chart")]
public sealed class SecurityTests(ControlPlane plane)
{
    [Fact]
    [Trait("Campaign", "sample")]
    public Task A_new_release_refuses_strangers() => Release.RunAsync(plane, async release =>
    {
        var steps = StepsOf(release);
        await steps.InstallAsync("--set replicaCount=1,unguardedRollout=true");
        await steps.AssertSecureAsync(pod: 0);
    });

    [Fact]
    [Trait("Campaign", "long")]
    public Task Kept_volumes_and_secrets_serve_a_new_installation() => Release.RunAsync(plane, async release =>
    {
        await release.InstallAsync("--wait");
        var members = await release.MembersAsync(3);
        var writer = new Writer(release);
        await writer.DuringAsync(() => Task.CompletedTask);
        await release.HelmAsync("uninstall", "kvorum");
        await release.UntilAsync("the pods to go", () => release.Kubelet.Pods.All(pod => pod.IsGone));

        await release.InstallAsync("--wait");
        Assert.Equal(members, await release.MembersAsync(3));
        await writer.AssertEveryPodHasAllAsync(3);
        await StepsOf(release).AssertSecureAsync(pod: 1);
    });

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    [Trait("Campaign", "long")]
    public Task An_open_release_becomes_secure_and_open_again_with_every_write(bool isRolledBack) => Release.RunAsync(
        plane, async release =>
    {
        using var released = await Chart.CheckOutAsync(SecuritySteps.LastOpenRelease);
        var (steps, writer) = (StepsOf(release), new Writer(release));
        await steps.InstallOpenAsync(released.At(Chart.Folder));
        var members = await release.MembersAsync(3);
        await steps.AssertOpenAsync(pod: 0);
        await steps.AddUserAsync();
        release.LogIn(SecuritySteps.User, SecuritySteps.Password);

        await writer.DuringAsync(() => steps.SecureAsync());
        await writer.AssertEveryPodHasAllAsync(3);
        await steps.AssertSecureAsync(pod: 2);

        var lines = GuidePage.Lines(Chart.Guide, "From secure to open");
        var upgrade = Array.FindIndex(lines, line => line.StartsWith("helm ", StringComparison.Ordinal));
        await writer.DuringAsync(async () =>
        {
            await steps.RunAsync(string.Join('\n', lines[..upgrade]));
            await steps.RunAsync(isRolledBack ? "helm rollback kvorum --no-hooks --wait" : lines[upgrade]);
            await steps.RunAsync(string.Join('\n', lines[(upgrade + 1)..]));
        });
        await writer.AssertEveryPodHasAllAsync(3);
        await steps.AssertOpenAsync(pod: 2);
        Assert.Equal(members, await release.MembersAsync(3));
    });

    [Fact]
    [Trait("Campaign", "long")]
    public Task The_plain_manifests_secure_an_open_installation() => Release.RunAsync(plane, async release =>
    {
        using var released = await Chart.CheckOutAsync(SecuritySteps.LastOpenRelease);
        var (steps, writer) = (StepsOf(release), new Writer(release));
        await release.KubectlAsync("apply", $"--kustomize={released.At("deploy/kubernetes")}");
        await release.SettleAsync(3);
        await steps.AddUserAsync();
        release.LogIn(SecuritySteps.User, SecuritySteps.Password);

        await writer.DuringAsync(
            () => steps.RunAsync(string.Join('\n', GuidePage.Lines(Chart.Guide, "Plain manifests"))));
        await writer.AssertEveryPodHasAllAsync(3);
        await steps.AssertSecureAsync(pod: 2, "kvorum-root", "kvorum-peers");
    });

    private static SecuritySteps StepsOf(Release release) => new(
        release.TryShellAsync,
        lines => release.UntilAsync(lines, async () => (await release.TryShellAsync(lines)).Code == 0),
        (pod, port) => Task.FromResult($"127.0.0.1:{release.Kubelet.Network.Forward(Release.NameOf(pod), port)}"));
}
