using System.Text.Json.Nodes;
using Kvorum.Server.Cluster;
using Kvorum.Server.Peers;
using Kvorum.Server.Security;
using Kvorum.Server.Settings;
using Kvorum.Server.Tests.Lab;
using Kvorum.Server.Tests.Security;
using Microsoft.Extensions.Logging.Abstractions;
using static Kvorum.Server.Tests.Auth.SecuredCluster;

namespace Kvorum.Server.Tests.Hosting;

/// <summary>Joining and other traffic between members, with authentication on.</summary>
public sealed class SecureJoinTests
{
    [Theory]
    [InlineData("plain")]
    [InlineData("unreachable")]
    [InlineData("unix socket")]
    [InlineData("another CA")]
    public async Task Members_need_nothing_of_each_others_client_port(string clientPort)
    {
        Assert.SkipWhen(clientPort == "unix socket" && !OperatingSystem.IsLinux(), "Needs Linux's short paths.");
        using var ours = clientPort == "another CA" ? new TestCertificates() : null;
        using var theirs = new TestCertificates("Other CA");
        await using var second = new TestCluster(2, ours is null ? null : theirs);
        await using var cluster = await StartAsync(certificates: ours, change: options => clientPort switch
        {
            "unreachable" => options with { AdvertiseClientUrls = [second.Url(1, "")] },
            "unix socket" =>
                options with { AdvertiseClientUrls = [SocketUrl.ParseUnix($"unix://{options.DataPath}.socket")] },
            _ => options,
        });
        var own = second.Options(2).ListenPeerUrls[0];
        string[] peerURLs = [MemberUrl.WithPort(own)];
        await cluster.OkAsync(Root, "POST /v3/cluster/member/add", new { peerURLs });

        var joined = await second.StartAsync(second.Options(2) with
        {
            InitialCluster = [.. cluster.Nodes.Options(1).InitialCluster, new("n2", own)],
            IsExistingCluster = true,
            PeerTls = ours?.Issue("n2-peer") ?? new TlsFiles(),
        });
        await second.GetUntilAsync(2, "/readyz", 200);
        await LabCluster.WaitAsync("the member secret", () => joined.Context.Gate.Auth.MemberSecret != 0);

        second.Http.DefaultRequestHeaders.TryAddWithoutValidation("Authorization", Root);
        var recording = await second.GetUntilAsync(2, "/dashboard/recording", 200);
        Assert.Equal("n2, n1", $"{JsonNode.Parse(recording.Split('\n')[0])?["title"]}");
        using var member = joined.Context.NewMemberClient();
        var first = joined.Context.Members.MemberUrlOf(cluster.Nodes.Servers[0].Node.Status.Node);
        Assert.Contains("\"n1\"", await member.GetStringAsync(new Uri($"{first}/"), Cancel), StringComparison.Ordinal);
        Assert.Contains(
            "kvorum_", await member.GetStringAsync(new Uri($"{first}/metrics"), Cancel), StringComparison.Ordinal);
    }

    [Fact]
    public async Task The_peer_port_serves_no_keys_and_no_events_without_the_member_token()
    {
        // Neither a peer certificate with a user's name nor dot segments in the path get any further.
        using var certificates = new TestCertificates();
        await using var cluster = await StartAsync(certificates: certificates, change: options =>
            options with { ClientTls = options.ClientTls with { DemandsCertificate = true } });
        using var peer = new LiveCredentials(
            certificates.Issue("root"), TlsFlags.Peers, NullLogger.Instance, TimeProvider.System);
        var url = cluster.Nodes.Servers[0].PeerUrls[0];
        using var http = new HttpClient(MemberClient.NewPeerHandler(
            (_, cancel) => PeerHttp.ConnectAsync(url, peer, "", _ => true, cancel)));
        (string Path, int Status)[] expected =
        [
            ("/v1/members", 200), ("/dashboard/feed", 401), ("/", 401), ("/v1/kv?consistency=local", 404),
            ("/v1/kv/../..", 404),
        ];
        var asWritten = new UriCreationOptions { DangerousDisablePathAndQueryCanonicalization = true };
        foreach (var (path, status) in expected)
        {
            using var response = await http.GetAsync(
                new Uri($"http://{url.Authority}{path}", asWritten), HttpCompletionOption.ResponseHeadersRead, Cancel);
            Assert.Equal((path, status), (path, (int)response.StatusCode));
        }
    }

    [Theory]
    [InlineData("root", true)]
    [InlineData("alice", false)]
    public async Task Join_works_with_the_certificate_of_a_root_user(string user, bool joins)
    {
        using var certificates = new TestCertificates();
        await using var cluster = await StartAsync(certificates: certificates, change: options =>
            options with { ClientTls = options.ClientTls with { DemandsCertificate = true } });
        await using var others = new TestCluster(2, certificates);
        var options = others.Options(2);
        options = options with
        {
            InitialCluster = [options.InitialCluster[1]],
            JoinUrls = [cluster.Nodes.Url(1, "/")],
            ClientTls = certificates.Issue(user),
        };
        if (joins)
        {
            await others.StartAsync(options);
            await others.GetUntilAsync(2, "/readyz", 200);
        }
        else
        {
            var error = await Assert.ThrowsAsync<IOException>(() => others.StartAsync(options));
            Assert.Contains("Joining needs root", error.Message, StringComparison.Ordinal);
        }
    }
}
