using System.Net.Sockets;
using System.Text;
using System.Text.Json;
using Kvorum.Server.Tests.Hosting;

namespace Kvorum.Server.Tests.Etcd;

/// <summary>Reads JSON streams as etcd3gw does: every HTTP chunk is parsed as one message.</summary>
public sealed class EtcdChunkTests
{
    [Theory]
    [InlineData("watch", """{"create_request":{"key":"ZS8x","start_revision":1}}""", 2)]
    [InlineData("election/observe", """{"name":"ZQ=="}""", 1)]
    [InlineData("lease/keepalive", """{"ID":1}{"ID":2}{"ID":3}""", 3)]
    [InlineData("maintenance/snapshot", "{}", 3)]
    public async Task Each_message_of_a_stream_is_one_chunk(string route, string body, int messages)
    {
        await using var cluster = new TestCluster(nodes: 1);
        await cluster.StartAllAsync();
        using var etcd = new EtcdClient(cluster.Url(1, "/"));
        await etcd.PutAsync("e/1", new string('v', 200_000));

        using var patience = new CancellationTokenSource(Peers.TestNode.Patience);
        using var client = new TcpClient("127.0.0.1", cluster.ClientPort(1));
        using var reader = new StreamReader(client.GetStream(), Encoding.Latin1);
        var request = $"POST /v3/{route} HTTP/1.1\r\nHost: a\r\nContent-Length: {body.Length}\r\n\r\n{body}";
        await client.GetStream().WriteAsync(Encoding.ASCII.GetBytes(request), patience.Token);
        while (await reader.ReadLineAsync(patience.Token) is { Length: > 0 })
        {
            // The headers.
        }

        for (var i = 0; i < messages; i++)
        {
            var chunk = new char[Convert.ToInt32(await reader.ReadLineAsync(patience.Token), 16) + "\r\n".Length];
            await reader.ReadBlockAsync(chunk, patience.Token);
            using var message = JsonDocument.Parse(chunk);
            Assert.True(message.RootElement.TryGetProperty("result", out _));
            Assert.EndsWith("}\n\r\n", new string(chunk));
        }
    }
}
