using System.Text.RegularExpressions;

namespace Kvorum.Client.Tests;

/// <summary>Scans that go beyond their first page, and so are streamed where the server can.</summary>
[Trait("Campaign", "sample")]
public sealed class ScanTests
{
    private const int Keys = 3_000;

    [Fact]
    public Task A_streamed_scan_keeps_its_revision_when_its_node_dies() => Cluster.RunAsync(3, async cluster =>
    {
        await cluster.LeaderAsync();
        using var client = ClusterFixture.Connect(cluster);
        await FillAsync(client, valueBytes: 12_000); // More than the buffers between the two ends can take.
        var seen = new List<string>();
        await foreach (var item in client.ScanAsync(KeyRange.Prefix("k/")))
        {
            seen.Add($"{item.Key}");
            if (seen.Count == 1_010)
            {
                using var http = new HttpClient();
                var pages = await Task.WhenAll(
                    cluster.Nodes.Select(node => http.GetStringAsync($"{node.ClientUrl}/metrics")));
                var streaming = Assert.Single(cluster.Nodes.Where((_, i) =>
                    Regex.IsMatch(pages[i], "grpc_server_started_total.*\"RangeStream\".* 1\n")));
                await client.DeleteAsync(KeyRange.Prefix("k/2"));
                streaming.Kill();
            }
        }

        Assert.Equal(Enumerable.Range(0, Keys).Select(key => $"k/{key:d4}"), seen);
    });

    [Fact]
    public async Task A_server_without_the_stream_is_read_in_pages()
    {
        using var etcd = await EtcdProcess.StartAsync();
        using var client = new KvorumClient(etcd.ClientUrl);
        await FillAsync(client, valueBytes: 1);

        Assert.Equal(
            Enumerable.Range(0, Keys).Select(key => $"k/{key:d4}"),
            await client.ScanAsync(KeyRange.Prefix("k/")).Select(item => $"{item.Key}").ToListAsync());
    }

    private static async Task FillAsync(KvorumClient client, int valueBytes)
    {
        foreach (var keys in Enumerable.Range(0, Keys).Chunk(100))
        {
            await client.CommitAsync(
                new Transaction().Then([.. keys.Select(key => Step.Put($"k/{key:d4}", new byte[valueBytes]))]));
        }
    }
}
