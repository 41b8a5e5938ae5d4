using System.Net;
using System.Text;
using Kvorum.Protocol.Grpc;
using Kvorum.Server.Http;
using Kvorum.Server.Tests.Hosting;

namespace Kvorum.Server.Tests.Rest;

/// <summary>Response headers that carry text which a user chose.</summary>
public sealed class HeaderTextTests
{
    [Theory]
    [InlineData("http://Node:80/a%20b", "http://Node:80/a%20b")]
    [InlineData("https://bücher.test:2379", "https://xn--bcher-kva.test:2379")]
    [InlineData("http://[::1]:2379/ü", "http://[::1]:2379/%C3%BC")]
    [InlineData("no url\n😀", "no url%0A%F0%9F%98%80")]
    public void A_url_becomes_printable_ascii(string url, string expected) =>
        Assert.Equal(expected, HeaderText.OfUrl(url));

    [Fact]
    public async Task A_follower_names_a_leader_with_an_international_host_name()
    {
        await using var cluster = new TestCluster(nodes: 2);
        var leader = await cluster.StartAsync(
            cluster.Options(1) with { AdvertiseClientUrls = [new("http://bücher.test:1")] });
        await cluster.StartAsync(cluster.Options(2) with { AdvertiseClientUrls = [new("http://follower.test:2")] });
        await cluster.LeadAsync(leader.Node);
        await cluster.GetUntilAsync(2, "/v1/members", body => body.Contains("cher.test", StringComparison.Ordinal));
        using var http = new HttpClient(new SocketsHttpHandler { AllowAutoRedirect = false });
        http.DefaultRequestHeaders.Host = "follower.test:2";
        http.DefaultRequestHeaders.Add(KvorumMetadata.Hints, "2");
        using var call = new HttpRequestMessage(HttpMethod.Post, cluster.Url(2, "/etcdserverpb.Maintenance/Status"))
        {
            Version = HttpVersion.Version20,
            VersionPolicy = HttpVersionPolicy.RequestVersionExact,
            Content = new ByteArrayContent(new byte[GrpcFraming.HeaderBytes]),
        };
        call.Content.Headers.ContentType = new(GrpcText.ContentType);

        using var status = await http.SendAsync(call, RestHost.Cancel);
        using var redirect = await http.GetAsync(cluster.Url(2, "/colour"), RestHost.Cancel);

        Assert.Equal("http://xn--bcher-kva.test:1", status.Header(KvorumMetadata.Leader));
        Assert.Equal(["0"], status.TrailingHeaders.GetValues(GrpcText.StatusHeader));
        Assert.Equal("http://xn--bcher-kva.test:1/colour", redirect.Header("Location"));
    }

    [Fact]
    public async Task An_origin_that_is_not_ascii_gets_a_response()
    {
        await using var cluster = new TestCluster(nodes: 1);
        await cluster.StartAsync(cluster.Options(1) with { AllowedOrigins = ["*"] });
        using var http = new HttpClient(
            new SocketsHttpHandler { RequestHeaderEncodingSelector = (_, _) => Encoding.UTF8 });
        http.DefaultRequestHeaders.Add("Origin", "https://bücher.test");

        using var response = await http.GetAsync(cluster.Url(1, "/version"), RestHost.Cancel);

        Assert.Equal(HttpStatusCode.OK, response.StatusCode);
        Assert.Equal("https://b%C3%BCcher.test", response.Header("Access-Control-Allow-Origin"));
    }
}
