using System.Text.Json;

namespace Kvorum.SystemTests;

/// <summary>
/// Programs that choose a leader among themselves over etcd's JSON interface alone: a lease, a transaction that creates
/// a key under it, renewals.
/// </summary>
[Trait("Campaign", "long")]
public sealed class JsonLeaderTests
{
    private const string Key = "bGVhZGVy"; // "leader"
    private const int TtlSeconds = 6;

    private static readonly TimeSpan RenewalPeriod = TimeSpan.FromSeconds(1);

    [Fact]
    public Task An_elected_client_outlasts_the_clusters_leader_and_is_replaced_when_it_dies() =>
        Cluster.RunAsync(3, async cluster =>
        {
            var killed = await cluster.LeaderAsync();
            var first = await GrantAsync(cluster);
            Assert.True(await TryLeadAsync(cluster, first));
            using var dies = new CancellationTokenSource();
            var renewals = RenewAsync(cluster, first, dies.Token);
            var second = await GrantAsync(cluster);
            Assert.False(await TryLeadAsync(cluster, second));

            killed.Kill();
            var clock = System.Diagnostics.Stopwatch.StartNew();
            while (clock.Elapsed < TimeSpan.FromSeconds(TtlSeconds + 2))
            {
                Assert.False(await TryLeadAsync(cluster, second), "Its lease was renewed, but its key is gone.");
                await AskAsync(cluster, "lease/keepalive", $$"""{"ID":"{{second}}"}""");
                await Task.Delay(RenewalPeriod);
            }

            await dies.CancelAsync();
            await renewals;
            await Wait.UntilAsync("the next leader", Wait.Usual, async () =>
            {
                await AskAsync(cluster, "lease/keepalive", $$"""{"ID":"{{second}}"}""");
                return await TryLeadAsync(cluster, second);
            });
        });

    private static async Task<string> GrantAsync(Cluster cluster)
    {
        var granted = await AskAsync(cluster, "lease/grant", $$"""{"TTL":{{TtlSeconds}}}""");
        return granted.GetProperty("ID").GetString() ?? "";
    }

    private static async Task<bool> TryLeadAsync(Cluster cluster, string lease)
    {
        var answer = await AskAsync(
            cluster, "kv/txn",
            $$$"""
            {"compare":[{"key":"{{{Key}}}","target":"CREATE","create_revision":"0"}],
             "success":[{"request_put":{"key":"{{{Key}}}","value":"","lease":"{{{lease}}}"}}],
             "failure":[{"request_range":{"key":"{{{Key}}}"}}]}
            """);
        return answer.TryGetProperty("succeeded", out _)
            || answer.GetProperty("responses")[0].GetProperty("response_range").GetProperty("kvs")[0]
                .GetProperty("lease").GetString() == lease; // An answer that was lost: it leads already.
    }

    private static async Task RenewAsync(Cluster cluster, string lease, CancellationToken dies)
    {
        while (!dies.IsCancellationRequested)
        {
            await AskAsync(cluster, "lease/keepalive", $$"""{"ID":"{{lease}}"}""");
            await Task.Delay(RenewalPeriod, dies).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    /// <summary>Asks one node after the other until one answers.</summary>
    private static async Task<JsonElement> AskAsync(Cluster cluster, string path, string body)
    {
        var answer = "";
        await Wait.UntilAsync($"an answer to {path}", Wait.Usual, async () =>
        {
            foreach (var node in cluster.Nodes)
            {
                (var status, answer) = await node.SendAsync(
                    HttpMethod.Post, $"/v3/{path}", body, timeout: TimeSpan.FromSeconds(2));
                if (status == 200)
                {
                    return true;
                }
            }

            return false;
        });
        return JsonElement.Parse(answer);
    }
}
