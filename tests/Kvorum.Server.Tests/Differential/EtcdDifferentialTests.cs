using System.Globalization;
using System.Text;
using Google.Protobuf;
using Kvorum.Server.Tests.Hosting;

namespace Kvorum.Server.Tests.Differential;

/// <summary>
/// etcd itself and Kvorum get the same random requests: their answers are equal, field by field.
/// </summary>
[Trait("Campaign", "sample")]
public sealed class EtcdDifferentialTests
{
    private const int SequenceLength = 100;

    /// <remarks>
    /// Of three nodes a follower is asked. KVORUM_ETCD_SEED is the first seed, KVORUM_ETCD_REQUESTS how many requests
    /// there are; a failure names the seed of its sequence.
    /// </remarks>
    [Theory]
    [InlineData("3.4", 1, 7_000)]
    [InlineData("3.5", 1, 7_000)]
    [InlineData("3.4", 3, 3_000)]
    [InlineData("3.5", 3, 3_000)]
    public async Task The_same_requests_get_the_same_answers_as_from_etcd(string version, int nodes, int requests)
    {
        using var right = await EtcdProcess.StartVersionAsync(version);
        await using var cluster = new TestCluster(nodes);
        for (var node = 1; node <= nodes; node++)
        {
            // The shortest lease follows the election timeout, which must therefore be etcd's.
            await cluster.StartAsync(
                cluster.Options(node) with { ElectionTimeout = TimeSpan.FromSeconds(1), RequestTimeout = Wait.Usual });
        }

        await cluster.GetUntilAsync(nodes, "/readyz", 200);
        await cluster.SettledAsync();
        var leader = cluster.Servers.FindIndex(server => server.Node.Status.Leader == server.Node.Status.Node);
        using var etcd = new ComparedServer("etcd", right.Url, version == "3.5");
        using var kvorum = new ComparedServer("Kvorum", cluster.Url(1 + ((leader + 1) % nodes), "/"), version == "3.5");
        var comparison = new Comparison([etcd, kvorum]);
        var started = TimeProvider.System.GetTimestamp();
        requests = Setting("KVORUM_ETCD_REQUESTS", requests);
        var first = Setting("KVORUM_ETCD_SEED", version == "3.4" ? 1 : 1_001);
        for (var seed = first; comparison.Requests < requests; seed++)
        {
            var sequence = new RequestGenerator(seed).Sequence(SequenceLength);
            if (await comparison.PlayAsync(sequence) is { } difference)
            {
                Assert.Fail(await ShrinkAsync(comparison, sequence, difference, seed));
            }
        }

        TestContext.Current.TestOutputHelper?.WriteLine(
            $"{comparison.Requests} requests in {TimeProvider.System.GetElapsedTime(started).TotalSeconds:F1} s");
    }

    private static int Setting(string name, int otherwise) =>
        int.TryParse(Environment.GetEnvironmentVariable(name), CultureInfo.InvariantCulture, out var value)
            ? value
            : otherwise;

    /// <summary>Takes away what the difference does not need, as long as there is one.</summary>
    private static async Task<string> ShrinkAsync(
        Comparison comparison, IReadOnlyList<IMessage> sequence, string difference, int seed)
    {
        var first = difference;
        var shrinking = new SequenceShrinker(async candidate =>
        {
            var found = await comparison.PlayAsync(candidate);
            if (found is null)
            {
                return false;
            }

            difference = found;
            return true;
        });
        var shortest = await shrinking.ShrinkAsync(sequence);
        var text = new StringBuilder($"Seed {seed} (KVORUM_ETCD_SEED={seed} plays it first). These requests:\n");
        foreach (var request in shortest)
        {
            text.Append("  ").AppendLine(MessageTree.Text(request));
        }

        return text.Append("Expected the same answers, found ones that differ:\n").Append(difference)
            .Append("\nBefore it was shortened:\n").Append(first).ToString();
    }
}
