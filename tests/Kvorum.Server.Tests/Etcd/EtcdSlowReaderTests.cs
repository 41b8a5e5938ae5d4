using System.Globalization;
using System.Net;
using Google.Protobuf;
using Kvorum.Protocol.Etcd;
using Kvorum.Protocol.Grpc;
using Kvorum.Server.Tests.Hosting;
using static Kvorum.Server.Tests.Etcd.EtcdClient;

namespace Kvorum.Server.Tests.Etcd;

/// <summary>Callers that ask for much and read nothing.</summary>
public sealed class EtcdSlowReaderTests : IAsyncLifetime
{
    private const int ValueBytes = 1 << 20;
    private const int AnswersHeld = 4;

    private readonly TestCluster _cluster = new(nodes: 1);
    private EtcdClient _etcd = new(new Uri("http://unused"));

    public async ValueTask InitializeAsync()
    {
        await _cluster.StartAsync(_cluster.Options(1) with { AnswerBytesMax = AnswersHeld * (ValueBytes + 1024) });
        _etcd.Dispose();
        _etcd = new EtcdClient(_cluster.Url(1, "/"));
    }

    public async ValueTask DisposeAsync()
    {
        _etcd.Dispose();
        await _cluster.DisposeAsync();
    }

    [Fact]
    public async Task Answers_that_nobody_reads_take_no_more_memory_than_they_may()
    {
        await _etcd.PutAsync(new PutRequest { Key = Bytes("big"), Value = ByteString.CopyFrom(new byte[ValueBytes]) });
        await _etcd.PutAsync("small", "1");
        using var slow = new HttpClient(new SocketsHttpHandler { InitialHttp2StreamWindowSize = 65_535 });
        var unread = new List<HttpResponseMessage>();
        for (var i = 0; i < AnswersHeld; i++)
        {
            unread.Add(await AskAsync(slow));
        }

        Assert.All(unread, answer => Assert.False(answer.Headers.Contains(GrpcText.StatusHeader)));
        Assert.Equal(GrpcStatusCode.ResourceExhausted, (await FailureOfAsync(_etcd.GetAsync("big"))).Code);
        Assert.Single((await _etcd.GetAsync("small")).Kvs);

        // Two ways to make room: to read, and to go away.
        Assert.True((await unread[0].Content.ReadAsByteArrayAsync(GrpcClient.Cancel)).Length > ValueBytes);
        await UntilServedAsync();
        unread.Add(await AskAsync(slow));
        unread[1].Dispose();
        await UntilServedAsync();
        unread.ForEach(answer => answer.Dispose());
    }

    /// <summary>Each stream's events count twice, as such and as what is sent.</summary>
    [Fact]
    public async Task Unread_events_stay_within_their_memory_limit()
    {
        await _etcd.PutAsync(new PutRequest { Key = Bytes("big"), Value = ByteString.CopyFrom(new byte[ValueBytes]) });
        var streams = new List<GrpcStream<WatchResponse>>();
        for (var i = 0; i <= AnswersHeld / 2; i++)
        {
            var stream = await _etcd.WatchAsync();
            streams.Add(stream);
            var create = new WatchCreateRequest { Key = Bytes("big"), StartRevision = 1 };
            await stream.WriteAsync(new WatchRequest { CreateRequest = create });
            Assert.True((await stream.NextAsync()).Created);
            if (i < AnswersHeld / 2)
            {
                await _cluster.GetUntilAsync(1, "/metrics", page => UnreadBytes(page) > (i + 1) * 2 * ValueBytes);
            }
        }

        Assert.Equal(GrpcStatusCode.Unavailable, (await FailureOfAsync(streams[^1].NextAsync())).Code);
        Assert.Single((await streams[0].NextAsync()).Events); // Who reads after all has lost nothing.
        streams.ForEach(stream => stream.Dispose());
    }

    [Theory]
    [InlineData("/v1/kv/big")]
    [InlineData("/v1/kv?prefix=big")]
    public async Task Answers_over_http_that_nobody_reads_are_limited_too(string path)
    {
        await _etcd.PutAsync(new PutRequest { Key = Bytes("big"), Value = ByteString.CopyFrom(new byte[ValueBytes]) });
        using var slow = new HttpClient(new SocketsHttpHandler { InitialHttp2StreamWindowSize = 65_535 });
        var unread = new List<HttpResponseMessage>();
        for (var i = 0; i <= AnswersHeld; i++)
        {
            var request = new HttpRequestMessage(HttpMethod.Get, _cluster.Url(1, path))
            {
                Version = HttpVersion.Version20,
                VersionPolicy = HttpVersionPolicy.RequestVersionExact,
            };
            unread.Add(await slow.SendAsync(request, HttpCompletionOption.ResponseHeadersRead, GrpcClient.Cancel));
        }

        Assert.Equal(HttpStatusCode.OK, unread[0].StatusCode);
        Assert.Equal(HttpStatusCode.TooManyRequests, unread[^1].StatusCode);
        unread.ForEach(answer => answer.Dispose());
    }

    private static long UnreadBytes(string page)
    {
        const string Name = "\nkvorum_answers_unread_bytes ";
        var value = page[(page.IndexOf(Name, StringComparison.Ordinal) + Name.Length)..].Split('\n')[0];
        return long.Parse(value, CultureInfo.InvariantCulture);
    }

    /// <summary>The server hears a moment later that an answer was taken.</summary>
    private async Task UntilServedAsync()
    {
        using var patience = CancellationTokenSource.CreateLinkedTokenSource(GrpcClient.Cancel);
        patience.CancelAfter(Peers.TestNode.Patience);
        while (true)
        {
            try
            {
                Assert.Single((await _etcd.GetAsync("big")).Kvs);
                return;
            }
            catch (GrpcException refused) when (refused.Code is GrpcStatusCode.ResourceExhausted)
            {
                await Task.Delay(10, patience.Token);
            }
        }
    }

    /// <summary>Asks for the big value and reads the headers of the answer only.</summary>
    private Task<HttpResponseMessage> AskAsync(HttpClient client)
    {
        var message = new RangeRequest { Key = Bytes("big") }.ToByteArray();
        var request = new HttpRequestMessage(HttpMethod.Post, _cluster.Url(1, "/etcdserverpb.KV/Range"))
        {
            Content = new ByteArrayContent([0, 0, 0, 0, (byte)message.Length, .. message])
            {
                Headers = { { "Content-Type", GrpcText.ContentType } },
            },
            Version = HttpVersion.Version20,
            VersionPolicy = HttpVersionPolicy.RequestVersionExact,
        };
        return client.SendAsync(request, HttpCompletionOption.ResponseHeadersRead, GrpcClient.Cancel);
    }
}
