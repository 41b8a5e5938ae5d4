using Kvorum.Server.Tests.Hosting;
using Kvorum.Server.Tests.Rest;

namespace Kvorum.Server.Tests.Dashboard;

public sealed class MemberOriginsTests
{
    [Fact]
    public async Task Only_a_page_of_another_member_may_fail_over_to_a_node()
    {
        await using var cluster = new TestCluster(2);
        await cluster.StartAllAsync();
        var port = cluster.ClientPort(2);
        var member = $"http://127.0.0.1:{port}";
        await cluster.GetUntilAsync(1, "/dashboard/info", body => body.Contains(member, StringComparison.Ordinal));
        const string RemoteHost = "192.0.2.1";
        (string Origin, string? Host, bool IsAllowed)[] cases =
        [
            (member, null, true),
            ($"http://localhost:{port}", null, true),
            (member, RemoteHost, false),
            ($"https://127.0.0.1:{port}", null, false),
            ($"http://127.0.0.1:{cluster.PeerPort(2)}", null, false),
            ($"http://other.example:{port}", null, false),
            ("null", null, false),
        ];
        foreach (var (origin, host, isAllowed) in cases)
        {
            using var request = new HttpRequestMessage(HttpMethod.Get, cluster.Url(1, "/dashboard/"));
            request.Headers.Add("Origin", origin);
            request.Headers.Host = host;
            using var response = await cluster.Http.SendAsync(request, RestHost.Cancel);
            Assert.Equal(isAllowed ? origin : null, response.Header("Access-Control-Allow-Origin"));
            Assert.Contains(
                host is null ? $"connect-src 'self' {member};" : "connect-src 'self';",
                response.Header("Content-Security-Policy"), StringComparison.Ordinal);
        }
    }
}
