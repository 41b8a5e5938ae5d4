using Kvorum.Commands.Members;
using Kvorum.Server.Documents;

namespace Kvorum.Commands.Tests;

/// <summary>What 'member add' and 'member replace' print.</summary>
public sealed class StartLineTests
{
    [Theory]
    [InlineData("http", "http://127.0.0.1:9", "", "")]
    [InlineData("https", "http://127.0.0.1:9", "", "--cert-file")]
    [InlineData("http", "https://n3.test:9", "--allow-insecure ", "--peer-cert-file")]
    [InlineData("https", "https://n3.test:9", "", "--cert-file --peer-cert-file")]
    public void The_line_follows_each_ports_scheme_and_omits_a_replaced_member_at_the_same_address(
        string clientScheme, string peerUrl, string flags, string advised)
    {
        MemberReport Member(string name, string url) =>
            new(name, name, "voter", false, url, [$"{clientScheme}://{name}.test:1"], true, true, null, null);
        var report = new MembersReport(
            "c", "n1", "n1", 1, 2, 0, [Member("n1", "http://a.test:2"), Member("n2", peerUrl)]);

        var lines = StartLine.Lines(report, "n3", new Uri(peerUrl)).ToArray();

        Assert.Equal(
            $"  kvorum serve --name n3 --listen-client-urls {clientScheme}://HOST:PORT --listen-peer-urls {peerUrl} "
            + $"{flags}--initial-cluster-state existing --initial-cluster n1=http://a.test:2,n3={peerUrl}",
            lines[1]);
        Assert.Equal(advised, string.Join(' ', lines[2..].Select(line => line.Split(' ', ',')[1])));
    }
}
