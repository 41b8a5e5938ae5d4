using System.Buffers;
using System.Collections.Frozen;
using System.Net.WebSockets;
using System.Text.Json;
using Kvorum.Protocol.Grpc;
using Kvorum.Server.Api.Grpc;
using Kvorum.Server.Http;
using Kvorum.Server.Load;
using Kvorum.Server.Requests;
using Kvorum.Server.Tracing;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Logging;

namespace Kvorum.Server.Api.Etcd.Json;

/// <summary>etcd's JSON gateway: the same methods under <c>/v3/</c>, over HTTP/1.1 or HTTP/2.</summary>
internal sealed class JsonGateway
{
    /// <summary>
    /// The WebSocket subprotocol that accompanies a token. Browsers can send a token only in the list of subprotocols,
    /// and require the server to confirm one of them.
    /// </summary>
    private const string TokenProtocol = "Bearer";

    internal static readonly (string Path, string Method)[] Paths =
    [
        ("kv/range", "/etcdserverpb.KV/Range"),
        ("kv/put", "/etcdserverpb.KV/Put"),
        ("kv/deleterange", "/etcdserverpb.KV/DeleteRange"),
        ("kv/txn", "/etcdserverpb.KV/Txn"),
        ("kv/compaction", "/etcdserverpb.KV/Compact"),
        ("watch", "/etcdserverpb.Watch/Watch"),
        ("lease/grant", "/etcdserverpb.Lease/LeaseGrant"),
        ("lease/revoke", "/etcdserverpb.Lease/LeaseRevoke"),
        ("kv/lease/revoke", "/etcdserverpb.Lease/LeaseRevoke"),
        ("lease/keepalive", "/etcdserverpb.Lease/LeaseKeepAlive"),
        ("lease/timetolive", "/etcdserverpb.Lease/LeaseTimeToLive"),
        ("kv/lease/timetolive", "/etcdserverpb.Lease/LeaseTimeToLive"),
        ("lease/leases", "/etcdserverpb.Lease/LeaseLeases"),
        ("kv/lease/leases", "/etcdserverpb.Lease/LeaseLeases"),
        ("cluster/member/add", "/etcdserverpb.Cluster/MemberAdd"),
        ("cluster/member/remove", "/etcdserverpb.Cluster/MemberRemove"),
        ("cluster/member/update", "/etcdserverpb.Cluster/MemberUpdate"),
        ("cluster/member/list", "/etcdserverpb.Cluster/MemberList"),
        ("cluster/member/promote", "/etcdserverpb.Cluster/MemberPromote"),
        ("maintenance/alarm", "/etcdserverpb.Maintenance/Alarm"),
        ("maintenance/status", "/etcdserverpb.Maintenance/Status"),
        ("maintenance/defragment", "/etcdserverpb.Maintenance/Defragment"),
        ("maintenance/hash", "/etcdserverpb.Maintenance/Hash"),
        ("maintenance/hashkv", "/etcdserverpb.Maintenance/HashKV"),
        ("maintenance/snapshot", "/etcdserverpb.Maintenance/Snapshot"),
        ("maintenance/transfer-leadership", "/etcdserverpb.Maintenance/MoveLeader"),
        ("maintenance/downgrade", "/etcdserverpb.Maintenance/Downgrade"),
        ("auth/enable", "/etcdserverpb.Auth/AuthEnable"),
        ("auth/disable", "/etcdserverpb.Auth/AuthDisable"),
        ("auth/status", "/etcdserverpb.Auth/AuthStatus"),
        ("auth/authenticate", "/etcdserverpb.Auth/Authenticate"),
        ("auth/user/add", "/etcdserverpb.Auth/UserAdd"),
        ("auth/user/get", "/etcdserverpb.Auth/UserGet"),
        ("auth/user/list", "/etcdserverpb.Auth/UserList"),
        ("auth/user/delete", "/etcdserverpb.Auth/UserDelete"),
        ("auth/user/changepw", "/etcdserverpb.Auth/UserChangePassword"),
        ("auth/user/grant", "/etcdserverpb.Auth/UserGrantRole"),
        ("auth/user/revoke", "/etcdserverpb.Auth/UserRevokeRole"),
        ("auth/role/add", "/etcdserverpb.Auth/RoleAdd"),
        ("auth/role/get", "/etcdserverpb.Auth/RoleGet"),
        ("auth/role/list", "/etcdserverpb.Auth/RoleList"),
        ("auth/role/delete", "/etcdserverpb.Auth/RoleDelete"),
        ("auth/role/grant", "/etcdserverpb.Auth/RoleGrantPermission"),
        ("auth/role/revoke", "/etcdserverpb.Auth/RoleRevokePermission"),
        ("lock/lock", "/v3lockpb.Lock/Lock"),
        ("lock/unlock", "/v3lockpb.Lock/Unlock"),
        ("election/campaign", "/v3electionpb.Election/Campaign"),
        ("election/proclaim", "/v3electionpb.Election/Proclaim"),
        ("election/leader", "/v3electionpb.Election/Leader"),
        ("election/observe", "/v3electionpb.Election/Observe"),
        ("election/resign", "/v3electionpb.Election/Resign"),
    ];

    private readonly FrozenDictionary<string, CountedMethod> _methods;
    private readonly ServerContext _context;
    private readonly ILogger _logger;

    /// <param name="methods">The gRPC methods to expose. Any other path returns NotFound.</param>
    public JsonGateway(
        IReadOnlyCollection<CountedMethod> methods, ServerContext context, ILogger logger)
    {
        var byPath = methods.ToDictionary(one => one.Method.Path, StringComparer.Ordinal);
        _methods = EtcdPaths.GatewayPrefixes
            .SelectMany(prefix => Paths.Select(pair => (Path: prefix + pair.Path, pair.Method)))
            .Where(pair => byPath.ContainsKey(pair.Method))
            .ToFrozenDictionary(pair => pair.Path, pair => byPath[pair.Method], StringComparer.Ordinal);
        _context = context;
        _logger = logger;
    }

    public async Task HandleAsync(HttpContext http)
    {
        ProblemWriter.ForbidSniffing(http.Response);
        var isServed = _context.Options.ClientPort.HasGateway || http.Request.QueryString.Value == EtcdPaths.OwnQuery;
        if (!isServed || !_methods.TryGetValue(http.Request.Path.Value ?? "", out var found))
        {
            await FailAsync(http, GrpcStatusCode.NotFound, "Not Found", isStream: false).ConfigureAwait(false);
            return;
        }

        var (method, counters) = found;
        if (EtcdPaths.IsUpgrade(http.Request) && http.WebSockets.IsWebSocketRequest)
        {
            await HandleSocketAsync(http, method, counters).ConfigureAwait(false);
            return;
        }

        if (!HttpMethods.IsPost(http.Request.Method))
        {
            http.Response.Headers.Allow = HttpMethods.Post;
            await FailAsync(http, GrpcStatusCode.Unimplemented, "Method Not Allowed", isStream: false)
                .ConfigureAwait(false);
            return;
        }

        CountStarted(method, counters);
        var span = method.IsTraced ? RequestSpans.StartHttp(http, http.Request.Path, _context.Options.Name) : null;
        var code = GrpcStatusCode.Ok;
        GrpcCall? call = null;
        try
        {
            http.Response.ContentType = "application/json";
            RequestBody.LiftHostLimit(http);
            if (method.IsStreaming)
            {
                GrpcHost.LiftBodyLimits(http);
            }

            call = new GrpcCall(
                http, GrpcCall.TimeoutOf(http.Request), isJson: true,
                method.IsLongRunning ? _context.Lifetime.NodeStreamsEnd : null, _context, method.Use);
            call.Enter();
            await call.AuthorizeAsync(method.Access, method.Name).ConfigureAwait(false);
            var pipe = new JsonPipe(http, call, method.IsStreaming) { Counters = counters };
            await method.RunAsync(http, call, pipe).ConfigureAwait(false);
            call.Succeeded = true;
        }
        catch (Exception e) when (ClientAbort.Caused(e, http))
        {
            code = GrpcStatusCode.Canceled;
        }
        catch (Exception failure)
        {
            (code, var detail) = EtcdErrors.StatusOf(failure, method, call);
            if (code is GrpcStatusCode.Internal && failure is not GrpcException)
            {
                _logger.CallFailed(failure, method.Path);
            }

            call?.CountIfRefused(code, failure);
            await FailAsync(http, code, detail, method.IsStreaming).ConfigureAwait(false);
        }
        finally
        {
            call?.Dispose();
            counters.CountHandled(call?.CountedStatus(code) ?? code, call);
            span?.EndHttp(http, isAborted: code is GrpcStatusCode.Canceled);
        }
    }

    /// <summary>Runs a call over a WebSocket.</summary>
    private async Task HandleSocketAsync(HttpContext http, GrpcMethod method, MethodCounters counters)
    {
        CountStarted(method, counters);
        var code = GrpcStatusCode.Ok;
        string? detail = null;
        GrpcCall? call = null;
        SocketPipe? pipe = null;
        try
        {
            GrpcHost.LiftBodyLimits(http);
            call = new GrpcCall(
                http, GrpcCall.TimeoutOf(http.Request), isJson: true, _context.Lifetime.NodeStreamsEnd, _context,
                method.Use is MemoryUse.Renewals ? MemoryUse.Renewals : MemoryUse.Streams);
            call.Enter();
            var protocol = http.WebSockets.WebSocketRequestedProtocols.Contains(TokenProtocol) ? TokenProtocol : null;
            var socket = await http.WebSockets.AcceptWebSocketAsync(protocol).ConfigureAwait(false);
            pipe = new SocketPipe(socket, call, method.IsStreaming) { Counters = counters };
            await call.AuthorizeAsync(method.Access, method.Name).ConfigureAwait(false);
            await method.RunAsync(http, call, pipe).ConfigureAwait(false);
            call.Succeeded = true;
        }
        catch (Exception failure) when (failure is WebSocketException || pipe is { IsClosed: true }
            || ClientAbort.Caused(failure, http))
        {
            code = GrpcStatusCode.Canceled;
        }
        catch (InvalidOperationException) when (pipe is null)
        {
            code = GrpcStatusCode.ResourceExhausted;
            detail = "kvorum: too many WebSockets are open";
        }
        catch (Exception failure)
        {
            (code, detail) = EtcdErrors.StatusOf(failure, method, call);
            if (code is GrpcStatusCode.Internal && failure is not GrpcException)
            {
                _logger.CallFailed(failure, method.Path);
            }

            call?.CountIfRefused(code, failure);
        }

        using var ended = call;
        counters.CountHandled(code, call);
        if (pipe is null)
        {
            await FailAsync(http, code, detail ?? "", isStream: false).ConfigureAwait(false);
        }
        else
        {
            await pipe.EndAsync(code, detail).ConfigureAwait(false);
        }
    }

    private void CountStarted(GrpcMethod method, MethodCounters counters)
    {
        counters.CountStarted();
        _context.Gate.GrpcCalls.Clients.Count(method.IsStreaming, version: null);
    }

    /// <summary>The HTTP status of a failed call.</summary>
    internal static int StatusOf(GrpcStatusCode code) => code switch
    {
        GrpcStatusCode.Ok => StatusCodes.Status200OK,
        GrpcStatusCode.InvalidArgument or GrpcStatusCode.OutOfRange or GrpcStatusCode.FailedPrecondition =>
            StatusCodes.Status400BadRequest,
        GrpcStatusCode.Unauthenticated => StatusCodes.Status401Unauthorized,
        GrpcStatusCode.PermissionDenied => StatusCodes.Status403Forbidden,
        GrpcStatusCode.NotFound => StatusCodes.Status404NotFound,
        GrpcStatusCode.Aborted or GrpcStatusCode.AlreadyExists => StatusCodes.Status409Conflict,
        GrpcStatusCode.ResourceExhausted => StatusCodes.Status429TooManyRequests,
        GrpcStatusCode.Canceled => StatusCodes.Status499ClientClosedRequest,
        GrpcStatusCode.Unimplemented => StatusCodes.Status501NotImplemented,
        GrpcStatusCode.Unavailable => StatusCodes.Status503ServiceUnavailable,
        GrpcStatusCode.DeadlineExceeded => StatusCodes.Status504GatewayTimeout,
        _ => StatusCodes.Status500InternalServerError,
    };

    private static async Task FailAsync(HttpContext http, GrpcStatusCode code, string detail, bool isStream)
    {
        var response = http.Response;
        if (!response.HasStarted)
        {
            response.Clear();
            ProblemWriter.ForbidSniffing(response);
            response.StatusCode = StatusOf(code);
            response.ContentType = "application/json";
            response.Headers.RetryAfter = code is GrpcStatusCode.ResourceExhausted ? "1" : default;
        }

        var text = new ArrayBufferWriter<byte>();
        using (var json = new Utf8JsonWriter(text, JsonPipe.WriterOptions))
        {
            WriteError(json, code, detail, isStream);
        }

        await response.BodyWriter.WriteAsync(text.WrittenMemory, http.RequestAborted).ConfigureAwait(false);
    }

    /// <summary>
    /// Writes an error as JSON. It includes the fields used by both older and newer versions of etcd's JSON gateway.
    /// </summary>
    internal static void WriteError(Utf8JsonWriter json, GrpcStatusCode code, string detail, bool isStream)
    {
        var status = StatusOf(code);
        json.WriteStartObject();
        if (isStream)
        {
            json.WriteStartObject("error"u8);
            json.WriteNumber("grpc_code"u8, (int)code);
            json.WriteNumber("http_code"u8, status);
            json.WriteNumber("code"u8, (int)code);
            json.WriteString("message"u8, detail);
            json.WriteString("http_status"u8, Microsoft.AspNetCore.WebUtilities.ReasonPhrases.GetReasonPhrase(status));
            json.WriteEndObject();
        }
        else
        {
            json.WriteString("error"u8, detail);
            json.WriteString("message"u8, detail);
            json.WriteNumber("code"u8, (int)code);
            json.WriteStartArray("details"u8);
            json.WriteEndArray();
        }

        json.WriteEndObject();
    }
}
