using System.Collections.Frozen;
using System.Globalization;
using Kvorum.Node;
using Kvorum.Protocol.Grpc;
using Kvorum.Server.Auth;
using Kvorum.Server.Http;
using Kvorum.Server.Load;
using Kvorum.Server.Requests;
using Kvorum.Server.Security;
using Kvorum.Server.Settings;
using Kvorum.Server.Tracing;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.AspNetCore.Server.Kestrel.Core.Features;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Primitives;

namespace Kvorum.Server.Api.Grpc;

internal sealed record CountedMethod(GrpcMethod Method, MethodCounters Counters);

/// <summary>A gRPC server on Kestrel's HTTP/2: dispatches each call to its method and sends the final status.</summary>
internal sealed class GrpcHost
{
    private const string IdentityEncoding = "identity";

    private static readonly StringValues OkStatus = "0";
    private readonly FrozenDictionary<string, CountedMethod> _methods;
    private readonly FrozenSet<string> _services;
    private readonly ServerContext _context;
    private readonly IncarnationHint _incarnations = new();
    private readonly Referral _referral;
    private readonly Func<object, Task> _addMigration;
    private readonly ILogger _logger;
    private int _pausedWatches;

    public GrpcHost(IEnumerable<CountedMethod> methods, ServerContext context, ILogger logger)
    {
        _methods = methods.ToFrozenDictionary(one => one.Method.Path, StringComparer.Ordinal);
        _services = _methods.Values.Select(one => one.Method.Service).ToFrozenSet(StringComparer.Ordinal);
        _context = context;
        _referral = new Referral(context);
        _addMigration = AddMigrationAsync;
        _logger = logger;
    }

    /// <summary>Whether a request is a gRPC call, well formed or not.</summary>
    public static bool IsCall(HttpRequest request) =>
        request.ContentType is { } type && type.StartsWith(GrpcText.ContentType, StringComparison.OrdinalIgnoreCase);

    public async Task HandleAsync(HttpContext http)
    {
        var request = http.Request;
        if (!HttpMethods.IsPost(request.Method) || !HttpProtocol.IsHttp2(request.Protocol))
        {
            http.Response.StatusCode = HttpMethods.IsPost(request.Method)
                ? StatusCodes.Status426UpgradeRequired
                : StatusCodes.Status405MethodNotAllowed;
            return;
        }

        var response = http.Response;
        response.ContentType = GrpcText.ContentType;
        if (!_methods.TryGetValue(request.Path.Value ?? "", out var found))
        {
            Fail(http, GrpcStatusCode.Unimplemented, Unknown(request.Path.Value ?? ""));
            return;
        }

        var (method, counters) = found;
        counters.CountStarted();
        _context.Gate.GrpcCalls.Clients.Count(method.IsStreaming, request.Headers[ClientVersions.Header]);
        var span = method.IsTraced ? RequestSpans.StartGrpc(http, method.Path[1..], _context.Options.Name) : null;
        AddHints(http);
        var code = GrpcStatusCode.Ok;
        GrpcCall? call = null;
        try
        {
            RefuseCompression(request);
            LiftBodyLimits(http, method.IsStreaming, _context.Gate.Limits);
            call = NewCall(http, method);
            call.Enter();
            await call.WaitOrReferAsync(Moment.Arrival).ConfigureAwait(false);
            await call.AuthorizeAsync(method.Access, method.Name).ConfigureAwait(false);
            await method.RunAsync(http, call, new FramePipe(http, call) { Counters = counters }).ConfigureAwait(false);
            call.Succeeded = true;
            Trailers(http)[GrpcText.StatusHeader] = OkStatus;
        }
        catch (Exception e) when (ClientAbort.Caused(e, http))
        {
            code = GrpcStatusCode.Canceled; // The client has disconnected, so no status is sent.
        }
        catch (Exception failure)
        {
            failure = OversizedRequest.Explain(failure, request, _context.Gate.Limits.RequestBytes);
            failure = call?.Referral?.Explain(failure, method) ?? failure;
            (code, var detail) = EtcdErrors.StatusOf(failure, method, call);
            if (code is GrpcStatusCode.Internal && failure is not GrpcException)
            {
                _logger.CallFailed(failure, method.Path);
            }

            call?.CountIfRefused(code, failure);
            await PaceAsync(method, call, failure).ConfigureAwait(false);
            if (code is GrpcStatusCode.Unavailable && call?.Referral is { } referral)
            {
                await referral.CloseIfDueAsync(call).ConfigureAwait(false);
            }

            Fail(http, code, detail, failure, method, call);
        }
        finally
        {
            call?.Dispose();
            counters.CountHandled(call?.CountedStatus(code) ?? code, call);
            span?.EndGrpc(code);
        }
    }

    /// <summary>
    /// Disables Kestrel's body size and rate limits for a stream, whose messages are limited individually.
    /// </summary>
    internal static void LiftBodyLimits(HttpContext http)
    {
        RequestBody.LiftHostLimit(http);
        if (http.Features.Get<IHttpMinRequestBodyDataRateFeature>() is { } rate)
        {
            rate.MinDataRate = null;
        }
    }

    private GrpcCall NewCall(HttpContext http, GrpcMethod method)
    {
        var inProcess = http.Features.Get<InProcessCaller>();
        return new GrpcCall(
            http, GrpcCall.TimeoutOf(http.Request), isJson: false,
            method.IsLongRunning ? inProcess?.Closing ?? _context.Lifetime.NodeStreamsEnd : null, _context, method.Use)
        {
            Method = method,
            Referral = inProcess is null ? _referral : null,

            // Until --root-password-file has enabled authentication, nobody can read the status.
            IgnoresWithdrawal = inProcess is not null && method.Service is "etcdserverpb.Auth"
                && _context.Options.Auth.RootPassword is not null,
        };
    }

    /// <summary>
    /// Delays rejecting a watch during overload. Older versions of etcd's Go client retry a rejected watch immediately,
    /// which would keep the node overloaded.
    /// </summary>
    private async Task PaceAsync(GrpcMethod method, GrpcCall? call, Exception failure)
    {
        var overload = failure as OverloadedException ?? failure.InnerException as OverloadedException;
        if (method.IsWatch && call is { IsGoClient: true }
            && (overload == failure || overload?.Resource is LoadResource.Connections))
        {
            var waits = Interlocked.Increment(ref _pausedWatches) <= GrpcLimits.PausedWatchesMax;
            await Task.Delay(waits ? GrpcLimits.RefusedWatchPause : TimeSpan.Zero, _context.Time, call.Cancel)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            Interlocked.Decrement(ref _pausedWatches);
        }
    }

    private static void LiftBodyLimits(HttpContext http, bool isStreaming, RequestLimits limits)
    {
        if (isStreaming)
        {
            LiftBodyLimits(http);
        }
        else if (limits.MessageBytes > RequestLimits.Default.MessageBytes)
        {
            RequestBody.LiftHostLimit(http);
        }
    }

    private static void Fail(
        HttpContext http, GrpcStatusCode code, string detail, Exception failure, GrpcMethod method, GrpcCall? call)
    {
        var response = http.Response;
        var hadEffect = call is { IsApplied: true };

        // Make etcd's Go client try another endpoint. That client treats nearly every unary call as a write, even a
        // login, and retries a write only if the error message is exactly RetryWriteText. Send the real cause in a
        // header instead.
        var isForOthers = failure is NodeImpairedException || (call is { IsGoClient: true }
            && failure is ReferredException or WithdrawnException or NodeStoppedException
                or OverloadedException { Cause: not null });
        if (isForOthers && !hadEffect && !response.HasStarted && method is { IsStreaming: false, IsRange: false })
        {
            response.Headers[KvorumMetadata.Reason] = detail;
            detail = EtcdErrors.RetryWriteText;
        }

        // etcd's clients match the exact message, so the cause goes in a separate header.
        if (failure is OverloadedException or ReferredException && !hadEffect && !response.HasStarted)
        {
            response.Headers[KvorumMetadata.Reason] = $"{detail}. {failure.Message}";
        }

        Fail(http, code, detail);

        // The effect header tells Kvorum's client whether the call may have been applied. Omit it for permanent
        // failures, because it would make the client retry.
        if (failure is KvorumException expected
            and not (ExceedsBudgetException or CallerRefusedException or ClusterVersionException
                or MigratingException
                or QuotaExceededException { Excess.Resource: not Kv.QuotaResource.RequestsPerSecond }))
        {
            var headers = response.HasStarted ? Trailers(http) : response.Headers;
            headers[KvorumMetadata.Effect] = expected.IsSafeToRetry && !hadEffect
                ? KvorumMetadata.NoEffect
                : "unknown";
        }
    }

    private void AddHints(HttpContext http)
    {
        if (!http.Request.Headers.ContainsKey(KvorumMetadata.Hints))
        {
            return;
        }

        var status = _context.Status;
        if (_incarnations.Of(status) is { } incarnations)
        {
            http.Response.Headers[KvorumMetadata.Incarnations] = incarnations;
        }

        http.Response.OnStarting(_addMigration, http.Response);
        if (status.Leader is { } leader && leader != status.Node
            && _context.Members.ClientUrlOf(leader, http.Request) is { } url)
        {
            http.Response.Headers[KvorumMetadata.Leader] = HeaderText.OfUrl(url);
        }
    }

    /// <summary>
    /// Adds the response header that tells clients that a migration from another cluster has finished. This runs when
    /// the response starts, not when the call starts, because a lagging node may apply the migration's last entry
    /// during the call.
    /// </summary>
    private Task AddMigrationAsync(object response)
    {
        if (_context.Gate.Migration is { Phase: Kv.MigrationPhase.Finished } migration)
        {
            ((HttpResponse)response).Headers[KvorumMetadata.Migrated] =
                FormattableString.Invariant($"{migration.Source:x}@{migration.Revision}");
        }

        return Task.CompletedTask;
    }

    private static void RefuseCompression(HttpRequest request)
    {
        if (request.Headers.TryGetValue(GrpcText.EncodingHeader, out var encoding) && encoding != IdentityEncoding)
        {
            throw new GrpcException(
                GrpcStatusCode.Unimplemented,
                $"grpc: Decompressor is not installed for grpc-encoding \"{encoding}\"");
        }
    }

    private string Unknown(string path)
    {
        var slash = path.LastIndexOf('/');
        var service = slash > 0 ? path[1..slash] : path;
        return _services.Contains(service)
            ? $"unknown method {path[(slash + 1)..]} for service {service}"
            : $"unknown service {service}";
    }

    internal static void Fail(HttpContext http, GrpcStatusCode code, string detail)
    {
        var headers = http.Response.HasStarted ? Trailers(http) : http.Response.Headers;
        if (!http.Response.HasStarted)
        {
            headers[GrpcText.AcceptEncodingHeader] = IdentityEncoding;
        }

        headers[GrpcText.StatusHeader] = ((int)code).ToString(CultureInfo.InvariantCulture);
        headers[GrpcText.MessageHeader] = GrpcText.Encode(detail);
    }

    private static IHeaderDictionary Trailers(HttpContext http) =>
        http.Features.GetRequiredFeature<IHttpResponseTrailersFeature>().Trailers;
}
