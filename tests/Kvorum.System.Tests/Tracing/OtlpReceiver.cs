using System.Collections.Concurrent;
using System.Globalization;
using System.IO.Compression;
using System.Net;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using Google.Protobuf;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.AspNetCore.Server.Kestrel.Https;

namespace Kvorum.SystemTests.Tracing;

/// <param name="Kind">1 is internal, 2 server, 3 client.</param>
/// <param name="Tags">Its attributes and those of its resource.</param>
public sealed record ReceivedSpan(
    string Trace, string Id, string Parent, string State, string Name, long Kind, long Start, long End, bool IsError,
    IReadOnlyDictionary<string, string> Tags);

/// <summary>A collector on loopback, for OTLP over gRPC and over HTTP.</summary>
public sealed class OtlpReceiver : IAsyncDisposable
{
    private const string GrpcPath = "/opentelemetry.proto.collector.trace.v1.TraceService/Export";

    private readonly ConcurrentQueue<ReceivedSpan> _spans = [];
    private readonly ConcurrentQueue<string> _requests = [];
    private readonly WebApplication _app;

    /// <param name="certificate">With it the receiver speaks TLS, and demands a certificate.</param>
    public OtlpReceiver(X509Certificate2? certificate = null)
    {
        var builder = WebApplication.CreateEmptyBuilder(new WebApplicationOptions());
        builder.WebHost.UseKestrelCore().ConfigureKestrel(kestrel =>
        {
            foreach (var protocol in (HttpProtocols[])[HttpProtocols.Http2, HttpProtocols.Http1])
            {
                kestrel.Listen(IPAddress.Loopback, 0, listen =>
                {
                    listen.Protocols = protocol;
                    if (certificate is not null)
                    {
                        listen.UseHttps(new HttpsConnectionAdapterOptions
                        {
                            ServerCertificate = certificate,
                            ClientCertificateMode = ClientCertificateMode.RequireCertificate,
                            ClientCertificateValidation = (shown, _, _) => shown.Issuer == certificate.Issuer,
                        });
                    }
                });
            }
        });
        _app = builder.Build();
        _app.Run(ReceiveAsync);
    }

    public string GrpcUrl => _app.Urls.First();

    public string HttpUrl => _app.Urls.Last();

    /// <summary>While false, requests get no response.</summary>
    public bool Responds { get; set; } = true;

    public bool WasCompressed { get; private set; }

    /// <summary>The x-api-key header and the bytes of each request.</summary>
    public IReadOnlyCollection<string> Requests => _requests;

    public IReadOnlyCollection<ReceivedSpan> Spans => _spans;

    public Task StartAsync() => _app.StartAsync();

    public Task<ReceivedSpan> SpanAsync(string trace, string name) => Wait.ForAsync(
        $"the span '{name}'", Wait.Usual,
        () => Task.FromResult(_spans.FirstOrDefault(span => span.Trace == trace && span.Name == name)));

    /// <summary>Children end before their parent, so all of one process have arrived with it.</summary>
    public ReceivedSpan[] ChildrenOf(ReceivedSpan parent) =>
        [.. _spans.Where(span => span.Trace == parent.Trace && span.Parent == parent.Id).OrderBy(span => span.Start)];

    public ValueTask DisposeAsync() => _app.DisposeAsync();

    private async Task ReceiveAsync(HttpContext http)
    {
        var isGrpc = http.Request.Path == GrpcPath;
        if (!isGrpc && http.Request.Path != "/v1/traces")
        {
            http.Response.StatusCode = StatusCodes.Status404NotFound;
            return;
        }

        using var body = new MemoryStream();
        await http.Request.Body.CopyToAsync(body);
        _requests.Enqueue($"{http.Request.Headers["x-api-key"]} {Encoding.Latin1.GetString(body.ToArray())}");
        if (!Responds)
        {
            await Task.Delay(Timeout.Infinite, http.RequestAborted);
        }

        body.Position = isGrpc ? 5 : 0;
        WasCompressed = http.Request.Headers[isGrpc ? "grpc-encoding" : "Content-Encoding"] == "gzip";
        using var message = new MemoryStream();
        await using Stream content = WasCompressed ? new GZipStream(body, CompressionMode.Decompress) : body;
        await content.CopyToAsync(message);
        Read(new Fields(message.ToArray()));
        if (isGrpc)
        {
            http.Response.ContentType = "application/grpc";
            await http.Response.Body.WriteAsync(new byte[5]);
            http.Response.AppendTrailer("grpc-status", "0");
        }
    }

    /// <summary>Field numbers are those of opentelemetry/proto/trace/v1/trace.proto.</summary>
    private void Read(Fields request)
    {
        foreach (var resource in request.Messages(1))
        {
            foreach (var span in resource.Messages(2).SelectMany(scope => scope.Messages(2)))
            {
                var tags = resource.Messages(1).SelectMany(owner => owner.Messages(1)).Concat(span.Messages(9))
                    .ToDictionary(tag => tag.Text(1), tag => tag.Messages(2).Single() switch
                    {
                        var value when value.Text(1) is [_, ..] text => text,
                        var value => value.Number(3).ToString(CultureInfo.InvariantCulture),
                    });
                _spans.Enqueue(new ReceivedSpan(
                    span.Hex(1), span.Hex(2), span.Hex(4), span.Text(3), span.Text(5), span.Number(6), span.Number(7),
                    span.Number(8), span.Messages(15).Any(status => status.Number(3) == 2), tags));
            }
        }
    }

    private sealed class Fields
    {
        private readonly List<(int Field, object Value)> _all = [];

        public Fields(byte[] message)
        {
            using var input = new CodedInputStream(message);
            while (input.ReadTag() is not 0 and var tag)
            {
                _all.Add((WireFormat.GetTagFieldNumber(tag), WireFormat.GetTagWireType(tag) switch
                {
                    WireFormat.WireType.Varint => input.ReadInt64(),
                    WireFormat.WireType.Fixed64 => input.ReadSFixed64(),
                    WireFormat.WireType.Fixed32 => (long)input.ReadFixed32(),
                    _ => input.ReadBytes().ToByteArray(),
                }));
            }
        }

        public IEnumerable<Fields> Messages(int field) => All<byte[]>(field).Select(bytes => new Fields(bytes));

        public string Text(int field) => Encoding.UTF8.GetString(All<byte[]>(field).FirstOrDefault() ?? []);

        public string Hex(int field) => Convert.ToHexStringLower(All<byte[]>(field).FirstOrDefault() ?? []);

        public long Number(int field) => All<long>(field).FirstOrDefault();

        private IEnumerable<T> All<T>(int field) =>
            _all.Where(one => one.Field == field).Select(one => one.Value).OfType<T>();
    }
}
