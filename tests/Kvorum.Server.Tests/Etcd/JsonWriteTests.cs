using System.IO.Pipelines;
using Kvorum.Server.Api.Etcd.Json;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;

namespace Kvorum.Server.Tests.Etcd;

/// <summary>A write of the JSON gateway that is cancelled while it waits for its client to read.</summary>
public sealed class JsonWriteTests
{
    private readonly Connection _connection = new();

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Over_HTTP_1_it_aborts_the_connection_unless_the_client_has_half_closed(bool isHalfClosed)
    {
        using var cancel = new CancellationTokenSource();
        _connection.RequestAborted = isHalfClosed ? cancel.Token : CancellationToken.None;
        var write = WriteAsync(HttpProtocol.Http11, cancel.Token);

        await cancel.CancelAsync();

        Assert.Equal(!isHalfClosed, _connection.IsAborted);
        Assert.True(_connection.Pipe.Reader.TryRead(out var read));
        Assert.False(write.IsCompleted);
        _connection.Pipe.Reader.AdvanceTo(read.Buffer.End);
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => write);
    }

    [Fact]
    public async Task Over_HTTP_2_it_ends_although_the_client_never_reads()
    {
        using var cancel = new CancellationTokenSource();
        _connection.RequestAborted = cancel.Token;
        var write = WriteAsync(HttpProtocol.Http2, cancel.Token);
        Assert.False(write.IsCompleted);

        await cancel.CancelAsync();

        await Assert.ThrowsAnyAsync<OperationCanceledException>(
            () => write.WaitAsync(TimeSpan.FromMinutes(1), TestContext.Current.CancellationToken));
    }

    private Task<FlushResult> WriteAsync(string protocol, CancellationToken cancel)
    {
        var http = new DefaultHttpContext { Request = { Protocol = protocol } };
        http.Features.Set<IHttpResponseBodyFeature>(_connection);
        http.Features.Set<IHttpRequestLifetimeFeature>(_connection);
        return JsonPipe.WriteAsync(http, "{}"u8.ToArray(), cancel).AsTask();
    }

    private sealed class Connection()
        : StreamResponseBodyFeature(Stream.Null), IHttpResponseBodyFeature, IHttpRequestLifetimeFeature
    {
        public Pipe Pipe { get; } = new(new PipeOptions(pauseWriterThreshold: 1, resumeWriterThreshold: 1));

        public bool IsAborted { get; private set; }

        public CancellationToken RequestAborted { get; set; }

        PipeWriter IHttpResponseBodyFeature.Writer => Pipe.Writer;

        public void Abort() => IsAborted = true;
    }
}
