using Kvorum.Server.Tests.Hosting;
using Kvorum.Server.Tests.Security;

namespace Kvorum.Server.Tests.Health;

public sealed class ReplicaComparisonTests
{
    [Fact]
    public async Task Members_compare_over_tls_and_a_silent_one_is_unknown()
    {
        using var certificates = new TestCertificates();
        await using var cluster = new TestCluster(3, certificates);
        await cluster.StartAllAsync();
        await cluster.SettledAsync();
        var first = cluster.Servers.Single(server => server.Node.Status.Name == "n1");
        var odd = cluster.Servers.Single(server => server.Node.Status.Name == "n3");
        await Wait.UntilAsync("all links", Wait.Usual, () => first.Node.Status.Members.All(one => one.IsConnected));
        Assert.Empty(await CompareAsync());

        cluster.Servers.ForEach(server => server.Node.Marks.Hashes.OnApplied(4096, server == odd ? 1u : 2));
        Assert.Equal(["state-differs n3"], await CompareAsync());

        await odd.StopAsync();
        Assert.Empty(await CompareAsync());

        async Task<IEnumerable<string>> CompareAsync()
        {
            await first.SelfCheck.Replicas.CompareAsync(TestContext.Current.CancellationToken);
            return first.SelfCheck.Replicas.Findings.Select(finding => finding.Key);
        }
    }
}
