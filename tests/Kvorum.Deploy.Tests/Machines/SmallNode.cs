namespace Kvorum.Deploy.Tests.Machines;

/// <summary>A node on the memory engine, which the kernel limits to 256 MiB.</summary>
internal static class SmallNode
{
    private const double QuotaBytes = 96 << 20;
    private const int Overwrites = 300;
    private const int Keys = 10;

    /// <summary>Requires the quota for that limit, and overwrites a few keys with more data than fits.</summary>
    public static async Task OverwriteAsync(Site site, string url)
    {
        var quota = await site.UntilAsync(
            $"curl -fsS --max-time 60 {url}/metrics | awk '$1 == \"etcd_server_quota_backend_bytes\" {{ print $2 }}'");
        Assert.Equal(QuotaBytes, double.Parse(quota, provider: null));

        // The node may refuse a put while it drops history.
        await site.RunAsync("head --bytes 1000000 /dev/urandom > ../value");
        for (var put = 0; put < Overwrites; put++)
        {
            await site.UntilAsync($"curl -fsS --max-time 60 -X PUT --data-binary @../value {url}/v1/kv/{put % Keys}");
        }
    }
}
