using System.Net;
using System.Net.Sockets;
using Kvorum.RocksDb;

namespace Kvorum.SystemTests;

/// <summary>A node under a low limit of open files.</summary>
[Trait("Campaign", "sample")]
public sealed class OpenFilesTests
{
    private const int HardLimit = 512;

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData("memory")]
    [InlineData("rocksdb")]
    public async Task More_connections_than_descriptors_stop_neither_the_log_nor_doctor(string engine)
    {
        Assert.SkipWhen(engine == "rocksdb" && RocksLibrary.Missing is not null, "RocksDB is not installed.");
        string[] flags = ["--engine", engine, "--wal-segment-bytes", "256KiB", "--snapshot-log-bytes", "1MiB"];
        using var cluster = new Cluster(1, dataDirOf: null, flags);
        var node = cluster.Nodes[0];
        node.Launcher = ["sh", "-c", $"ulimit -Sn 300 && ulimit -Hn {HardLimit} && exec \"$@\"", "sh"];
        node.Start();
        await cluster.LeaderAsync();
        await node.PutAsync("first", "value");
        Assert.Contains($"process_max_fds {HardLimit}", (await node.SendAsync(HttpMethod.Get, "/metrics")).Body);

        List<Socket> held = [];
        try
        {
            await ConnectAsync(held, node.ClientUrl, "GET /version HTTP/1.1\r\nHost: localhost\r\n\r\n"u8.ToArray());
            await Wait.UntilAsync(
                "the finding", Wait.Usual, () => node.Log.Contains("connection-limit", StringComparison.Ordinal));
            using var doctor = await KvorumProcess.RunAsync(["doctor", "--endpoints", node.ClientUrl]);
            Assert.Contains($"its limit of {HardLimit} open files", doctor.Output);

            await ConnectAsync(held, node.PeerUrl, []);
            for (var i = 0; i < 16; i++)
            {
                await node.PutAsync("key", new string('x', 200_000)); // On the connection that came first.
            }

            await Wait.UntilAsync("the refusals in the log", Wait.Usual, () =>
                node.Log.Contains($"the limit of {HardLimit} open files", StringComparison.Ordinal));
            Assert.DoesNotContain("Too many open files", node.Log);
        }
        finally
        {
            held.ForEach(socket => socket.Dispose());
        }

        Assert.Equal(0, await node.StopAsync());
    }

    private static async Task ConnectAsync(List<Socket> held, string url, byte[] request)
    {
        for (var i = 0; i < HardLimit; i++)
        {
            held.Add(new Socket(SocketType.Stream, ProtocolType.Tcp));
            try
            {
                await held[^1].ConnectAsync(IPAddress.Loopback, new Uri(url).Port, Cancel);
                await held[^1].SendAsync(request, Cancel);
            }
            catch (SocketException)
            {
                // It was refused.
            }
        }
    }
}
