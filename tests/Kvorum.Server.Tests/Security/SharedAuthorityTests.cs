using Kvorum.Server.Settings;
using Kvorum.Server.Tests.Auth;
using Kvorum.Server.Tests.Hosting;

namespace Kvorum.Server.Tests.Security;

/// <summary>Authentication is not turned on while a client's certificate opens the peer port.</summary>
public sealed class SharedAuthorityTests
{
    [Theory]
    [InlineData("the same", true)]
    [InlineData("in a bundle", true)]
    [InlineData("the clients' parent", true)]
    [InlineData("the clients' parent, itself an intermediate", true)]
    [InlineData("the clients' child", false)]
    [InlineData("the clients' sibling", false)]
    [InlineData("a namesake", false)]
    [InlineData("a namesake of the clients' parent", false)]
    public async Task Settings_with_authentication_need_a_peer_ca_that_accepts_no_client(string peerCa, bool isRefused)
    {
        using var root = new TestCertificates("Root");
        using var parent = new TestCertificates("Parent", root);
        var issuer = peerCa.EndsWith("parent", StringComparison.Ordinal) ? root : parent;
        using var clients = new TestCertificates("Clients", issuer);
        using var other = peerCa switch
        {
            "the clients' child" => new TestCertificates("Peers", clients),
            "the clients' sibling" => new TestCertificates("Peers", parent),
            "a namesake" => new TestCertificates("Clients", parent),
            _ => new TestCertificates("Root"),
        };
        var trusted = peerCa switch
        {
            "the same" => clients.RootPath,
            "in a bundle" => other.Write("both", File.ReadAllText(other.RootPath) + File.ReadAllText(clients.RootPath)),
            "the clients' parent" => root.RootPath,
            "the clients' parent, itself an intermediate" => parent.RootPath,
            _ => other.RootPath,
        };
        await using var cluster = new TestCluster(1, clients);
        var open = cluster.Options(1) with { PeerTls = other.Issue("peer") with { TrustedCaPath = trusted } };
        AuthOptions[] ways = [new() { IsRequired = true }, new() { IsAwaited = true }, new() { RootPassword = "p" }];

        OptionCheck.Resolve(open);
        foreach (var options in ways.Select(auth => open with { Auth = auth }))
        {
            var error = Record.Exception(() => OptionCheck.Resolve(options));
            Assert.Equal(isRefused, error?.Message.Contains(SharedAuthority.Remedy, StringComparison.Ordinal) ?? false);
            Assert.Equal(isRefused, error is not null);
            OptionCheck.Resolve(options with { IsStartedAsEtcd = true });
            OptionCheck.Resolve(options with { PeerTls = options.PeerTls with { AllowedCommonName = "peer" } });
            OptionCheck.Resolve(options with { PeerTls = options.PeerTls with { AllowedHostnames = ["peer.test"] } });
            OptionCheck.Resolve(options with { PeerTls = options.PeerTls with { TrustedCaPath = $"{trusted}.later" } });
        }
    }

    [Fact]
    public async Task Only_a_node_started_as_etcd_enables_authentication_and_no_restart_is_refused()
    {
        using var certificates = new TestCertificates();
        var isEtcd = false;
        await using var cluster = await SecuredCluster.StartAsync(
            change: options => options with
            {
                PeerTls = options.PeerTls with { AllowedHostnames = [] },
                IsStartedAsEtcd = isEtcd,
            },
            enables: false, certificates: certificates);
        var (_, refusal) = await cluster.AskAsync(SecuredCluster.Root, "POST /v3/auth/enable", new { });
        Assert.Contains("--peer-cert-allowed-cn", refusal, StringComparison.Ordinal);
        Assert.False(cluster.Nodes.Servers[0].Context.Gate.Auth.IsEnabled);

        foreach (var asEtcd in (bool[])[true, false])
        {
            isEtcd = asEtcd;
            await cluster.Nodes.Servers[^1].DisposeAsync();
            await cluster.StartAllAsync(1);
            await cluster.AdminAsync("enable", new { });
        }

        var status = await cluster.OkAsync(SecuredCluster.Root, "GET /");
        Assert.Equal("peer-ca-shared", $"{status?["status"]?["auth_warnings"]?[0]}");
    }
}
