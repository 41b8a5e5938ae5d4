using System.Buffers;
using System.Buffers.Binary;
using System.Net;
using System.Net.Security;
using System.Runtime.CompilerServices;
using Google.Protobuf;
using Kvorum.Protocol.Grpc;
using V3 = Kvorum.Protocol.Etcd;

namespace Kvorum.Benchmarks;

/// <summary>One user's gRPC calls to Kvorum or etcd. It never retries, so every refusal shows.</summary>
/// <param name="timeout">Of each call; by default none.</param>
internal sealed class TenantCaller(
    string url, string token, TimeSpan? timeout = null, SslClientAuthenticationOptions? tls = null) : IDisposable
{
    private readonly HttpMessageInvoker _http = new(new SocketsHttpHandler
    {
        UseProxy = false,
        EnableMultipleHttp2Connections = true,
        SslOptions = tls,
    });

    public static bool IsFailure(Exception e) => e is HttpRequestException or IOException or OperationCanceledException;

    public static ByteString Bytes(string text) => ByteString.CopyFromUtf8(text);

    public static ByteString EndOf(string prefix) => Bytes(prefix[..^1] + (char)(prefix[^1] + 1));

    /// <summary>The same user on a connection of its own.</summary>
    public TenantCaller ConnectAgain() => new(url, token, timeout, tls);

    public async Task<V3.RangeResponse> GetAsync(string key) =>
        V3.RangeResponse.Parser.ParseFrom(await CallAsync("KV/Range", new V3.RangeRequest { Key = Bytes(key) }));

    /// <param name="isRetryable">It opens a session, which a Kvorum node must remember.</param>
    public Task PutAsync(string key, ByteString value, bool isRetryable = false, long lease = 0) => CallAsync(
        "KV/Put", new Frames([new V3.PutRequest { Key = Bytes(key), Value = value, Lease = lease }]), isRetryable);

    /// <summary>Sends the request in pieces, with a pause after each.</summary>
    public Task PutSlowlyAsync(string key, ByteString value, int pieceBytes, TimeSpan pause) => CallAsync(
        "KV/Put",
        new Frames([new V3.PutRequest { Key = Bytes(key), Value = value }]) { PieceBytes = pieceBytes, Pause = pause });

    public async Task<long> GrantAsync(long seconds) => V3.LeaseGrantResponse.Parser
        .ParseFrom(await CallAsync("Lease/LeaseGrant", new V3.LeaseGrantRequest { TTL = seconds })).ID;

    /// <summary>Renews the leases on a new stream.</summary>
    public Task RenewAsync(IEnumerable<long> leases) => CallAsync(
        "Lease/LeaseKeepAlive", new Frames(leases.Select(lease => new V3.LeaseKeepAliveRequest { ID = lease })));

    /// <returns>The first message of the response.</returns>
    public Task<byte[]> CallAsync(string method, IMessage request) => CallAsync(method, new Frames([request]));

    /// <summary>Opens a watch stream, which lasts until the result is disposed.</summary>
    /// <exception cref="IOException">The node created none of the watchers.</exception>
    public async Task<IDisposable> WatchAsync(string key, int watchers)
    {
        using var limit = new CancellationTokenSource(timeout ?? Timeout.InfiniteTimeSpan);
        var create = new V3.WatchRequest { CreateRequest = new() { Key = Bytes(key) } };
        var response = await _http.SendAsync(
            Request("Watch/Watch", new Frames(Enumerable.Repeat(create, watchers))), limit.Token);
        try
        {
            var body = await response.Content.ReadAsStreamAsync(limit.Token);
            var hasCreated = false;
            for (var i = 0; i < watchers && await ReadMessageAsync(body, limit.Token) is { } message; i++)
            {
                hasCreated |= V3.WatchResponse.Parser.ParseFrom(message) is { Created: true, Canceled: false };
            }

            return hasCreated
                ? response
                : throw new IOException($"No watcher was created. {HeaderOf(response, GrpcText.MessageHeader)}");
        }
        catch
        {
            response.Dispose();
            throw;
        }
    }

    /// <summary>The responses of one watcher, on a new stream.</summary>
    public async IAsyncEnumerable<V3.WatchResponse> FollowAsync(
        V3.WatchCreateRequest create, [EnumeratorCancellation] CancellationToken cancel)
    {
        using var request = Request("Watch/Watch", new Frames([new V3.WatchRequest { CreateRequest = create }]));
        using var response = await _http.SendAsync(request, cancel);
        var body = await response.Content.ReadAsStreamAsync(cancel);
        while (await ReadMessageAsync(body, cancel) is { } message)
        {
            yield return V3.WatchResponse.Parser.ParseFrom(message);
        }
    }

    public void Dispose() => _http.Dispose();

    /// <returns>Null at the end of the stream.</returns>
    private static async Task<byte[]?> ReadMessageAsync(Stream body, CancellationToken cancel)
    {
        var header = new byte[GrpcFraming.HeaderBytes];
        if (await body.ReadAtLeastAsync(header, header.Length, throwOnEndOfStream: false, cancel) < header.Length)
        {
            return null;
        }

        var message = new byte[BinaryPrimitives.ReadInt32BigEndian(header.AsSpan(1))];
        await body.ReadExactlyAsync(message, cancel);
        return message;
    }

    private static string? HeaderOf(HttpResponseMessage response, string name) =>
        response.TrailingHeaders.TryGetValues(name, out var values) || response.Headers.TryGetValues(name, out values)
            ? GrpcText.Decode(values.First())
            : null;

    private async Task<byte[]> CallAsync(string method, Frames content, bool isRetryable = false)
    {
        using var limit = new CancellationTokenSource(timeout ?? Timeout.InfiniteTimeSpan);
        using var request = Request(method, content);
        if (timeout is { } deadline)
        {
            request.Headers.Add(GrpcText.TimeoutHeader, GrpcText.FormatTimeout(deadline));
        }

        if (isRetryable)
        {
            request.Headers.Add(KvorumMetadata.Session, $"{Guid.NewGuid():N}");
            request.Headers.Add(KvorumMetadata.Sequence, "1");
        }

        using var response = await _http.SendAsync(request, limit.Token);
        var body = await response.Content.ReadAsStreamAsync(limit.Token);
        var first = await ReadMessageAsync(body, limit.Token);
        await body.CopyToAsync(Stream.Null, limit.Token);
        return HeaderOf(response, GrpcText.StatusHeader) == "0" && first is not null
            ? first
            : throw new IOException($"{method}: {HeaderOf(response, GrpcText.MessageHeader)}");
    }

    private HttpRequestMessage Request(string method, Frames content) =>
        new(HttpMethod.Post, $"{url}/etcdserverpb.{method}")
        {
            Version = HttpVersion.Version20,
            VersionPolicy = HttpVersionPolicy.RequestVersionExact,
            Headers = { { "te", "trailers" }, { "token", token } },
            Content = content,
        };

    /// <summary>Unlike the framework's own content types, this one is sent while the responses are read.</summary>
    private sealed class Frames : HttpContent
    {
        private readonly ArrayBufferWriter<byte> _bytes = new();

        public Frames(IEnumerable<IMessage> messages)
        {
            Headers.ContentType = new(GrpcText.ContentType);
            foreach (var message in messages)
            {
                GrpcFraming.Write(_bytes, message);
            }
        }

        public int PieceBytes { get; init; } = int.MaxValue;

        public TimeSpan Pause { get; init; }

        protected override async Task SerializeToStreamAsync(Stream stream, TransportContext? context)
        {
            var rest = _bytes.WrittenMemory;
            for (; rest.Length > PieceBytes; rest = rest[PieceBytes..])
            {
                await stream.WriteAsync(rest[..PieceBytes]);
                await stream.FlushAsync();
                await Task.Delay(Pause);
            }

            await stream.WriteAsync(rest);
        }

        protected override bool TryComputeLength(out long length)
        {
            length = 0;
            return false;
        }
    }
}
