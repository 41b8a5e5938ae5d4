using Google.Protobuf;
using Kvorum.Protocol.Grpc;
using Microsoft.Extensions.Logging;

namespace Kvorum.Client;

/// <summary>
/// Sends a call to one endpoint after another, until one responds or the call times out. <see cref="Failover"/>, which
/// the simulator also runs, chooses the endpoints and the timeouts.
/// </summary>
internal sealed class RetryingInvoker(KvorumClientOptions options) : IDisposable
{
    /// <summary>The largest request that any node accepts, whatever its max-request-bytes.</summary>
    private const int RequestBytesMax = 32 * 1024 * 1024;

    private const string QuotaExceeded = "kvorum: quota exceeded";

    private static readonly byte[] OpeningBody = MessageBody.Frame(new Protocol.Etcd.TxnRequest());

    private readonly WriteSessions _sessions = new();

    private readonly CancellationTokenSource _closing = new();
    private readonly CancellationTokenSource _closed = new();

    private LeaseGuard? _leases;
    private EndpointPool? _pool;

    /// <summary>The call that made the most recent failed attempt; null once a later gRPC attempt succeeds.</summary>
    private volatile Call? _failing;

    public EndpointPool Pool => _pool ?? LazyInitializer.EnsureInitialized(ref _pool, () => new(options, Closed));

    public Login Login { get; } = new(options);

    public LeaseGuard Leases => LazyInitializer.EnsureInitialized(ref _leases, () => new LeaseGuard(this, options));

    /// <summary>Fires when the client's disposal begins.</summary>
    public CancellationToken Closing => _closing.Token;

    /// <summary>
    /// Cancelled at the end of the client's disposal, when the client stops waiting for the cluster to respond.
    /// </summary>
    public CancellationToken Closed => _closed.Token;

    public TimeProvider Time => options.Time;

    public ILogger Logger { get; } = options.Loggers.CreateLogger("Kvorum.Client");

    public ClusterHistory History { get; } = new(options.Loggers.CreateLogger("Kvorum.Client"));

    /// <summary>Makes a read-only call.</summary>
    /// <param name="onData">
    /// Called whenever response data arrives. If it is set, time spent transferring data does not count towards the
    /// timeout.
    /// </param>
    public Task<TResponse> ReadAsync<TResponse>(
        GrpcMethod<TResponse> method, IMessage request, TimeSpan? timeout, CancellationToken cancellationToken,
        Action? onData = null)
        where TResponse : class, IMessage<TResponse> =>
        RunAsync(
            method, request, isWrite: false, isStamped: false, ClockOf(timeout, onData), Closing, cancellationToken);

    /// <summary>
    /// Sends a write with a session id and sequence number, so that it takes effect only once even if it is retried.
    /// </summary>
    public Task<TResponse> WriteAsync<TResponse>(
        GrpcMethod<TResponse> method, IMessage request, TimeSpan? timeout, CancellationToken cancellationToken)
        where TResponse : class, IMessage<TResponse> =>
        RunAsync(method, request, isWrite: true, isStamped: true, ClockOf(timeout), Closing, cancellationToken);

    /// <summary>
    /// Sends an idempotent write. It carries no session id or sequence number, because retries need not be
    /// deduplicated.
    /// </summary>
    public Task<TResponse> RepeatableAsync<TResponse>(
        GrpcMethod<TResponse> method, IMessage request, TimeSpan? timeout, CancellationToken cancellationToken)
        where TResponse : class, IMessage<TResponse> =>
        RunAsync(method, request, isWrite: true, isStamped: false, ClockOf(timeout), Closing, cancellationToken);

    /// <summary>
    /// Sends an idempotent write. Unlike other calls, it is not cancelled when disposal of the client begins, only when
    /// the client has finally closed.
    /// </summary>
    public Task<TResponse> UntilClosedAsync<TResponse>(
        GrpcMethod<TResponse> method, IMessage request, TimeSpan? timeout)
        where TResponse : class, IMessage<TResponse> =>
        RunAsync(method, request, isWrite: true, isStamped: false, ClockOf(timeout), Closed, CancellationToken.None);

    /// <summary>
    /// Sends an HTTP request with failover, and returns the first response that is not retryable, which may be an
    /// error. Throws if authentication fails or permission is denied.
    /// </summary>
    public async Task<RestResponse> SendAsync(RestRequest request, CancellationToken cancellationToken)
    {
        using var end = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, Closing);
        try
        {
            return await RunAsync(request, end.Token).ConfigureAwait(false);
        }
        catch (OperationCanceledException)
            when (Closing.IsCancellationRequested && !cancellationToken.IsCancellationRequested)
        {
            throw Disposed();
        }
        catch (OperationCanceledException e) when (e.Hides(cancellationToken))
        {
            throw e.With(cancellationToken);
        }
    }

    /// <summary>
    /// Creates the exception to throw when a caller gives up waiting. Its message includes the errors from the most
    /// recent failed attempts, if any.
    /// </summary>
    public KvorumUnavailableException TimedOut(string message) => _failing?.Unavailable(message) ?? new(message);

    /// <summary>Cancels all calls except those made with <see cref="UntilClosedAsync"/>.</summary>
    public void BeginClosing() => _closing.Cancel();

    public void Dispose()
    {
        // The token sources are not disposed, because watches and leases may still read their tokens.
        _closing.Cancel();
        _closed.Cancel();
        Pool.Dispose();
    }

    /// <summary>Converts a non-retryable gRPC error to the matching exception.</summary>
    public static KvorumClientException Refusal(GrpcStatusCode code, string detail)
    {
        return code switch
        {
            // Check for a quota error first. Its message quotes a key prefix or user name, which could contain the text
            // that the cases below look for.
            _ when CausesOf(detail) is FailureCauses.QuotaExceeded and var cause => Rejected(code, detail, cause),
            GrpcStatusCode.OutOfRange when Has("compacted") => new KvorumCompactedException(compactedRevision: null),
            GrpcStatusCode.ResourceExhausted when detail.StartsWith(GrpcFraming.TooLarge, StringComparison.Ordinal) =>
                Rejected(
                    GrpcStatusCode.InvalidArgument, $"it is too large. {detail.TrimEnd('.')}", FailureCauses.TooLarge),
            _ => AuthErrors.RefusalOf(detail) ?? Rejected(code, detail, Causes()),
        };

        FailureCauses Causes() =>
            Has("etcdserver: request is too large") ? FailureCauses.TooLarge
            : Has("etcdserver: lease already exists") ? FailureCauses.LeaseExists
            : Has("etcdserver: lease is provided") || Has(KvorumMetadata.TtlUnsupported) ? FailureCauses.TtlUnsupported
            : FailureCauses.None;

        bool Has(string text) => detail.Contains(text, StringComparison.Ordinal);

        static KvorumRefusedException Rejected(GrpcStatusCode code, string detail, FailureCauses causes) =>
            new(code.ToString(), $"The cluster rejected the request: {detail}.") { Causes = causes };
    }

    /// <summary>Classifies a status message or a watch's cancel reason.</summary>
    public static FailureCauses CausesOf(string detail) =>
        detail.StartsWith(QuotaExceeded, StringComparison.Ordinal) ? FailureCauses.QuotaExceeded : FailureCauses.None;

    public static ObjectDisposedException Disposed() =>
        new(nameof(KvorumClient), "The client was disposed; a pending write may have been applied.");

    private async Task<RestResponse> RunAsync(RestRequest request, CancellationToken cancellationToken)
    {
        var name = $"{request.Method} {request.PathAndQuery}";
        var call = new Call(name, request.IdempotencyKey is not null, ClockOf(timeout: null), cancellationToken);
        await BeginAsync(call, isRepeatable: request.Method == HttpMethod.Get, isGrpc: false).ConfigureAwait(false);
        while (true)
        {
            var step = await NextAsync(call).ConfigureAwait(false);
            var (responder, attempt) = await AttemptAsync(call, step, (index, end) =>
                call.Endpoints[index].SendAsync(request, Login.Basic, LimitOf(call, step), end)).ConfigureAwait(false);
            var endpoint = call.Endpoints[responder];
            if (attempt is { Outcome: AttemptOutcome.Answered, Response: { } response })
            {
                endpoint.Outage.Served(Logger, endpoint.Name, call.NeedsQuorum);
                Pool.Prefer(responder);
                if (response.AccessError is { } refusal)
                {
                    throw call.Failover.MayBeApplied ? call.Unknown(refusal) : refusal;
                }

                // Status 422 means that the idempotency key was used for another request. On a retry this happens if
                // authentication was enabled or disabled between the attempts, so the outcome is unknown.
                return response.Status == 422 && call.Failover.MayBeApplied
                    ? throw call.Unknown()
                    : response with { IsRepeated = call.Failover.MayBeApplied };
            }

            Failed(call, step.Endpoint, attempt);
            if (request.IsSentOnce && call.Failover.MayBeApplied)
            {
                Pool.Prefer(step.Endpoint + 1);
                throw call.Unknown();
            }
        }
    }

    private CallClock ClockOf(TimeSpan? timeout, Action? onData = null) =>
        new(Time, timeout ?? options.Timeout, isDeadline: timeout is not null && onData is null, onData);

    private async Task<TResponse> RunAsync<TResponse>(
        GrpcMethod<TResponse> method, IMessage request, bool isWrite, bool isStamped, CallClock clock,
        CancellationToken closing, CancellationToken cancellationToken)
        where TResponse : class, IMessage<TResponse>
    {
        var size = request.CalculateSize();
        if (size > RequestBytesMax)
        {
            throw new KvorumRefusedException(
                nameof(GrpcStatusCode.InvalidArgument),
                $"The request is too large: expected at most {RequestBytesMax} bytes, found {size}.")
            { Causes = FailureCauses.TooLarge };
        }

        ArgumentOutOfRangeException.ThrowIfLessThanOrEqual(clock.Limit, TimeSpan.Zero, "timeout");
        using var span = CallSpans.Start(method.Name);
        using var end = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, closing);
        var call = new Call(method.Name, isWrite, clock, end.Token)
        {
            IsLocal = request is Protocol.Etcd.RangeRequest { Serializable: true },
            IsLinearizable = isStamped || request is Protocol.Etcd.RangeRequest { Serializable: false },
            Span = span,
        };
        Exception? error = null;
        try
        {
            if (!isStamped)
            {
                return await RunAsync(call, method, MessageBody.Frame(request)).ConfigureAwait(false);
            }

            call.Stamp = _sessions.TryTake(out var free) ? free : await OpenSessionAsync(call).ConfigureAwait(false);
            var response = await RunAsync(call, method, MessageBody.Frame(request)).ConfigureAwait(false);
            _sessions.Return(call.Stamp.Value);
            return response;
        }
        catch (OperationCanceledException)
            when (closing.IsCancellationRequested && !cancellationToken.IsCancellationRequested)
        {
            throw error = Disposed();
        }
        catch (OperationCanceledException e) when (e.Hides(cancellationToken))
        {
            throw error = e.With(cancellationToken);
        }
        catch (Exception e)
        {
            error = e;
            throw;
        }
        finally
        {
            CallMetrics.Record(method.Name, call.Server, clock.Age, error);
            if (error is not null)
            {
                span?.Fail(error);
            }
        }
    }

    /// <summary>
    /// Opens a client session by sending an empty transaction as sequence number 1, and returns the session id and
    /// sequence number for the first real write. A real write must not have number 1, because that number opens a
    /// session: if the cluster evicted the session, a retry would open it again and apply the write twice. A retry with
    /// a higher number is refused instead.
    /// </summary>
    private async Task<SessionStamp> OpenSessionAsync(Call call)
    {
        var opening = new Call(call.Name, isWrite: false, call.Clock, call.Cancel)
        {
            Stamp = SessionStamp.New(),
            Span = call.Span,
            Parent = call,
        };
        await RunAsync(opening, EtcdMethods.Txn, OpeningBody).ConfigureAwait(false);
        return opening.Stamp.Value.Next();
    }

    private async Task<TResponse> RunAsync<TResponse>(Call call, GrpcMethod<TResponse> method, byte[] body)
        where TResponse : class, IMessage<TResponse>
    {
        // Changes of users, members and alarms are not deduplicated, so a late copy could undo a later change.
        var isRepeatable = body.Length <= CallClock.PartBytes
            && (!call.IsWrite || call.Stamp is not null || method.Service == EtcdMethods.LeaseService);
        await BeginAsync(call, isRepeatable, isGrpc: true).ConfigureAwait(false);

        // Capture the highest revision seen so far once, before the first attempt, and check every response against it.
        // A deduplicated retry returns the revision of the first attempt. Compared with a revision seen since then,
        // that would look as if the cluster had been rolled back.
        var sent = History.Now;
        while (true)
        {
            var step = await NextAsync(call).ConfigureAwait(false);
            var endpoint = call.Endpoints[step.Endpoint];
            if (call is { Stamp: not null, Failover.MayBeApplied: true }
                && !await DeduplicatesAsync(call, step).ConfigureAwait(false))
            {
                continue;
            }

            (call.Parent ?? call).Server = endpoint.Url;
            call.Span?.SetServer(endpoint.Url);
            var (responder, attempt, leader) = await AskAsync(call, step, method, body).ConfigureAwait(false);
            if (attempt.Response is { } response)
            {
                OnResponse(call, sent, responder, leader, attempt);
                return response;
            }

            if (attempt.Outcome is not AttemptOutcome.Answered)
            {
                Failed(call, step.Endpoint, attempt);
                if (endpoint.IsEtcd && call is { Stamp: not null, Failover.MayBeApplied: true })
                {
                    Pool.Prefer(step.Endpoint + 1);
                    throw call.Unknown();
                }
            }
            else if (attempt.Problem.StartsWith(KvorumMetadata.UnknownSession, StringComparison.Ordinal))
            {
                // The cluster has evicted this idle session, so it has also evicted the older sessions in the pool;
                // discard them all. Retry in a new session only if no earlier attempt may have been applied, because
                // the new session could not deduplicate the write.
                _sessions.Clear();
                call.Stamp = !call.Failover.MayBeApplied
                    ? await OpenSessionAsync(call).ConfigureAwait(false)
                    : throw call.Unknown();
            }
            else
            {
                if (call is { IsWrite: true, Stamp: { } stamp, Failover.MayBeApplied: false })
                {
                    _sessions.Return(stamp);
                }

                // If an earlier attempt may have been applied, some refusals of the retry do not prove that the write
                // had no effect, so report the outcome as unknown. Free space or permissions may have changed between
                // the attempts. The server does not recognize a retry if authentication was enabled or disabled in
                // between. Changes to users and roles are not deduplicated at all.
                var refusal = Refusal(attempt.Code, attempt.Problem);
                var isInconclusive = attempt.Code is GrpcStatusCode.ResourceExhausted
                    || refusal is KvorumRefusedException { IsAccessError: true }
                    || attempt.Problem.StartsWith(KvorumMetadata.SequenceRefused, StringComparison.Ordinal)
                    || method.Service == EtcdMethods.Auth
                    || (method.Metadata is not null && refusal.Causes is FailureCauses.TtlUnsupported);
                throw call.Failover.MayBeApplied && isInconclusive ? call.Unknown(refusal) : refusal;
            }
        }
    }

    /// <summary>Resolves the call's endpoints, and chooses the one to ask first.</summary>
    /// <param name="isRepeatable">Whether the request is safe and cheap to send to two endpoints at once.</param>
    private async ValueTask BeginAsync(Call call, bool isRepeatable, bool isGrpc)
    {
        var endpoints = await Pool.EndpointsAsync(call.Clock.Limit, call.Cancel).ConfigureAwait(false);
        call.MayBypass = isRepeatable && endpoints.Length > 1;
        call.Begin(endpoints, isRepeatable
            ? Pool.Preferred
            : await SilenceProbe.ChooseAsync(endpoints, Pool.Preferred, isGrpc, call.Clock.Limit, Time, call.Cancel)
                .ConfigureAwait(false));
    }

    /// <summary>Makes one attempt, and bypasses a silent endpoint if the call allows that.</summary>
    private async ValueTask<(int Endpoint, Attempt<T> Attempt)> AttemptAsync<T>(
        Call call, FailoverStep step, Func<int, CancellationToken, Task<Attempt<T>>> ask)
    {
        if (!call.MayBypass)
        {
            return (step.Endpoint, await ask(step.Endpoint, call.Cancel).ConfigureAwait(false));
        }

        var attempt = new BypassingAttempt<T>(call.Endpoints, step.Endpoint, ask, Time);
        var result = await attempt.RunAsync(call.Cancel).ConfigureAwait(false);
        call.Failover.Ended(attempt.MayBeApplied ? AttemptOutcome.Unknown : AttemptOutcome.NoEffect, call.IsWrite);
        if (result.Endpoint != step.Endpoint)
        {
            var silent = call.Endpoints[step.Endpoint];
            var level = silent.Outage.Failed(needsQuorum: false);
            Logger.AttemptFailed(level, silent.Name, call.Name, "no response, while another endpoint responded");
            Pool.Prefer(result.Endpoint);
        }

        if (attempt.IsStillSilent)
        {
            call.Endpoints[step.Endpoint].Liveness.Abandon();
        }

        return result;
    }

    /// <returns>
    /// The endpoint that the result came from, the result of the attempt, and the leader's URL if a response reported
    /// it.
    /// </returns>
    private async Task<(int Endpoint, Attempt<TResponse> Attempt, string? Leader)> AskAsync<TResponse>(
        Call call, FailoverStep step, GrpcMethod<TResponse> method, byte[] body)
        where TResponse : class, IMessage<TResponse>
    {
        string? leader = null;
        var (responder, attempt) = method.IsHedged
            ? await HedgedAttempt.RunAsync(step.Endpoint, call.Endpoints.Length, AskOneAsync, Time, call.Cancel)
                .ConfigureAwait(false)
            : await AttemptAsync(call, step, AskOrCopyAsync).ConfigureAwait(false);
        if (responder != step.Endpoint)
        {
            Pool.Failed(call.Endpoints[step.Endpoint]);
            Pool.Prefer(responder);
            (call.Parent ?? call).Server = call.Endpoints[responder].Url;
            call.Span?.SetServer(call.Endpoints[responder].Url);
        }

        return (responder, attempt, leader);

        Task<Attempt<TResponse>> AskOrCopyAsync(int index, CancellationToken cancellationToken) =>
            index != step.Endpoint && call is { IsWrite: true, Stamp: not null }
                ? CopyWriteAsync(index, cancellationToken)
                : AskOneAsync(index, cancellationToken);

        async Task<Attempt<TResponse>> CopyWriteAsync(int index, CancellationToken cancellationToken) =>
            !call.Endpoints[step.Endpoint].IsEtcd
            && ChecksStamps(await SendInvalidStampAsync(call.Endpoints[index], step, cancellationToken)
                .ConfigureAwait(false))
                ? await AskOneAsync(index, cancellationToken).ConfigureAwait(false)
                : Attempt<TResponse>.Failed(hadNoEffect: true, "a copy of the write might not be deduplicated");

        Task<Attempt<TResponse>> AskOneAsync(int index, CancellationToken cancellationToken)
        {
            var endpoint = call.Endpoints[index];
            return Login.AttemptAsync(endpoint, LimitOf(call, step), call.IsLocal, (token, left) =>
                endpoint.CallUnaryAsync(
                    method, body, call.Stamp, token, left, url => leader = url, cancellationToken, call.Clock),
                cancellationToken);
        }
    }

    /// <summary>
    /// Checks that an endpoint deduplicates retries, before a write that may already have been applied is sent to it
    /// again. The check sends an invalid session stamp (the session id and sequence number that identify a write). A
    /// Kvorum node rejects the invalid stamp. etcd ignores stamps, and so would apply the write twice.
    /// </summary>
    /// <returns>False if the endpoint failed to respond to the check.</returns>
    /// <exception cref="KvorumOutcomeUnknownException">
    /// The endpoint ignores session stamps, or refuses the caller.
    /// </exception>
    private async Task<bool> DeduplicatesAsync(Call call, FailoverStep step)
    {
        var probe = await SendInvalidStampAsync(call.Endpoints[step.Endpoint], step, call.Cancel).ConfigureAwait(false);
        if (probe.Outcome is not AttemptOutcome.Answered)
        {
            Failed(call, step.Endpoint, probe with { Outcome = AttemptOutcome.NoEffect });
            return false;
        }

        Pool.Prefer(step.Endpoint);
        return ChecksStamps(probe)
            ? true
            : throw call.Unknown(probe.Response is null ? Refusal(probe.Code, probe.Problem) : null);
    }

    private Task<Attempt<Protocol.Etcd.TxnResponse>> SendInvalidStampAsync(
        Endpoint endpoint, FailoverStep step, CancellationToken cancellationToken) =>
        Login.AttemptAsync(
            endpoint, step.Limit, isLocal: false,
            (token, left) => endpoint.CallUnaryAsync(
                EtcdMethods.Txn, OpeningBody, new("0", 0), token, left, _ => { }, cancellationToken),
            cancellationToken);

    private static bool ChecksStamps(Attempt<Protocol.Etcd.TxnResponse> probe) =>
        probe.Problem.StartsWith(KvorumMetadata.Session, StringComparison.Ordinal);

    /// <summary>
    /// Returns the timeout of an attempt. If the server is etcd, a write gets all of the call's remaining time: etcd
    /// does not deduplicate retries, so a write that times out cannot be retried safely.
    /// </summary>
    private static TimeSpan LimitOf(Call call, FailoverStep step)
    {
        var left = TimeSpan.FromTicks(Math.Max(Failover.AttemptMin.Ticks, call.Clock.Left.Ticks));
        var isLastAttempt = call is { IsWrite: true, Stamp: not null } && call.Endpoints[step.Endpoint].IsEtcd;
        return isLastAttempt || left < step.Limit ? left : step.Limit;
    }

    /// <summary>
    /// Waits for any back-off delay and returns the next attempt to make. Throws if the call has timed out.
    /// </summary>
    private async ValueTask<FailoverStep> NextAsync(Call call)
    {
        if (call.IsOver)
        {
            throw call.GaveUp();
        }

        var step = call.Failover.Next(call.Clock.Used);
        while (step.Action is FailoverAction.Pause)
        {
            if (Array.TrueForAll(call.Endpoints, endpoint => endpoint.IsDiagnosed)
                && options.GivesUpAfter?.Invoke(call.Clock.Age) is true)
            {
                throw call.GaveUp();
            }

            await Task.Delay(step.Limit, Time, call.Cancel).ConfigureAwait(false);
            step = call.Failover.Next(call.Clock.Used);
        }

        return step.Action is FailoverAction.Ask ? step : throw call.GaveUp();
    }

    private void OnResponse<TResponse>(
        Call call, ObservedRevision sent, int endpoint, string? leader, Attempt<TResponse> attempt)
    {
        if (ClusterHistory.HeaderOf(attempt.Response) is { } header)
        {
            History.Observe(sent, header.ClusterId, header.Revision, attempt.Hints, call.IsLinearizable);
        }

        _failing = null;
        call.Endpoints[endpoint].Outage.Served(Logger, call.Endpoints[endpoint].Name, call.NeedsQuorum);
        if (leader is null || !Pool.PreferLeader(leader))
        {
            Pool.Prefer(endpoint);
        }
    }

    private void Failed<TResponse>(Call call, int endpoint, Attempt<TResponse> attempt)
    {
        var (outcome, _, _, problem, causes) = attempt;
        var level = call.Endpoints[endpoint].Outage.Failed(call.NeedsQuorum);
        var reason = problem.TrimEnd('.');
        Logger.AttemptFailed(level, call.Endpoints[endpoint].Name, call.Name, reason);
        Pool.Failed(call.Endpoints[endpoint]);
        var note = options.Endpoints.Where(url => EndpointUrl.Plain(url) == call.Endpoints[endpoint].Url)
            .Select(EndpointUrl.GuessedPortNote).FirstOrDefault();
        call.Failed(endpoint, outcome, note is null ? problem : $"{reason}. {note}", causes, attempt.IsTimedOut);
        _failing = call;
        call.Span?.CountFailedAttempt();
        call.Clock.OnAttemptFailed();
        if (attempt.IsTimedOut && call.Clock.Used >= call.Clock.Limit)
        {
            call.IsOver = true;

            // Make the next call start with the next endpoint. Otherwise calls with a short timeout would always time
            // out on this endpoint, and never try the others.
            Pool.Prefer(endpoint + 1);
        }
    }
}
