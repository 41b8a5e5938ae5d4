using Kvorum.Client;

namespace Kvorum.SystemTests;

/// <summary>Today's program and the released ones, in 256 MiB, on a prefix that is larger than one response.</summary>
[Trait("Campaign", "sample")]
public sealed class SmallClientTests
{
    private const int Keys = 780;

    /// <summary>The heap of a container with 256 MiB.</summary>
    private static readonly Dictionary<string, string> Small = new() { ["DOTNET_GCHeapHardLimit"] = "C000000" };

    [Fact]
    public async Task A_client_with_256_MiB_lists_large_values()
    {
        using var cluster = Cluster.Start(1, Small);
        var url = (await cluster.LeaderAsync()).ClientUrl;
        using var client = new KvorumClient($"{url}");
        var (value, revision) = (new string('x', 100_000), 0L);
        foreach (var keys in Enumerable.Range(0, Keys).Chunk(10))
        {
            var puts = new Transaction().Then([.. keys.Select(key => Step.Put($"shop/{key}", value))]);
            revision = (await client.CommitAsync(puts)).Revision;
        }

        await client.PutAsync("shop/0", "changed");
        foreach (var program in (string[])[KvorumProcess.Binary, await ReleasedBuild.ProgramAsync()])
        {
            Assert.Equal(Keys + 1, await CountAsync(program, "get shop/ --prefix --output json"));
            Assert.Equal(700 + 1, await CountAsync(program, "get shop/ --prefix --limit 700 --output json"));
            var undo = $"undo --prefix shop/ --to {revision} --dry-run --output json";
            Assert.Equal(1, await CountAsync(program, undo));
        }

        // Counts the lines with a key or the right count, outside this process, which would hold all of the output.
        async Task<int> CountAsync(string program, string line)
        {
            var script = $"set -o pipefail; \"$0\" {line} --endpoints {url} --timeout 60s | grep -cE \"$1\"";
            using var run = KvorumProcess.Start(
                "bash", ["-c", script, program, $"shop/[0-9]|count.: {Keys},"], Small);
            Assert.True(await run.WaitForExitAsync(2 * Wait.Usual) == 0, $"{program} {line}: {run.Errors}");
            return int.Parse(run.Output, provider: null);
        }
    }
}
