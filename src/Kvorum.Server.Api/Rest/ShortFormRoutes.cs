using System.Collections.Frozen;
using System.Text;
using System.Text.Unicode;
using Kvorum.Kv;
using Kvorum.Node;
using Kvorum.Server.Auth;
using Kvorum.Server.Http;
using Kvorum.Server.Requests;
using Microsoft.AspNetCore.Http;

namespace Kvorum.Server.Api.Rest;

/// <summary>
/// The short-form API: <c>GET /{key}</c>, and <c>POST /{key}</c> with a form field <c>value</c>. Followers redirect to
/// the leader if the client can follow the redirect. Values are the same bytes as under <c>/v1/kv/</c>.
/// </summary>
internal sealed class ShortFormRoutes(ServerContext context)
{
    /// <summary>
    /// Paths that are never treated as keys. Keys with these names are reachable under <c>/v1/kv/</c>.
    /// </summary>
    private static readonly FrozenSet<string>.AlternateLookup<ReadOnlySpan<char>> Reserved = FrozenSet.Create(
        StringComparer.Ordinal, "v1", "v3", "keys", "admin", "health", "livez", "readyz", "metrics", "openapi.json",
        "start", "stop", "lab", "dashboard", "version").GetAlternateLookup<ReadOnlySpan<char>>();

    /// <summary>Usual paths of health probes, in lower case and without '-' and '_'.</summary>
    private static readonly string[] ProbeNames =
    [
        "health", "healthz", "healthy", "healthcheck", "healthchecks", "heartbeat", "ready", "readyz", "readiness",
        "readinessz", "live", "livez", "liveness", "livenessz", "alive", "isalive", "startup", "startupz", "ping",
        "probe", "status", "statusz", "up",
    ];

    public RestRoute[] Routes() =>
    [
        new(Verbs.Read, "/{key}", Access.User, GetAsync) { Matches = IsKey },
        new(Verbs.Post, "/{key}", Access.User, PostAsync),
    ];

    private static bool IsKey(ReadOnlySpan<char> path) =>
        !path.IsEmpty && !path.Contains('/') && !Reserved.Contains(path);

    private Task GetAsync(HttpContext http, RequestTarget target) => GuardAsync(http, target, ReadAsync);

    private Task PostAsync(HttpContext http, RequestTarget target) => GuardAsync(http, target, WriteAsync);

    private static bool IsProbeName(string key) =>
        ProbeNames.Contains(string.Concat(key.Split('-', '_')), StringComparer.OrdinalIgnoreCase);

    private async Task ReadAsync(HttpContext http, string key) =>
        await RespondAsync(http, key, await FindAsync(http, key).ConfigureAwait(false)).ConfigureAwait(false);

    /// <exception cref="ProblemException">
    /// The key does not exist, and has a name that health probes commonly request, such as "healthz". Other missing
    /// keys get status 200, which a misconfigured probe would take as healthy.
    /// </exception>
    private static async Task<byte[]?> FindAsync(HttpContext http, string key)
    {
        var query = new RangeQuery(Encoding.UTF8.GetBytes(key), default);
        var found = await ClientRequest.Of(http).ReadAsync(query, Consistency.Linearizable, copies: 2)
            .ConfigureAwait(false);
        if (found.Rows.Count == 0 && IsProbeName(key))
        {
            throw new ProblemException(
                Problem.RouteNotFound,
                $"Path: there is no key {Problem.Quote(key)}. Probes use /readyz for readiness, /livez for liveness.");
        }

        return found.Rows.Count > 0 ? found.Rows[0].Value : null;
    }

    private async Task WriteAsync(HttpContext http, string key)
    {
        var session = RequestHeaders.Session(http);
        var form = await FormValue.ReadAsync(http).ConfigureAwait(false) ?? [];
        if (!Utf8.IsValid(form))
        {
            throw new ProblemException(
                Problem.BadBody,
                "Form field 'value': expected UTF-8; use /v1/kv/{key} for binary values.");
        }

        var value = Encoding.UTF8.GetBytes(Encoding.UTF8.GetString(form).Trim());
        if (value.Length == 0)
        {
            throw EmptyKeyOrValue();
        }

        var put = new Put(Encoding.UTF8.GetBytes(key), value) { Session = session };
        var done = await ClientRequest.Of(http).ProposeAsync(put).ConfigureAwait(false);
        ProblemWriter.Check(done.Status, done.Revision);
        await RespondAsync(http, key, value).ConfigureAwait(false);
    }

    /// <summary>
    /// Redirects the request to the leader or runs it here, and converts failures to this API's error format.
    /// </summary>
    private async Task GuardAsync(HttpContext http, RequestTarget target, Func<HttpContext, string, Task> run)
    {
        try
        {
            var key = KeyOf(target);
            if (Reserved.Contains(key))
            {
                throw new ProblemException(
                    Problem.RouteNotFound,
                    $"Path: '{key}' is reserved; the key is at /v1/kv/{key}.");
            }

            if (RedirectUrlFor(http.Request) is { } url)
            {
                var location = HeaderText.Of(string.Concat(HeaderText.OfUrl(url), target.PathAndQuery));
                await RedirectAsync(http, key, location).ConfigureAwait(false);
                return;
            }

            await run(http, key).ConfigureAwait(false);
        }
        catch (ProblemException e) when (e.Problem == Problem.EmptyKey)
        {
            await RespondWithErrorAsync(http, StatusCodes.Status503ServiceUnavailable, e.Message).ConfigureAwait(false);
        }
        catch (ProblemException e) when (e.Problem != Problem.RouteNotFound && e.Problem != Problem.TooLarge)
        {
            await RespondWithErrorAsync(http, e.Problem.Status, e.Message).ConfigureAwait(false);
        }
        catch (NoLeaderException)
        {
            await RespondNoLeaderAsync(http).ConfigureAwait(false);
        }
        catch (KvorumException e) when (e is not CallerRefusedException)
        {
            if (e is OverloadedException or QuotaExceededException)
            {
                ClientRequest.Of(http).CountRefusal(e);
            }

            var problem = ProblemWriter.Of(e);
            await RespondWithErrorAsync(
                http, problem.Status, "system error: " + ProblemWriter.DetailOf(e), problem.Outcome)
                .ConfigureAwait(false);
        }
    }

    private static string KeyOf(RequestTarget target)
    {
        var bytes = KeyText.FromPath(target.Path[1..]);
        if (!Utf8.IsValid(bytes))
        {
            throw new ProblemException(Problem.BadTarget, "Key: expected UTF-8; use /v1/kv/{key} for binary keys.");
        }

        var key = Encoding.UTF8.GetString(bytes).Trim();
        return key.Length > 0 ? key : throw EmptyKeyOrValue();
    }

    private static ProblemException EmptyKeyOrValue() => new(Problem.EmptyKey, "empty key or value");

    /// <summary>
    /// Returns the leader's client URL if the request should be redirected there; null if this node should serve it.
    /// </summary>
    /// <exception cref="NoLeaderException">This node knows no leader, or has just lost its leadership.</exception>
    private string? RedirectUrlFor(HttpRequest request)
    {
        // Do not redirect if authentication is enabled, because clients drop their credentials when redirected to
        // another host. Do not redirect from an embedded node either, because its clients may be able to reach only the
        // application's address.
        var status = context.Status;
        if (status.Role is NodeRole.Leader || context.Options.IsEmbedded || context.Gate.Auth.IsEnabled)
        {
            return null;
        }

        return status.Leader is { } leader && leader != status.Node
            ? context.Members.ReachableUrlOf(leader, request)
            : throw new NoLeaderException();
    }

    private static async Task RedirectAsync(HttpContext http, string key, string location)
    {
        // If the key has the name of a health endpoint, check that the key exists before redirecting. A health probe
        // would treat a redirect as success.
        if (!HttpMethods.IsPost(http.Request.Method) && IsProbeName(key))
        {
            await FindAsync(http, key).ConfigureAwait(false);
        }

        // Use 307 for a write, because it keeps the method and the body. Clients of this API expect 302 for a read.
        var response = http.Response;
        response.StatusCode = HttpMethods.IsPost(http.Request.Method)
            ? StatusCodes.Status307TemporaryRedirect
            : StatusCodes.Status302Found;
        response.Headers.Location = location;
        response.ContentLength = 0;
    }

    private static async Task RespondAsync(HttpContext http, string key, byte[]? value)
    {
        using var body = new ResponseBuffer();
        using (var json = body.OpenJson())
        {
            json.WriteStartObject();
            json.WriteBoolean("ok"u8, true);
            json.WriteString("key"u8, key);
            if (value is null)
            {
                json.WriteNull("value"u8);
            }
            else if (!KeyText.WriteValue(json, "value", value))
            {
                // The value is binary data that was stored through another API. Tell the client that it is
                // base64-encoded.
                json.WriteString("encoding"u8, "base64"u8);
            }

            json.WriteEndObject();
        }

        await body.SendAsync(http, StatusCodes.Status200OK, "application/json").ConfigureAwait(false);
    }

    private static Task RespondNoLeaderAsync(HttpContext http) =>
        RespondWithErrorAsync(http, StatusCodes.Status503ServiceUnavailable, "no leader");

    private static async Task RespondWithErrorAsync(HttpContext http, int status, string error, Outcome? outcome = null)
    {
        using var body = new ResponseBuffer();
        using (var json = body.OpenJson())
        {
            json.WriteStartObject();
            json.WriteBoolean("ok"u8, false);
            json.WriteString("error"u8, error);
            if (outcome is { } known)
            {
                json.WriteString("outcome"u8, Problem.NameOf(known));
            }

            json.WriteEndObject();
        }

        if (status is StatusCodes.Status503ServiceUnavailable or StatusCodes.Status429TooManyRequests)
        {
            http.Response.Headers.RetryAfter = "1";
        }

        await body.SendAsync(http, status, "application/json").ConfigureAwait(false);
    }
}
