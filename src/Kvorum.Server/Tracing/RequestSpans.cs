using System.Diagnostics;
using System.Globalization;
using System.Text.Json;
using Kvorum.Protocol.Grpc;
using Microsoft.AspNetCore.Http;

namespace Kvorum.Server.Tracing;

/// <summary>
/// Creates the span of a network request, following OpenTelemetry's conventions for gRPC and HTTP servers.
/// </summary>
internal static class RequestSpans
{
    /// <summary>
    /// gRPC's names of the status codes, such as DEADLINE_EXCEEDED, indexed by number. gRPC spells CANCELLED with two
    /// Ls, unlike the enum.
    /// </summary>
    private static readonly string[] CodeNames =
    [
        .. Enum.GetValues<GrpcStatusCode>().Select(code => code is GrpcStatusCode.Canceled
            ? "CANCELLED"
            : JsonNamingPolicy.SnakeCaseUpper.ConvertName(code.ToString())),
    ];

    /// <param name="method">The full name of a method that exists.</param>
    public static Activity? StartGrpc(HttpContext http, string method, string node) => Start(
        http, method, [new("rpc.system.name", "grpc"), new("rpc.method", method), new("kvorum.node", node)]);

    /// <param name="route">
    /// The route's template. The conventional url.path attribute is omitted, because the path contains the key.
    /// </param>
    public static Activity? StartHttp(HttpContext http, string route, string node)
    {
        var method = http.Request.Method;
        var isKnown = method is "GET" or "HEAD" or "PUT" or "POST" or "DELETE" or "OPTIONS" or "PATCH";
        return Start(
            http, $"{(isKnown ? method : "HTTP")} {route}",
            [
                new("http.request.method", isKnown ? method : "_OTHER"), new("http.route", route),
                new("kvorum.node", node),
            ]);
    }

    public static void EndGrpc(this Activity span, GrpcStatusCode code)
    {
        span.SetTag("rpc.response.status_code", CodeNames[(int)code]);
        if (code is GrpcStatusCode.Unknown or GrpcStatusCode.DeadlineExceeded or GrpcStatusCode.Unimplemented
            or GrpcStatusCode.Internal or GrpcStatusCode.Unavailable or GrpcStatusCode.DataLoss)
        {
            span.Fail(CodeNames[(int)code]); // Only these codes are server errors. The others are the client's.
        }

        span.Stop();
    }

    public static void EndHttp(this Activity span, HttpContext http, bool isAborted)
    {
        var status = !http.Response.HasStarted && (isAborted || http.RequestAborted.IsCancellationRequested)
            ? StatusCodes.Status499ClientClosedRequest
            : http.Response.StatusCode;
        span.SetTag("http.response.status_code", status);
        if (status >= StatusCodes.Status500InternalServerError)
        {
            span.Fail(status.ToString(CultureInfo.InvariantCulture));
        }

        span.Stop();
    }

    private static Activity? Start(HttpContext http, string name, KeyValuePair<string, object?>[] tags)
    {
        var headers = http.Request.Headers;
        var caller = Spans.ParseContext(headers.TraceParent, headers.TraceState);
        var span = Spans.Start(name, ActivityKind.Server, caller, tags);
        return span is { IsAllDataRequested: true }
            ? span.SetTag("client.address", http.Connection.RemoteIpAddress?.ToString())
            : span;
    }
}
