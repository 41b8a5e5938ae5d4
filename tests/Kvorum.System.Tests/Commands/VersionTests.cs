using Kvorum.Commands.Serve;
using Kvorum.Server.Settings;
using Kvorum.Server.Tracing;
using Kvorum.SystemTests.Running;

namespace Kvorum.SystemTests.Commands;

[Collection(CommandCollection.Name)]
[Trait("Campaign", "sample")]
public sealed class VersionTests(CommandFixture kvorum)
{
    [Theory]
    [InlineData("1.2.0", "1.2.0")]
    [InlineData("1.2.0+1a2b3c4", "1.2.0")]
    [InlineData("1.2.0-rc.1", "1.2.0-rc.1")]
    [InlineData("1.2.0-dev", "1.2.0-dev")]
    [InlineData("1.2.0-dev.20260102030405.g1a2b3c4", "1.2.0-dev")]
    [InlineData("1.2.0-dev.20260102030405.local1234", "1.2.0-dev")]
    public void Only_a_release_has_a_plain_version(string built, string reported) =>
        Assert.Equal(reported, ServerVersion.Shorten(built));

    [Fact]
    public void A_development_build_says_so_in_traces_and_when_started_as_etcd()
    {
        Assert.Equal(Repository.DevelopmentVersion, Spans.Source.Version);
        Assert.Matches(@"^etcd Version: 3\.\d+\.\d+\n", EtcdCommandLine.Version);
        Assert.EndsWith($"\nKvorum Version: {Repository.DevelopmentVersion}", EtcdCommandLine.Version);
    }

    /// <summary>The program may be a published one, and then even a release.</summary>
    [Fact]
    public async Task A_node_reports_the_version_of_its_program_and_keeps_that_of_etcd_plain()
    {
        using var program = await KvorumProcess.RunAsync(["version"]);
        var version = program.Output.Contains("-dev") ? Repository.DevelopmentVersion : program.Output;
        using var http = new HttpClient { BaseAddress = new Uri(kvorum.Endpoint), Timeout = Wait.Usual };

        Assert.StartsWith(version, program.Output);
        Assert.Contains($", {version}, ", await kvorum.RunAsync(["status", "--output", "simple"]));
        Assert.Contains($"\"version\":\"{version}\"", await http.GetStringAsync("/"));
        Assert.Contains($"\"version\":\"{version}\"", await http.GetStringAsync("/dashboard/info"));
        Assert.Contains($"'version': '{version}'", await http.GetStringAsync("/admin/status"));
        Assert.Contains($",version=\"{version}\"}} 1", await http.GetStringAsync("/metrics"));
        Assert.Matches(@"""etcdserver"":""3\.\d+\.\d+""", await http.GetStringAsync("/version"));
    }
}
