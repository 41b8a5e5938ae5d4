using System.Runtime.CompilerServices;
using System.Text;
using Kvorum.Protocol.Grpc;
using Microsoft.Extensions.Logging;
using V3 = Kvorum.Protocol.Etcd;

namespace Kvorum.Client;

/// <summary>
/// Holds a client's credentials and the token that its calls share. A call that needs a token logs in as part of its
/// attempt at one endpoint. The login therefore uses that call's failover, timeout and error messages.
/// </summary>
internal sealed class Login(KvorumClientOptions options)
{
    /// <summary>How many times in a row a call may replace a rejected token before it fails.</summary>
    public const int RenewalsMax = 3;

    /// <summary>
    /// A dummy token to send while authentication is off. Once authentication is enabled, nodes reject it, which makes
    /// the client log in. A request without any token would instead run as the user named in the client certificate.
    /// </summary>
    public const string Placeholder = "none";

    /// <summary>
    /// How long a refused login is cached, so that a busy application with a wrong password does not flood the nodes.
    /// </summary>
    private static readonly TimeSpan RefusalLifetime = TimeSpan.FromSeconds(1);

    /// <summary>The minimum interval between log messages about refused logins.</summary>
    private static readonly TimeSpan ReportInterval = TimeSpan.FromMinutes(1);

    private readonly ILogger _logger = options.Loggers.CreateLogger("Kvorum.Client");

    /// <summary>
    /// One semaphore per endpoint, which allows one login at a time there. A stalled node therefore does not delay
    /// logins at other nodes.
    /// </summary>
    private readonly ConditionalWeakTable<Endpoint, SemaphoreSlim> _turns = [];

    private string? _token = options.Token;
    private volatile Refusal? _refusal;
    private volatile Refusal? _reported;

    /// <summary>
    /// The time of the last failure of <see cref="TryLogInBlocking"/> at each endpoint. That method cannot tell a wrong
    /// password from an unavailable node, so its failures are recorded separately here, and do not affect other calls.
    /// </summary>
    private readonly ConditionalWeakTable<Endpoint, StrongBox<long>> _failedAt = [];

    /// <summary>Basic credentials, which a node verifies without a quorum; null without a user.</summary>
    public string? Basic { get; } = options.User is null ? null : BasicOf(options.User, options.Password);

    public static string BasicOf(string user, string? password) =>
        $"Basic {Convert.ToBase64String(Encoding.UTF8.GetBytes($"{user}:{password}"))}";

    /// <summary>Makes an attempt with a token, and repeats it with a new one if the node rejects the token.</summary>
    /// <param name="isLocal">
    /// Whether one node can serve the request without a quorum. If so, and there is no token yet, Basic credentials are
    /// tried first, because a login would need a quorum.
    /// </param>
    /// <param name="send">Takes the authorization header and the time that is left.</param>
    public Task<Attempt<T>> AttemptAsync<T>(
        Endpoint endpoint, TimeSpan limit, bool isLocal, Func<string?, TimeSpan, Task<Attempt<T>>> send,
        CancellationToken cancellationToken) =>
        options.User is null ? send(options.Token, limit) : AttemptAsUserAsync(
            endpoint, limit, isLocal, send, cancellationToken);

    /// <summary>
    /// Returns the token for opening a stream, and logs in first if necessary. If no user is configured, it returns the
    /// token from the options, which may be null.
    /// </summary>
    /// <exception cref="IOException">The endpoint could not serve the login.</exception>
    /// <exception cref="KvorumRefusedException">The password is wrong.</exception>
    public async Task<string?> TokenAsync(Endpoint endpoint, CancellationToken cancellationToken) =>
        options.User is null
        ? options.Token
        : await LogInAsync(endpoint, options.Timeout, cancellationToken).ConfigureAwait(false) switch
        {
            { Response: { } token } => token,
            { Outcome: AttemptOutcome.Answered } refused =>
                throw RetryingInvoker.Refusal(refused.Code, refused.Problem),
            var failed => throw new AttemptFailedException(failed.Problem, failed.Causes),
        };

    /// <summary>Returns the current token, for a call that cannot wait for a login.</summary>
    public string? CurrentFor(Endpoint endpoint) => options.User is null ? options.Token
        : Volatile.Read(ref _token) is { } token and not Placeholder ? token
        : endpoint.IsEtcd ? null : Placeholder;

    /// <summary>
    /// Logs in synchronously, without using the thread pool. Throws the same exceptions as
    /// <see cref="BlockingCall.Run"/>.
    /// </summary>
    /// <param name="token">
    /// The new token. If the login fails, it is the value to send while authentication is off, in case that is why the
    /// login failed.
    /// </param>
    /// <returns>Whether another attempt may succeed.</returns>
    public bool TryLogInBlocking(Endpoint endpoint, TimeSpan limit, out string? token)
    {
        token = endpoint.IsEtcd ? null : Placeholder;
        if (options.User is null
            || (_failedAt.TryGetValue(endpoint, out var at) && options.Time.GetElapsedTime(at.Value) < RefusalLifetime))
        {
            return false;
        }

        var request = new V3.AuthenticateRequest { Name = options.User, Password = options.Password };
        if (BlockingCall.Run(endpoint, options.Tls, EtcdMethods.Authenticate, [request], null, limit) is [var response])
        {
            token = response.Token;
            Volatile.Write(ref _token, token);
        }
        else
        {
            // The node may merely be unavailable, so keep the current token for other calls.
            _failedAt.AddOrUpdate(endpoint, new(options.Time.GetTimestamp()));
        }

        return true;
    }

    /// <summary>
    /// Discards the token if the error shows that it was rejected, unless another call has already replaced it.
    /// </summary>
    /// <returns>Whether a new login may help.</returns>
    public bool TryDiscard(string? token, string error)
    {
        if (options.User is null || !AuthErrors.NeedsLogin(error))
        {
            return false;
        }

        Interlocked.CompareExchange(ref _token, null, token);
        return true;
    }

    private async Task<Attempt<T>> AttemptAsUserAsync<T>(
        Endpoint endpoint, TimeSpan limit, bool isLocal, Func<string?, TimeSpan, Task<Attempt<T>>> send,
        CancellationToken cancellationToken)
    {
        var began = options.Time.GetTimestamp();
        for (var renewals = 0; ; renewals++)
        {
            var token = Volatile.Read(ref _token);
            if (token is null && isLocal)
            {
                token = Basic;
                isLocal = false;
            }
            else if (token is null)
            {
                var login = await LogInAsync(endpoint, Left(limit, began), cancellationToken).ConfigureAwait(false);
                token = login.Response;
                if (token is null)
                {
                    return new Attempt<T>(login.Outcome, default, login.Code, login.Problem, login.Causes)
                    {
                        IsTimedOut = login.IsTimedOut,
                    };
                }
            }

            var attempt = await send(token, Left(limit, began)).ConfigureAwait(false);
            if (attempt.Outcome is AttemptOutcome.Unknown || !TryDiscard(token, attempt.Problem)
                || renewals == RenewalsMax)
            {
                return attempt;
            }
        }
    }

    private async Task<Attempt<string>> LogInAsync(
        Endpoint endpoint, TimeSpan limit, CancellationToken cancellationToken)
    {
        var began = options.Time.GetTimestamp();
        var turn = _turns.GetValue(endpoint, _ => new SemaphoreSlim(1));
        if (!await turn.WaitAsync(
            (int)Math.Min(limit.TotalMilliseconds, int.MaxValue), cancellationToken).ConfigureAwait(false))
        {
            return Attempt<string>.Failed(hadNoEffect: true, $"no login within {limit.TotalSeconds:0.0} s") with
            {
                IsTimedOut = true,
            };
        }

        try
        {
            if (Volatile.Read(ref _token) is { } token)
            {
                return Attempt<string>.Done(token);
            }

            if (_refusal is { } last && options.Time.GetElapsedTime(last.At) < RefusalLifetime)
            {
                return last.Attempt;
            }

            var login = await AuthenticateAsync(endpoint, Left(limit, began), cancellationToken).ConfigureAwait(false);
            if (login.Response is not null)
            {
                Volatile.Write(ref _token, login.Response);
                _reported = null;
            }
            else if (login.Outcome is AttemptOutcome.Answered)
            {
                _refusal = new Refusal(login, options.Time.GetTimestamp());
                if (_reported is not { } reported || options.Time.GetElapsedTime(reported.At) >= ReportInterval)
                {
                    _reported = _refusal;
                    _logger.LoginRefused(endpoint.Name, options.User, login.Problem.TrimEnd('.'));
                }
            }

            return login;
        }
        finally
        {
            turn.Release();
        }
    }

    private async Task<Attempt<string>> AuthenticateAsync(
        Endpoint endpoint, TimeSpan limit, CancellationToken cancellationToken)
    {
        var body = MessageBody.Frame(new V3.AuthenticateRequest { Name = options.User, Password = options.Password });
        var attempt = await endpoint
            .CallUnaryAsync(
                EtcdMethods.Authenticate, body, stamp: null, authorization: null, limit, _ => { }, cancellationToken)
            .ConfigureAwait(false);
        return attempt switch
        {
            { Response: { } response } => Attempt<string>.Done(response.Token),
            { Problem: AuthErrors.NotEnabled } => Attempt<string>.Done(Placeholder),
            { Outcome: AttemptOutcome.Answered, Code: not GrpcStatusCode.ResourceExhausted } =>
                Attempt<string>.Refused(attempt.Code, attempt.Problem),

            // Only the login failed; the actual request was never sent.
            _ => Attempt<string>.Failed(hadNoEffect: true, attempt.Problem, attempt.Causes) with
            {
                IsTimedOut = attempt.IsTimedOut,
            },
        };
    }

    private TimeSpan Left(TimeSpan limit, long began) =>
        TimeSpan.FromTicks(Math.Max((limit - options.Time.GetElapsedTime(began)).Ticks, Failover.AttemptMin.Ticks));

    private sealed record Refusal(Attempt<string> Attempt, long At);
}
