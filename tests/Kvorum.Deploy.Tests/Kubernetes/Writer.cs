using Kvorum.Client;

namespace Kvorum.Deploy.Tests.Kubernetes;

/// <summary>Writes new keys to a release throughout a step. Every write must succeed.</summary>
internal sealed class Writer(Release release)
{
    private static readonly TimeSpan Pace = TimeSpan.FromMilliseconds(200);

    private int _count;

    public async Task DuringAsync(Func<Task> step)
    {
        using var client = new KvorumClient(release.Options);
        var running = step();
        do
        {
            await client.PutAsync($"key/{_count++}", "x");
            await running.WaitAsync(Pace).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
        while (!running.IsCompleted);

        await running;
    }

    public async Task AssertEveryPodHasAllAsync(int pods)
    {
        Assert.NotEqual(0, _count);
        foreach (var endpoint in release.Options.Endpoints.Take(pods))
        {
            using var client = new KvorumClient(release.Options with { Endpoints = [endpoint] });
            Assert.Equal(_count, await client.CountAsync(KeyRange.Prefix("key/")));
        }
    }
}
