using System.Net;
using System.Net.Sockets;
using Kvorum.Server.Hosting;
using Kvorum.Server.Tests.Hosting;

namespace Kvorum.Server.Tests;

/// <summary>The addresses that a listen URL stands for.</summary>
public sealed class ListenAddressTests
{
    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    [Fact]
    public void Link_local_addresses_of_a_name_are_left_out()
    {
        var found = ListenAddresses.Reachable(
            [Of("fe80::42:acff:fe11:2"), Of("10.89.1.2"), Of("10.89.1.2"), Of("fd00::2")]);
        Assert.Equal([Of("10.89.1.2"), Of("fd00::2")], found);
    }

    [Fact]
    public void A_machine_that_has_no_others_listens_at_them() =>
        Assert.Equal([Of("fe80::2")], ListenAddresses.Reachable([Of("fe80::2")]));

    [Theory]
    [InlineData("0.0.0.0")]
    [InlineData("[::]")]
    public async Task A_wildcard_takes_every_family_and_callers_keep_their_own_address(string wildcard)
    {
        using var directory = new TemporaryDirectory();
        await using (var cluster = new TestCluster(1))
        {
            var options = cluster.Options(1);
            var server = await cluster.StartAsync(options with
            {
                ListenClientUrls = [new($"http://{wildcard}:{cluster.ClientPort(1)}")],
                ListenPeerUrls = [new($"http://{wildcard}:{cluster.PeerPort(1)}")],
                AllowInsecure = true,
                Auth = options.Auth with { AuditLogPath = directory.At("audit"), AuditsWrites = true },
            });
            Assert.Equal(wildcard, Assert.Single(server.ClientUrls).Host);
            await cluster.GetUntilAsync(1, "/readyz", 200);
            foreach (var address in Loopbacks())
            {
                using var peer = new TcpClient(address.AddressFamily);
                await peer.ConnectAsync(address, cluster.PeerPort(1), Cancel);
                using var value = new StringContent("x");
                using var put = await cluster.Http.PutAsync(
                    new Uri($"http://{new IPEndPoint(address, cluster.ClientPort(1))}/v1/kv/a"), value, Cancel);
                put.EnsureSuccessStatusCode();
            }
        }

        var audit = await File.ReadAllTextAsync(directory.At("audit"), Cancel);
        Assert.All(Loopbacks(), address => Assert.Contains($"\"{address}\"", audit, StringComparison.Ordinal));
    }

    [Theory]
    [InlineData("http://[::1]:7", false)]
    [InlineData("http://[::1]:8", true)]
    [InlineData("https://[::]:7", true)]
    public void A_wildcard_leaves_IPv6_to_a_url_with_the_same_port(string other, bool takesIPv6)
    {
        var wildcard = new Uri("http://0.0.0.0:7");
        Assert.Equal(
            [new IPEndPoint(takesIPv6 && Socket.OSSupportsIPv6 ? IPAddress.IPv6Any : IPAddress.Any, 7)],
            ListenAddresses.Of(wildcard, [wildcard, new(other)]));
    }

    /// <summary>Those that this machine has.</summary>
    private static IEnumerable<IPAddress> Loopbacks() =>
        ListenAddresses.Of(new("http://localhost:1"), []).Select(endpoint => endpoint.Address);

    private static IPAddress Of(string text) => IPAddress.Parse(text);
}
