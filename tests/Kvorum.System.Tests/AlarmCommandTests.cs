namespace Kvorum.SystemTests;

/// <summary>Alarms, quotas and peer URLs as an operator meets them.</summary>
[Trait("Campaign", "sample")]
public sealed class AlarmCommandTests
{
    [Fact]
    public Task An_alarm_is_shown_and_cleared_without_etcdctl() => Cluster.RunAsync(1, async cluster =>
    {
        var node = await cluster.LeaderAsync();
        Assert.Contains("History reaches back to revision 1", await RunAsync("status"), StringComparison.Ordinal);
        await RaiseAsync("NOSPACE");
        await RaiseAsync("CORRUPT");
        await Wait.UntilAsync("the alarms in the status", Wait.Usual, async () =>
            (await RunAsync("status", "--output=simple")).EndsWith("alarm NOSPACE+CORRUPT", StringComparison.Ordinal));
        Assert.StartsWith("NOSPACE of member 0000", await RunAsync("alarm", "list"), StringComparison.Ordinal);
        Assert.Contains("Cleared CORRUPT", await RunAsync("alarm", "disarm"), StringComparison.Ordinal);
        Assert.Equal("No alarm is active.", await RunAsync("alarm", "list"));

        await RaiseAsync("NOSPACE");
        const string One = """{"alarms":[{"alarm":"NOSPACE","name":null,"id":"0000000000000000"}]}""";
        Assert.Equal((200, One), await node.SendAsync(HttpMethod.Get, "/v1/alarms"));
        Assert.Equal((200, One), await node.SendAsync(HttpMethod.Post, "/v1/alarms/disarm"));
        await node.PutAsync("key", "value");

        Task RaiseAsync(string alarm) =>
            node.SendAsync(HttpMethod.Post, "/v3/maintenance/alarm", $$"""{"action":"ACTIVATE","alarm":"{{alarm}}"}""");

        async Task<string> RunAsync(params string[] arguments)
        {
            using var process = await KvorumProcess.RunAsync([.. arguments, $"--endpoints={node.ClientUrl}"]);
            Assert.True(process.ExitCode == 0, process.Errors);
            return process.Output.Trim();
        }
    });

    [Fact]
    public Task A_peer_url_is_updated_over_http() => Cluster.RunAsync(1, async cluster =>
    {
        var node = await cluster.LeaderAsync();
        var url = node.PeerUrl.Replace("http:", "https:", StringComparison.Ordinal);
        using var http = new HttpClient(new SocketsHttpHandler { UseProxy = false });

        Assert.Equal(200, await UpdateAsync("n1", url));
        Assert.Equal(404, await UpdateAsync("n9", url));
        Assert.Equal(400, await UpdateAsync("n1", "nowhere"));
        Assert.Contains(url, (await node.SendAsync(HttpMethod.Get, "/v1/members")).Body, StringComparison.Ordinal);

        async Task<int> UpdateAsync(string name, string peerUrl)
        {
            using var body = new StringContent($$"""{"peerUrl":"{{peerUrl}}"}""", null, "application/json");
            using var response = await http.PostAsync(new Uri($"{node.ClientUrl}/v1/members/{name}/update"), body);
            return (int)response.StatusCode;
        }
    });

    [Fact]
    public async Task A_quota_that_memory_cannot_hold_is_reduced_with_a_warning()
    {
        using var cluster = Cluster.Start(
            1, new() { ["DOTNET_GCHeapHardLimit"] = "C000000" }, "--quota-backend-bytes=2GiB");
        var node = await cluster.LeaderAsync();

        // The reduction depends on the cluster version, which a new cluster raises after its first election.
        await Wait.UntilAsync("the reduced quota", Wait.Usual, async () =>
        {
            var (_, status) = await node.SendAsync(HttpMethod.Get, "/");
            return status.Contains($"\"engine_bytes_max\":{120 << 20}", StringComparison.Ordinal);
        });
        await Wait.UntilAsync("the warning", Wait.Usual, () =>
            Task.FromResult(node.Log.Contains($"Using --quota-backend-bytes {120 << 20}", StringComparison.Ordinal)));
    }
}
