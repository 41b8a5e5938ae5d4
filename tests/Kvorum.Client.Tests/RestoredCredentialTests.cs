using System.Net;
using System.Text.Json.Nodes;

namespace Kvorum.Client.Tests;

[Trait("Campaign", "sample")]
public sealed class RestoredCredentialTests : IDisposable
{
    private readonly HttpClient _http = new(new SocketsHttpHandler { UseProxy = false });
    private readonly TemporaryDirectory _files = new();

    [Theory]
    [InlineData(Recovery.Restore)]
    [InlineData(Recovery.Empty)]
    public Task A_jwt_ends_with_its_cluster(Recovery how)
    {
        File.WriteAllText(_files.At("key"), new string('s', 64));
        return Cluster.RunAsync(1, async cluster =>
        {
            var node = await cluster.LeaderAsync();
            await AddRootAsync(node);
            var backup = await cluster.BackUpAsync();
            var token = await EnableAsync(node);
            Assert.Equal(HttpStatusCode.NotFound, await ReadAsync(node, token));

            await cluster.RecoverAsync(how, backup);
            await (how is Recovery.Empty ? AddRootAsync(node) : Task.CompletedTask);

            Assert.Equal(HttpStatusCode.NotFound, await ReadAsync(node, await EnableAsync(node)));
            Assert.Equal(HttpStatusCode.Unauthorized, await ReadAsync(node, token));
        }, "--bcrypt-cost", "4", "--auth-token", $"jwt,sign-method=HS256,priv-key={_files.At("key")}");
    }

    [Fact]
    public Task A_forced_cluster_ends_tokens_and_locks() => Cluster.RunAsync(2, async cluster =>
    {
        var node = await cluster.LeaderAsync();
        await AddRootAsync(node);
        var token = await EnableAsync(node);
        using var client = new KvorumClient(
            new KvorumClientOptions { Endpoints = [new(node.ClientUrl)], User = "root", Password = "pw" });
        await using var held = await new DistributedLock(client, "lock", TimeSpan.FromMinutes(10)).AcquireAsync();
        cluster.Nodes.ToList().ForEach(one => one.Kill());

        node.CommandLine = [KvorumProcess.Binary, .. node.Arguments, "--force-new-cluster"];
        node.Start();

        await Wait.UntilAsync("the loss of the lock", Wait.Usual, () => held.Lost.IsCancellationRequested);
        Assert.Equal(HttpStatusCode.Unauthorized, await ReadAsync(node, token));
    }, "--bcrypt-cost", "4");

    public void Dispose()
    {
        _http.Dispose();
        _files.Dispose();
    }

    private async Task AddRootAsync(ClusterNode node)
    {
        await PostAsync(node, "user/add", new { name = "root", password = "pw" });
        await PostAsync(node, "user/grant", new { user = "root", role = "root" });
    }

    /// <returns>A token of root.</returns>
    private async Task<string> EnableAsync(ClusterNode node)
    {
        await PostAsync(node, "enable", new { });
        return $"{(await PostAsync(node, "authenticate", new { name = "root", password = "pw" }))?["token"]}";
    }

    private async Task<JsonNode?> PostAsync(ClusterNode node, string call, object body)
    {
        using var response = await _http.PostAsJsonAsync($"{node.ClientUrl}/v3/auth/{call}", body);
        return await response.EnsureSuccessStatusCode().Content.ReadFromJsonAsync<JsonNode>();
    }

    private async Task<HttpStatusCode> ReadAsync(ClusterNode node, string token)
    {
        using var request = new HttpRequestMessage(HttpMethod.Get, $"{node.ClientUrl}/v1/kv/missing");
        request.Headers.Authorization = new("Bearer", token);
        using var response = await _http.SendAsync(request);
        return response.StatusCode;
    }
}
