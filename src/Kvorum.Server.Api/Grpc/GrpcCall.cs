using Kvorum.Protocol.Grpc;
using Kvorum.Server.Auth;
using Kvorum.Server.Load;
using Kvorum.Server.Requests;
using Kvorum.Server.Settings;
using Microsoft.AspNetCore.Http;

namespace Kvorum.Server.Api.Grpc;

/// <summary>One gRPC or JSON gateway call, with its metadata, deadline and cancellation.</summary>
internal sealed class GrpcCall : ClientRequest
{
    private const string MetadataPrefix = "Grpc-Metadata-";

    /// <summary>
    /// A call that is cancelled this close to its deadline is counted as timed out. The client's deadline comes earlier
    /// than the server's, by the time that the request took to arrive.
    /// </summary>
    private static readonly TimeSpan DeadlineToleranceMax = TimeSpan.FromMilliseconds(100);

    private readonly ServerContext _context;
    private readonly TimeSpan? _timeout;
    private readonly CancellationTokenSource? _end;
    private readonly ITimer? _deadline;
    private readonly CancellationTokenRegistration _draining;
    private GrpcException? _endReason;

    /// <param name="timeout">The client's timeout; null if it set none.</param>
    /// <param name="draining">
    /// For a long-running call, a token that is cancelled when the server stops; null for other calls. A long-running
    /// call is also cancelled by its timeout and by <see cref="End"/>.
    /// </param>
    public GrpcCall(
        HttpContext http, TimeSpan? timeout, bool isJson, CancellationToken? draining, ServerContext context,
        MemoryUse use = MemoryUse.Requests)
        : base(context.Gate, http, isJson ? FrontEnd.Json : FrontEnd.Grpc, use, timeout)
    {
        _context = context;
        IsJson = isJson;
        _timeout = timeout;
        if (draining is not { } stopping)
        {
            return;
        }

        _end = CancellationTokenSource.CreateLinkedTokenSource(http.RequestAborted);
        _draining = stopping.Register(static call => ((GrpcCall)call!).End(EtcdErrors.ServerStopped()), this);
        if (timeout is { } limit && limit <= GrpcLimits.TimeoutMax)
        {
            _deadline = context.Time.CreateTimer(
                static call => ((GrpcCall)call!).End(
                    new GrpcException(GrpcStatusCode.DeadlineExceeded, "context deadline exceeded")),
                this, limit, Timeout.InfiniteTimeSpan);
        }
    }

    /// <summary>Whether the call came through the JSON gateway.</summary>
    public bool IsJson { get; }

    /// <summary>Whether the client asked to fail rather than wait for a leader.</summary>
    public bool RequiresLeader => Metadata(KvorumMetadata.HasLeader) == "true";

    /// <summary>Whether the caller is etcd's Go client, the only one that sends its API version.</summary>
    public bool IsGoClient => Metadata(ClientVersions.Header) is [_, ..];

    /// <summary>Whether the caller is Kvorum's client, the only one that asks for hints.</summary>
    public bool IsKvorumClient => Metadata(KvorumMetadata.Hints) is not null;

    /// <inheritdoc cref="MemberDirectory.IsDialledBy"/>
    public bool IsAddressedHere => _context.Members.IsDialledBy(Http.Request);

    /// <summary>The timeout that the client sent; null if it set none.</summary>
    public TimeSpan? ClientTimeout => _timeout;

    /// <summary>The time until the client's deadline; null if it set none.</summary>
    public TimeSpan? ClientTimeLeft => _timeout - Elapsed;

    /// <summary>Null for callers that are never sent on: those of the JSON gateway or in this process.</summary>
    public Referral? Referral { get; init; }

    /// <summary>The method that was called. It is set whenever <see cref="Referral"/> is.</summary>
    public GrpcMethod? Method { get; init; }

    public bool HasLeader => _context.Status.Leader is not null;

    public bool IsNodeWarmingUp => _context.Gate.IsWarmingUp;

    /// <summary>Fires when the client disconnects or cancels, or when the server ends a long-running call.</summary>
    public override CancellationToken Cancel => _end?.Token ?? Http.RequestAborted;

    /// <summary>The reason passed to <see cref="End"/>; null if it was not called.</summary>
    public GrpcException? EndReason => Volatile.Read(ref _endReason);

    /// <summary>
    /// Whether the call has the invalid stamp that Kvorum's client sends before it retries a write. The refusal tells
    /// the client that this server deduplicates writes.
    /// </summary>
    private bool IsRetryProbe => Metadata(KvorumMetadata.Session) == "0" && Metadata(KvorumMetadata.Sequence) == "0";

    /// <summary>Call it once the request is read. If that needs a leader, the call may wait or be sent on.</summary>
    /// <exception cref="ReferredException">The client must use another member.</exception>
    public Task WaitOrReferAsync(bool needsLeader) =>
        needsLeader ? WaitOrReferAsync(Moment.Request) : Task.CompletedTask;

    public override Task BeforeAskingLeaderAsync() => WaitOrReferAsync(Moment.Authorization);

    /// <inheritdoc cref="Referral.CheckAsync"/>
    public Task WaitOrReferAsync(Moment moment) =>
        Referral is not null && Method is not null ? Referral.CheckAsync(moment, Method, this) : Task.CompletedTask;

    /// <summary>Ends a long-running call with an error. The first reason wins. Callable from any thread.</summary>
    public void End(GrpcException reason)
    {
        if (_end is null || Interlocked.CompareExchange(ref _endReason, reason, null) is not null)
        {
            return;
        }

        try
        {
            _end.Cancel();
        }
        catch (ObjectDisposedException)
        {
            // The call has already finished.
        }
    }

    /// <summary>
    /// Returns the status under which a finished call is counted in the metrics. A cancelled call is counted as timed
    /// out if it ended close to its deadline. Only the elapsed time can show this, because a client resets the stream
    /// in the same way when it cancels and when its deadline passes. The status of a long-running call is returned
    /// unchanged. The expected refusal of a retry probe is counted as a success.
    /// </summary>
    public GrpcStatusCode CountedStatus(GrpcStatusCode code)
    {
        if (code is GrpcStatusCode.InvalidArgument && IsRetryProbe)
        {
            return GrpcStatusCode.Ok;
        }

        if (code is not GrpcStatusCode.Canceled || _end is not null || _timeout is not { } timeout)
        {
            return code;
        }

        var remaining = timeout - Duration;
        return remaining <= DeadlineToleranceMax && remaining <= timeout / 10 ? GrpcStatusCode.DeadlineExceeded : code;
    }

    public void CountIfRefused(GrpcStatusCode code, Exception failure)
    {
        if (code is GrpcStatusCode.ResourceExhausted || failure is CallerRefusedException or Node.OverloadedException)
        {
            CountRefusal(failure);
        }
    }

    /// <summary>Aborts the call without a status, and releases its unsent data.</summary>
    public void Abort() => Http.Abort();

    public override void Dispose()
    {
        _deadline?.Dispose();
        _draining.Dispose();
        _end?.Dispose();
        base.Dispose();
    }

    /// <summary>
    /// Returns the first value of a request metadata entry; null if there is none. Names are lower case.
    /// </summary>
    public string? Metadata(string name)
    {
        var headers = Http.Request.Headers;
        if (headers.TryGetValue(name, out var values) && values.Count > 0)
        {
            return values[0];
        }

        return IsJson && headers.TryGetValue(MetadataPrefix + name, out values) && values.Count > 0 ? values[0] : null;
    }

    /// <summary>Sets a response header. It has no effect after the first message, or on a WebSocket.</summary>
    public void SetResponseMetadata(string name, string value)
    {
        if (!Http.Response.HasStarted)
        {
            Http.Response.Headers[name] = value;
        }
    }

    /// <summary>Reads <c>grpc-timeout</c>.</summary>
    /// <exception cref="GrpcException">The header is malformed. The status code is Internal.</exception>
    public static TimeSpan? TimeoutOf(HttpRequest request)
    {
        if (!request.Headers.TryGetValue(GrpcText.TimeoutHeader, out var text))
        {
            return null;
        }

        return GrpcText.TryParseTimeout(text.ToString(), out var timeout)
            ? timeout
            : throw new GrpcException(GrpcStatusCode.Internal, $"malformed grpc-timeout: {text}");
    }
}
