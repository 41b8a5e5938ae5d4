using System.Net;
using Kvorum.Server.Tests.Hosting;

namespace Kvorum.Server.Tests.Rest;

[Trait("Campaign", "sample")]
public class LongListTests
{
    private const string Item = "item-000000000000001";

    [Fact]
    public async Task A_new_cluster_takes_ten_thousand_appends_within_a_quota_of_ten_megabytes()
    {
        var cancel = TestContext.Current.CancellationToken;
        await using var cluster = new TestCluster(nodes: 1);
        await cluster.StartAsync(cluster.Options(1) with { EngineBytesMax = 10_000_000 });
        await cluster.GetUntilAsync(1, "/readyz", 200);
        var list = cluster.Url(1, "/keys/a");
        var clients = new ParallelOptions { MaxDegreeOfParallelism = 32, CancellationToken = cancel };
        await Parallel.ForAsync(0, 10_000, clients, async (_, token) =>
        {
            using var response = await cluster.Http.PostAsJsonAsync(list, new { type = "APPEND", value = Item }, token);
            Assert.Equal(HttpStatusCode.NoContent, response.StatusCode);
        });

        Assert.Equal(Enumerable.Repeat(Item, 10_000), await cluster.Http.GetFromJsonAsync<string[]>(list, cancel));
        using var put = await cluster.Http.PutAsJsonAsync(cluster.Url(1, "/v1/kv/b"), 1, cancel);
        Assert.True(put.IsSuccessStatusCode);
    }
}
