using Kvorum.Server.Requests;

namespace Kvorum.Server.Tests.Rest;

public sealed class CallerUrlTests
{
    [Theory]
    [InlineData("a:1", "a:1", "b:2", "b:2")]
    [InlineData("A:1", "a:1", "b:2", "b:2")]
    [InlineData("a:1", "a:1 localhost:1", "b:2 localhost:2", "b:2")]
    [InlineData("localhost:1", "a:1 localhost:1", "b:2 localhost:2", "localhost:2")]
    [InlineData("127.0.0.1:1", "a:1 localhost:1", "localhost:2 b:2", "localhost:2")]
    [InlineData("[::1]:1", "a:1 localhost:1", "b:2 localhost:2", "localhost:2")]
    [InlineData("a.public:1", "a:1 a.public:1", "b:1 b.public:1", "b.public:1")]
    [InlineData("host:1", "a:1 host:1", "host:2 b:2", "host:2")]
    [InlineData("https://a:3", "a:1 https://a:3", "https://b:3 b:1", "https://b:3")]
    [InlineData("a.public:1", "a:1 a.public:1", "b:1", null)]
    [InlineData("https://a:3", "https://a:3", "b:1", null)]
    [InlineData("localhost:9", "a:1 localhost:1", "b:2 localhost:2", null)]
    [InlineData("localhost:1", "a:1", "b:1", null)]
    [InlineData("localhost:1", "a:1 localhost:1", "b:1 127.0.0.1:1", null)]
    [InlineData("balancer:1", "a:1 balancer:1", "b:1 balancer:1", null)]
    [InlineData("a:1", "a:1", "localhost:2", null)]
    [InlineData("a:1", "a:1", "0.0.0.0:2", null)]
    [InlineData("a:1", "0.0.0.0:1", "0.0.0.0:2", null)]
    public void A_caller_gets_a_url_on_its_network_or_none(string used, string own, string other, string? expected)
    {
        var found = CallerUrls.Counterpart(Urls(used)[0], Urls(own), Urls(other));
        Assert.Equal(expected is null ? null : Urls(expected)[0], found);
    }

    private static Uri[] Urls(string text) =>
        [.. text.Split(' ').Select(url => new Uri(url.Contains('/') ? url : $"http://{url}"))];
}
