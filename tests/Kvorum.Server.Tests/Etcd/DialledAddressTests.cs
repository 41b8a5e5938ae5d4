using System.Net;
using Kvorum.Node;
using Kvorum.Server.Requests;

namespace Kvorum.Server.Tests.Etcd;

/// <summary>Which addresses lead to the member n1 alone. Its peer URL is http://peer1:2380.</summary>
public sealed class DialledAddressTests
{
    private const string Unknown = "";
    private const string Distinct = "http://n2:2379";

    [Theory]
    [InlineData("http://10.0.0.1:2379", "10.0.0.1:2379", true)]
    [InlineData("http://10.0.0.1:2379", "[::ffff:10.0.0.1]:2379", true)]
    [InlineData("http://[FD00:0::1]:2379", "[fd00::1]:2379", true)]
    [InlineData("http://[fe80::1]:2379", "[fe80::1%2]:2379", true)]
    [InlineData("https://10.0.0.1", "10.0.0.1:443", true)]
    [InlineData("http://LocalHost:2379", "127.0.0.1:2379", true)]
    [InlineData("http://localhost:2379", "[::1]:2379", true)]
    [InlineData("http://10.0.0.1:23790", "10.0.0.1:2379", false)]
    [InlineData("http://10.0.0.9:2379", "10.0.0.1:2379", false)]
    [InlineData("http://127.0.0.1:2379", "127.0.0.2:2379", false)]
    [InlineData("http://localhost:2379", "127.0.0.2:2379", false)]
    [InlineData("http://localhost:2379", "10.0.0.1:2379", false)]
    [InlineData("http://n1:2379", "10.0.0.1:2379", false)]
    public void Without_a_URL_only_the_connections_own_end_counts(string dialled, string local, bool isOwn) =>
        Assert.Equal(isOwn, IsOwn(dialled, local, own: "http://other-name:2379", other: Distinct));

    [Theory]
    [InlineData("http://DB.Example:2379", "http://db.example:2379", Distinct, true)]
    [InlineData("https://db.example", "https://db.example:443", Distinct, true)]
    [InlineData("http://db.example:443", "https://db.example", Distinct, true)] // A proxy ends TLS.
    [InlineData("http://localhost:8081", "http://127.0.0.1:8081", "http://localhost:8082", true)] // Compose.
    [InlineData("http://db.example:2380", "http://db.example:2379", Distinct, false)]
    [InlineData("http://db.example:2379", "http://db.example:2379", "http://DB.example:2379", false)]
    [InlineData("http://localhost:2379", "http://localhost:2379", "http://localhost:2379", false)]
    [InlineData("http://10.0.0.1:2379", "http://10.0.0.1:2379", "http://10.0.0.1:2379", false)]
    public void An_advertised_URL_counts_unless_it_is_shared(string dialled, string own, string other, bool isOwn) =>
        Assert.Equal(isOwn, IsOwn(dialled, "10.0.0.1:2379", own, other));

    [Theory]
    [InlineData("http://peer1:2379", true)]
    [InlineData("http://N1.members.svc:2379", true)]
    [InlineData("http://peer1:23790", false)]
    [InlineData("http://balancer:2379", false)]
    [InlineData("http://localhost:2379", false)]
    public void While_the_others_are_unknown_the_host_must_be_this_members(string url, bool isOwn) =>
        Assert.Equal(isOwn, IsOwn(url, "10.0.0.1:2379", own: url, other: Unknown));

    [Fact]
    public void A_shared_loopback_URL_counts_on_the_members_own_machine() =>
        Assert.True(IsOwn("http://127.0.0.1:2379", "127.0.0.1:2379", "http://127.0.0.1:2379", "http://127.0.0.1:2379"));

    private static bool IsOwn(string dialled, string local, string own, string other) => DialledAddress.IsOwn(
        new Uri(dialled), IPEndPoint.Parse(local), new MemberAddress(1, "n1", "http://peer1:2380", [own]),
        [new MemberAddress(2, "n2", "http://peer2:2380", other is Unknown ? [] : [other])]);
}
