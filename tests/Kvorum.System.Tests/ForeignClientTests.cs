using System.Diagnostics;
using System.Text.Json;

namespace Kvorum.SystemTests;

/// <summary>Programs written for etcd, in other languages, on real nodes.</summary>
public sealed class ForeignClientTests
{
    private const string Python = "/usr/bin/python3";

    [Fact]
    [Trait("Campaign", "sample")]
    public async Task The_python_client_works_through_a_follower()
    {
        Assert.SkipUnless(await HasPythonClientAsync(), "python3-etcd3 (a Debian package) is not installed.");
        await Cluster.RunAsync(3, async cluster =>
        {
            var node = await cluster.FollowerAsync();
            var script = Path.Combine(AppContext.BaseDirectory, "Foreign", "etcd3_client.py");
            using var client = KvorumProcess.Start(
                Python, [script, new Uri(node.ClientUrl).Authority], new Dictionary<string, string>());
            var exit = await client.WaitForExitAsync(2 * Wait.Usual);
            Assert.True(exit == 0, $"{exit} after {client.Output}\n{client.Errors}");
            Assert.EndsWith("\nok", client.Output, StringComparison.Ordinal);
        });
    }

    /// <summary>
    /// The tokens that live for two seconds in this line of the list belong to users, which are not there yet.
    /// </summary>
    [Fact]
    [Trait("Campaign", "sample")]
    public async Task A_member_that_never_comes_is_added_updated_and_removed_while_another_is_paused()
    {
        EtcdCtl.Require();
        await Cluster.RunAsync(3, async cluster =>
        {
            await cluster.LeaderAsync();
            var paused = await cluster.FollowerAsync();
            paused.Pause();
            try
            {
                // etcdctl 3.4 gets a node's local list of members, and only the node that made a change surely has it.
                string[] awake = [cluster.Nodes.First(node => node != paused).ClientUrl];
                var added = await AskAsync("member", "add", "never", "--peer-urls=http://127.0.0.1:1");
                var id = added.Split(' ', StringSplitOptions.RemoveEmptyEntries)[1]; // Padded when it is short.
                await AskAsync("member", "update", id, "--peer-urls=http://127.0.0.1:2");
                Assert.Contains("http://127.0.0.1:2", await AskAsync("member", "list"), StringComparison.Ordinal);
                await AskAsync("put", "k", "with one away and one that never came");
                await AskAsync("member", "remove", id);
                Assert.DoesNotContain(id, await AskAsync("member", "list"), StringComparison.Ordinal);
                Assert.Equal("with one away and one that never came", await AskAsync("get", "k", "--print-value-only"));

                Task<string> AskAsync(params string[] arguments) => EtcdCtl.RunAsync(awake, arguments);
            }
            finally
            {
                paused.Continue();
            }

            var leader = await cluster.LeaderAsync();
            await Wait.UntilAsync("the one that was paused", Wait.Usual, async () =>
                (await paused.StateAsync())?.LastLogIndex == (await leader.StateAsync())?.LastLogIndex);
        });
    }

    /// <summary>etcdctl is the Go client with a command line.</summary>
    [Fact]
    [Trait("Campaign", "sample")]
    public async Task The_go_client_finds_all_nodes_mirrors_keeps_alive_and_never_sees_time_go_back()
    {
        EtcdCtl.Require();
        await Cluster.RunAsync(3, async cluster =>
        {
            await cluster.LeaderAsync();
            var all = cluster.Nodes.Select(node => node.ClientUrl).ToArray();
            var found = await EtcdCtl.RunAsync([all[1]], "endpoint", "status", "--cluster");
            Assert.All(all, url => Assert.Contains(url, found, StringComparison.Ordinal));

            // Asked whether it still lives every second, for as long as the test takes.
            using var mirror = EtcdCtl.Start(
                [all[0]], "make-mirror", "--prefix=from/", "--dest-prefix=to/", "--keepalive-time=1s", all[2]);
            await EtcdCtl.RunAsync(all, "put", "from/first", "0");
            var last = 0L;
            var clock = Stopwatch.StartNew();
            for (var i = 1; clock.Elapsed < TimeSpan.FromSeconds(4); i++)
            {
                await EtcdCtl.RunAsync([all[i % 3]], "put", "from/k", $"{i}");
                var json = await EtcdCtl.RunAsync([all[(i + 1) % 3]], "get", "from/k", "-w", "json");
                using var answer = JsonDocument.Parse(json);
                var revision = answer.RootElement.GetProperty("header").GetProperty("revision").GetInt64();
                Assert.True(revision > last, $"Revision {revision} after {last}.");
                last = revision;
            }

            await EtcdCtl.RunAsync(all, "del", "from/first");
            await EtcdCtl.RunAsync(all, "put", "from/last", "1");
            await Wait.UntilAsync("the last key in the mirror", Wait.Usual, async () =>
                await EtcdCtl.RunAsync(all, "get", "to/last", "--print-value-only") == "1");
            Assert.Equal("", await EtcdCtl.RunAsync(all, "get", "to/first"));
            Assert.Equal(
                await EtcdCtl.RunAsync(all, "get", "from/k", "--print-value-only"),
                await EtcdCtl.RunAsync(all, "get", "to/k", "--print-value-only"));
            Assert.False(mirror.HasExited, mirror.Errors);
        });
    }

    private static async Task<bool> HasPythonClientAsync()
    {
        if (!File.Exists(Python))
        {
            return false;
        }

        using var process = KvorumProcess.Start(Python, ["-c", "import etcd3"], new Dictionary<string, string>());
        return await process.WaitForExitAsync(Wait.Usual) == 0;
    }
}
