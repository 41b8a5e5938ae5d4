using Kvorum.Server.Settings;
using Kvorum.Server.Tests.Hosting;

namespace Kvorum.Server.Tests.Security;

public sealed class TlsJoinTests
{
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Nodes_join_over_tls_by_client_urls_and_by_peer_urls(bool isIntermediate)
    {
        using var root = new TestCertificates("Root");
        using var ours = new TestCertificates(parent: isIntermediate ? root : null);
        await using var cluster = new TestCluster(nodes: 3, ours);
        await cluster.StartAsync(Alone(cluster, 1));
        await cluster.GetUntilAsync(1, "/readyz", 200);

        await cluster.StartAsync(Alone(cluster, 2) with { JoinUrls = [cluster.Url(1, "/")] });
        await cluster.GetUntilAsync(2, "/readyz", 200);

        var third = cluster.Options(3).InitialCluster.Single(member => member.Name == "n3");
        using var body = new StringContent(
            $$"""{"name":"n3","peerUrl":"{{third.PeerUrl.AbsoluteUri.TrimEnd('/')}}"}""", null, "application/json");
        using var added = await cluster.Http.PostAsync(
            cluster.Url(1, "/v1/members"), body, TestContext.Current.CancellationToken);
        Assert.Equal(201, (int)added.StatusCode);
        await cluster.StartAsync(WithoutClientCertificates(cluster.Options(3)) with { IsExistingCluster = true });
        await cluster.GetUntilAsync(3, "/readyz", 200);
    }

    /// <summary>Clients need no certificates, and whom the peers trust vouches for the members' client URLs.</summary>
    private static ServerOptions WithoutClientCertificates(ServerOptions options) =>
        options with { ClientTls = options.ClientTls with { TrustedCaPath = null } };

    private static ServerOptions Alone(TestCluster cluster, int node)
    {
        var options = WithoutClientCertificates(cluster.Options(node));
        return options with
        {
            InitialCluster = [.. options.InitialCluster.Where(member => member.Name == options.Name)],
        };
    }
}
