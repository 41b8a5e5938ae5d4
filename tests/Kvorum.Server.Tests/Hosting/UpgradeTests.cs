using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using Kvorum.Node;
using Kvorum.Protocol.Grpc;
using Kvorum.Server.Api.Rest;
using Kvorum.Server.Documents;
using Kvorum.Server.Opening;
using Kvorum.Server.Peers;
using Kvorum.Server.Settings;
using Microsoft.Extensions.Logging.Abstractions;

namespace Kvorum.Server.Tests.Hosting;

/// <summary>Version announcements, and a server that starts on a directory of cluster version 1.</summary>
public sealed class UpgradeTests
{
    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    [Fact]
    public async Task An_upgraded_node_is_finalized_on_request_once_no_member_is_absent()
    {
        await using var cluster = new TestCluster(2);
        var options = cluster.Options(1) with { InitialCluster = [cluster.Options(1).InitialCluster[0]] };
        await CreateAtVersion1Async(options);
        await cluster.StartAsync(options);
        Assert.StartsWith(
            """{"clusterVersion":1,"supportedVersion":8,"rollbackPossible":true""",
            await cluster.GetUntilAsync(1, "/v1/upgrade", 200));
        Assert.Contains("\"rollbackRelease\":\"0.1\"", await cluster.GetUntilAsync(1, "/v1/upgrade", 200));

        var learner = $$"""{"name":"n2","peerUrl":"http://127.0.0.1:{{cluster.PeerPort(2)}}"}""";
        await PostAsync(cluster, "/v1/members", 201, learner);
        Assert.Contains("not connected: n2.", await PostAsync(cluster, "/v1/upgrade/finalize", 409));
        var metrics = await cluster.GetUntilAsync(1, "/metrics", 200);
        Assert.Contains("\nkvorum_rollback_possible 1\n", metrics);
        Assert.Contains("""kvorum_member_supported_version{member="n2"} 0""", metrics);
        Assert.Equal(1, MemberMetadata.Load(options.DataPath)?.Format);

        await cluster.StartAsync(cluster.Options(2) with { IsExistingCluster = true });
        await cluster.GetUntilAsync(1, "/v1/upgrade", body => body.Contains("\"Run ", StringComparison.Ordinal));
        Assert.StartsWith(
            """{"clusterVersion":8,"supportedVersion":8,"rollbackPossible":false,"advice":null""",
            await PostAsync(cluster, "/v1/upgrade/finalize", 200));
        await cluster.GetUntilAsync(2, "/metrics", body =>
            body.Contains("\nkvorum_cluster_version 8\n", StringComparison.Ordinal)
            && MemberMetadata.Load(options.DataPath)?.Format == 8);
    }

    /// <summary>Otherwise the status would name a release that cannot open the data.</summary>
    [Fact]
    public void The_rollback_target_of_each_cluster_version_is_the_first_release_on_the_formats_page()
    {
        var page = Repository.Read("docs/internals/formats.md");
        var releases = Regex.Matches(page, @"^\| (\d+(?:\.\d+)+) \| (?:1 to )?(\d+) \|", RegexOptions.Multiline);

        Assert.Equal(ReleasedBuild.All, releases.Select(row => row.Groups[1].Value));
        Assert.All(Enumerable.Range(1, Kv.ClusterVersion.Latest - 1), version => Assert.Equal(
            releases.First(row => int.Parse(row.Groups[2].Value, provider: null) >= version).Groups[1].Value,
            UpgradeRoutes.OldestReleaseFor(version)));
        Assert.Null(UpgradeRoutes.OldestReleaseFor(Kv.ClusterVersion.Latest));
    }

    [Fact]
    public async Task Before_finalization_a_rest_put_with_a_ttl_is_a_grant_and_a_put_and_is_applied_once()
    {
        await using var cluster = new TestCluster(1);
        await CreateAtVersion1Async(cluster.Options(1));
        await cluster.StartAsync(cluster.Options(1));
        await cluster.GetUntilAsync(1, "/v1/kv/k", 200);

        Assert.Equal((201, "\"3\""), await CreateAsync("first"));
        Assert.Equal((201, "\"3\""), await CreateAsync("first"));
        Assert.Equal((412, "\"3\""), await CreateAsync("second"));

        var leases = await PostAsync(cluster, "/v3/lease/leases", 200, "{}");
        var lease = Assert.Single(JsonNode.Parse(leases)?["leases"]?.AsArray() ?? [])?["ID"];
        var state = await PostAsync(cluster, "/v3/lease/timetolive", 200, $$"""{"ID":"{{lease}}","keys":true}""");
        Assert.Contains("""
            "grantedTTL":"600","keys":["dA=="]
            """, state);

        // Clients fall back to a grant and a put when they see this text.
        cluster.Http.DefaultRequestHeaders.Add(KvorumMetadata.Ttl, "600");
        Assert.Contains(
            KvorumMetadata.TtlUnsupported, await PostAsync(cluster, "/v3/kv/put", 400, """{"key":"dQ=="}"""));
        cluster.Http.DefaultRequestHeaders.Remove(KvorumMetadata.Ttl);
        await PostAsync(cluster, "/v1/upgrade/finalize", 200);
        Assert.Equal((412, "\"3\""), await CreateAsync("third"));

        async Task<(int, string?)> CreateAsync(string idempotencyKey)
        {
            using var request = new HttpRequestMessage(HttpMethod.Put, cluster.Url(1, "/v1/kv/t?ttl=600"));
            request.Headers.Add("Idempotency-Key", idempotencyKey);
            request.Headers.Add("If-None-Match", "*");
            using var response = await cluster.Http.SendAsync(request, Cancel);
            return ((int)response.StatusCode, response.Headers.ETag?.Tag);
        }
    }

    [Fact]
    public async Task Before_finalization_usage_works_but_quotas_and_owners_name_the_upgrade()
    {
        await using var cluster = new TestCluster(1);
        await CreateAtVersion1Async(cluster.Options(1));
        await cluster.StartAsync(cluster.Options(1));

        Assert.Contains("\"bytes\":1,\"keys\":1,", await cluster.GetUntilAsync(1, "/v1/usage", 200));
        Assert.StartsWith("""{"prefixes":[],"users":[]""", await cluster.GetUntilAsync(1, "/v1/quotas", 200));
        Assert.Contains("upgrade finalize", await cluster.GetUntilAsync(1, "/v1/usage/leases?user=a", 409));
        using var limits = new StringContent("""{"leases":1}""", null, "application/json");
        using var refusal = await cluster.Http.PutAsync(cluster.Url(1, "/v1/quotas/default"), limits, Cancel);
        Assert.Equal(409, (int)refusal.StatusCode);
        Assert.Contains("upgrade finalize", await refusal.Content.ReadAsStringAsync(Cancel));
    }

    [Fact]
    public async Task A_note_of_a_later_version_names_the_version_it_needs()
    {
        await using var cluster = new TestCluster(1);
        DirectoryNote.Save(cluster.Options(1).DataPath, MemberMetadata.FileName, """{"format":99}"""u8);
        var error = await Assert.ThrowsAnyAsync<IOException>(() => cluster.StartAsync(cluster.Options(1)));
        Assert.Contains("needs cluster version 99", error.Message);
    }

    [Theory]
    [InlineData("http://a", 0, 0)]
    [InlineData("\ncluster-version 2 1", 2, 1)]
    [InlineData("http://a\nhttp://b\ncluster-version 3 2 more\nlines", 3, 2)]
    [InlineData("http://a\ncluster-version 2", 0, 0)]
    [InlineData("http://a\ncluster-version 1 2", 0, 0)]
    [InlineData("http://a\ncluster-version 99999999999 -1", 0, 0)]
    public void Only_a_valid_line_announces_versions(string text, int supported, int required) =>
        Assert.Equal(new PeerVersions(supported, required), VersionLine.Split(text).Versions);

    [Theory]
    [InlineData(" 0001000b000c0000\nmore", 0x0001_000B_000C_0000UL)]
    [InlineData("\n0001000b000c0000", 0UL)]
    [InlineData(" 1000b000c0000", 0UL)]
    public void A_third_word_announces_the_format_of_the_engines_files(string rest, ulong format)
    {
        var versions = new PeerVersions(7, 6) { FileFormat = format };

        Assert.Equal(versions, VersionLine.Split($"http://a\ncluster-version 7 6{rest}").Versions);
        Assert.Equal(("http://a", versions), VersionLine.Split(VersionLine.Append("http://a", versions, "\nlast")));
    }

    [Fact]
    public void The_announcement_follows_the_first_url_and_displaces_those_that_do_not_fit() => Assert.Equal(
        "http://a\ncluster-version 2 1",
        VersionLine.Append("http://a\n" + new string('b', PeerLimits.TextBytesMax - 10), new PeerVersions(2, 1)));

    private static async Task CreateAtVersion1Async(ServerOptions options)
    {
        var note = MemberMetadata.Initial(options, snapshot: null);
        note.Save(options.DataPath);
        var transport = new PeerTransport(
            new() { ClusterId = note.ClusterId, Node = note.Node, Peers = [], AdvertiseClientUrls = [] },
            NullLogger<PeerTransport>.Instance, TimeProvider.System);
        await using var node = KvorumNode.Open(
            NodeSettings.Of(options, note) with { SupportedVersion = 1 }, transport, TimeProvider.System,
            NullLoggerFactory.Instance);
        await node.ProposeAsync(new Kv.Put("k"u8.ToArray(), default), TimeSpan.FromSeconds(30), Cancel);
    }

    private static async Task<string> PostAsync(TestCluster cluster, string path, int status, string json = "")
    {
        using var request = new HttpRequestMessage(HttpMethod.Post, cluster.Url(1, path));
        request.Content = new StringContent(json, null, "application/json");
        using var response = await cluster.Http.SendAsync(request, Cancel);
        var body = await response.Content.ReadAsStringAsync(Cancel);
        Assert.True(status == (int)response.StatusCode, body);
        return body;
    }
}
