using System.Diagnostics;
using Kvorum.Node;
using Kvorum.Server.Http;
using Kvorum.Server.Load;
using Kvorum.Server.Requests;
using Kvorum.Server.Tracing;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.Extensions.Logging;

namespace Kvorum.Server.Hosting;

/// <summary>
/// The terminal handler of the HTTP API: routes a request by its raw target, runs it, and converts every failure to a
/// problem response.
/// </summary>
internal sealed class RestApi(RequestGate gate, IEnumerable<RestRoute> routes, ILoggerFactory loggers)
{
    private const string AllMethods = "GET, HEAD, PUT, POST, DELETE, OPTIONS";

    private readonly RestRouter _router = new(routes);
    private readonly ILogger _logger = loggers.CreateLogger(LogCategory.Rest);

    public async Task HandleAsync(HttpContext http)
    {
        ProblemWriter.ForbidSniffing(http.Response);
        var span = Spans.IsOn ? StartSpan(http) : null;
        var isAborted = false;
        try
        {
            using var request = new ClientRequest(gate, http, FrontEnd.Http, MemoryUse.Requests);
            http.Features.Set(request);
            http.Features.Set(request.Memory);
            try
            {
                request.Enter();
                await RouteAsync(http, request).ConfigureAwait(false);
                request.Succeeded = true;
            }
            catch (Exception e) when (IsRefusal(e))
            {
                request.CountRefusal(e);
                throw;
            }
        }
        catch (ProblemException e)
        {
            await ProblemWriter.WriteAsync(http, e.Problem, e.Message, e).ConfigureAwait(false);
        }
        catch (KvorumException e)
        {
            await ProblemWriter.WriteAsync(http, ProblemWriter.Of(e), ProblemWriter.DetailOf(e)).ConfigureAwait(false);
        }
        catch (BadHttpRequestException e)
        {
            // Kestrel rejected the body as truncated, too slow or badly framed. Pass its message on.
            var problem = e.StatusCode == Problem.TooLarge.Status
                ? Problem.TooLarge
                : Problem.HostRefused with { Status = e.StatusCode };
            await ProblemWriter.WriteAsync(http, problem, e.Message).ConfigureAwait(false);
        }
        catch (Exception e) when (ClientAbort.Caused(e, http))
        {
            isAborted = true; // The client has disconnected, so no response is sent.
        }
        catch (Exception e)
        {
            var route = _router.Match(http.Request.Path.Value)?.Name ?? "(none)";
            _logger.RequestFailed(e, http.Request.Method, route);
            await ProblemWriter.WriteAsync(http, Problem.Internal, "Unexpected failure; see the node's log.")
                .ConfigureAwait(false);
        }
        finally
        {
            span?.EndHttp(http, isAborted);
        }
    }

    private static bool IsRefusal(Exception failure) =>
        (failure is KvorumException expected ? ProblemWriter.Of(expected) : (failure as ProblemException)?.Problem)
        is
        {
            Status: StatusCodes.Status401Unauthorized or StatusCodes.Status403Forbidden
                or StatusCodes.Status429TooManyRequests or StatusCodes.Status507InsufficientStorage,
        };

    /// <summary>
    /// Starts a span for API routes only. The dashboard, lab and status pages are polled, and would flood the traces.
    /// </summary>
    private Activity? StartSpan(HttpContext http) =>
        RequestTarget.TryParse(http.Features.GetRequiredFeature<IHttpRequestFeature>().RawTarget, out var target)
        && _router.Match(target.Path)?.Name is { } name
        && (name is "/keys/{key}" or "/{key}" || name.StartsWith("/v1/", StringComparison.Ordinal))
            ? RequestSpans.StartHttp(http, name, gate.Status.Name)
            : null;

    private Task RouteAsync(HttpContext http, ClientRequest request)
    {
        var raw = http.Features.GetRequiredFeature<IHttpRequestFeature>().RawTarget;
        if (!RequestTarget.TryParse(raw, out var target))
        {
            throw new ProblemException(
                Problem.BadTarget,
                $"Request target: expected a path, found {Problem.Quote(raw)}.");
        }

        var method = http.Request.Method;
        var isOptions = HttpMethods.IsOptions(method);
        if (isOptions && target.Path.IsEmpty)
        {
            return RespondToOptions(http, AllMethods);
        }

        var resource = _router.Match(target.Path) ?? throw new ProblemException(
            Problem.RouteNotFound,
            $"Path: expected one of those in /openapi.json, found {Problem.Quote(target.Path)}.");
        if (isOptions)
        {
            return RespondToOptions(http, resource.Allow);
        }

        var route = resource.RouteOf(method);
        var rule = route.HtmlAccess is { } forHtml && RequestHeaders.PrefersHtml(http.Request) ? forHtml : route.Access;
        var authorization = request.AuthorizeAsync(rule, route.Name);
        return authorization.IsCompletedSuccessfully
            ? route.Handler(http, target)
            : RunAfterAsync(authorization, http, target, route);
    }

    private static async Task RunAfterAsync(
        ValueTask authorization, HttpContext http, RequestTarget target, RestRoute route)
    {
        await authorization.ConfigureAwait(false);
        await route.Handler(http, target).ConfigureAwait(false);
    }

    private static Task RespondToOptions(HttpContext http, string allow)
    {
        http.Response.StatusCode = StatusCodes.Status204NoContent;
        http.Response.Headers.Allow = allow;
        return Task.CompletedTask;
    }
}
