using Kvorum.Deploy.Tests.Kubernetes;

namespace Kvorum.Deploy.Tests.Machines;

/// <summary>The <see cref="SecuritySteps"/> on a real kubelet.</summary>
[Collection(nameof(Guest))]
[Trait("Campaign", "long")]
public sealed class SecureReleaseTests(Guest guest, ContainerImage image)
{
    private const string Values = $"{KubeletCluster.FasterCommands} {KubeletCluster.SlowerTimers}";

    [Fact]
    public Task A_new_release_is_secure_and_an_open_one_becomes_so() => Site.PlayAsync(guest, async site =>
    {
        using var released = await Chart.CheckOutAsync(SecuritySteps.LastOpenRelease);
        await KubeletCluster.RunAsync(site, image, () => PlayAsync(site, released.At(Chart.Folder)));
    });

    private static async Task PlayAsync(Site site, string openChart)
    {
        var steps = new SecuritySteps(
            lines => site.TryRunAsync(KubeletCluster.Patiently(lines)), site.UntilAsync, AddressAsync);
        await steps.InstallAsync($"{Values} {KubeletCluster.LongerLimits} --set replicaCount=1");
        await steps.AssertSecureAsync(pod: 0);
        site.Report("a new release refuses strangers");
        await site.RunAsync("""
            helm uninstall kvorum
            kubectl create namespace open
            kubectl config set-context --current --namespace open
            """);

        await steps.InstallOpenAsync(openChart, Values);
        await steps.AssertOpenAsync(pod: 0);
        await steps.AddUserAsync();
        var writes = await KubeletCluster.StartWritesAsync(
            site, $"--user {SecuritySteps.User}:{SecuritySteps.Password}");
        await steps.SecureAsync(KubeletCluster.LongerLimits);
        await writes.ContinueAfterAsync("the move from open to secure");
        var members = await Task.WhenAll(Enumerable.Range(0, 3).Select(pod => AddressAsync(pod, 2379)));
        await writes.FinishAsync(members.Select(address => $"http://{address}"));
        await steps.AssertSecureAsync(pod: 2);

        Task<string> AddressAsync(int pod, int port) =>
            site.RunAsync($"kubectl get pod kvorum-{pod} --output jsonpath={{.status.podIP}}:{port}");
    }
}
