using System.Diagnostics;
using Kvorum.Node;
using Kvorum.Server.Dashboard;
using Kvorum.Server.Lab;
using Kvorum.Server.Mirror;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.Extensions.Logging;

namespace Kvorum.Server.Rest;

/// <summary>
/// The HTTP interface of a node: finds the route of a request by its raw target, runs it, and answers every failure as
/// a problem. It ends the pipeline: whatever comes here is answered here.
/// </summary>
/// <remarks>
/// Not endpoint routing, because that matches a path already decoded and cleaned, in which keys with slashes, dots or
/// bytes that are not UTF-8 have lost themselves; and because one prefix test is cheaper on the hot path.
/// </remarks>
internal sealed class RestApi
{
    private const string AllMethods = "GET, HEAD, PUT, POST, DELETE, OPTIONS";

    private readonly ILogger _logger;
    private readonly RequestGate _gate;
    private readonly MembersRoutes _membersRoutes;
    private readonly AlarmRoutes _alarmRoutes;
    private readonly LeaderRoutes _leaderRoutes;
    private readonly UpgradeRoutes _upgradeRoutes;
    private readonly MigrationRoutes _migrationRoutes;
    private readonly MirrorRoutes _mirrorRoutes;
    private readonly StatusRoutes _statusRoutes;
    private readonly ShortFormRoutes _shortFormRoutes;
    private readonly DashboardRoutes _dashboardRoutes;

    /// <summary>Null on a node without a lab.</summary>
    private readonly LabRoutes? _labRoutes;

    public RestApi(ServerContext context, OpenPages pages, FaultLab? lab, ILoggerFactory loggers)
    {
        _logger = loggers.CreateLogger("Kvorum.Server.Rest");
        _gate = context.Gate;
        _membersRoutes = new MembersRoutes(context);
        _alarmRoutes = new AlarmRoutes(context);
        _leaderRoutes = new LeaderRoutes(context);
        _upgradeRoutes = new UpgradeRoutes(context);
        _migrationRoutes = new MigrationRoutes(context);
        _mirrorRoutes = new MirrorRoutes(context);
        _statusRoutes = new StatusRoutes(context);
        _shortFormRoutes = new ShortFormRoutes(context);
        _dashboardRoutes = new DashboardRoutes(context, pages);
        _labRoutes = lab is not null
            ? new LabRoutes(lab, new Origins(context), context.NewMemberClient())
            : null;
    }

    public async Task HandleAsync(HttpContext http)
    {
        ProblemWriter.ForbidSniffing(http.Response);
        var span = Spans.IsOn ? StartSpan(http) : null;
        try
        {
            using var request = new ClientRequest(_gate, http, FrontEnd.Http, MemoryUse.Requests);
            http.Features.Set(request);
            http.Features.Set(request.Memory);
            await RouteAsync(http, request).ConfigureAwait(false);
            request.Succeeded = true;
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
            // The host's words: a body cut short, too slow, or framed wrongly.
            var problem = e.StatusCode == Problem.TooLarge.Status
                ? Problem.TooLarge
                : Problem.HostRefused with { Status = e.StatusCode };
            await ProblemWriter.WriteAsync(http, problem, e.Message).ConfigureAwait(false);
        }
        catch (Exception e) when (ClientAbort.Caused(e, http))
        {
            // The caller is gone; there is nobody to answer.
        }
        catch (Exception e)
        {
            var route = RestRoute.Match(http.Request.Path.Value)?.Template ?? "(none)";
            Log.RequestFailed(_logger, e, http.Request.Method, route);
            await ProblemWriter.WriteAsync(http, Problem.Internal, "Unexpected failure; see the node's log.")
                .ConfigureAwait(false);
        }
        finally
        {
            span?.EndHttp(http);
        }
    }

    /// <summary>The dashboard, the lab and the status pages are polled, and would drown the other spans.</summary>
    private Activity? StartSpan(HttpContext http) =>
        RequestTarget.TryParse(http.Features.GetRequiredFeature<IHttpRequestFeature>().RawTarget, out var target)
        && RestRoute.Match(target.Path) is { } route
        && (route == RestRoute.Keys || route == RestRoute.ShortForm
            || route.Template.StartsWith("/v1/", StringComparison.Ordinal))
            ? RequestSpans.StartHttp(http, route.Template, _gate.Status.Name)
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
            return AnswerOptions(http, AllMethods);
        }

        var route = RestRoute.Match(target.Path) ?? throw new ProblemException(
            Problem.RouteNotFound,
            $"Path: expected one of those in /openapi.json, found {Problem.Quote(target.Path)}.");
        if (isOptions)
        {
            return AnswerOptions(http, route.Allow);
        }

        var isGet = HttpMethods.IsGet(method) || HttpMethods.IsHead(method);
        var rule = route == RestRoute.Status && RequestHeaders.PrefersHtml(http.Request)
            ? RestRoute.DashboardFile.Access
            : (HttpMethods.IsPost(method) ? route.PostAccess : null) ?? route.Access;
        var authorization = request.AuthorizeAsync(rule, route.Template);
        return authorization.IsCompletedSuccessfully
            ? RunAsync(http, target, route, isGet)
            : RunAfterAsync(authorization, http, target, route, isGet);
    }

    private async Task RunAfterAsync(
        ValueTask authorization, HttpContext http, RequestTarget target, RestRoute route, bool isGet)
    {
        await authorization.ConfigureAwait(false);
        await RunAsync(http, target, route, isGet).ConfigureAwait(false);
    }

    private Task RunAsync(HttpContext http, RequestTarget target, RestRoute route, bool isGet)
    {
        var method = http.Request.Method;
        return Dispatch(http, target, route, isGet) ?? throw new ProblemException(
            Problem.MethodNotAllowed, $"Method: expected one of {route.Allow}, found {Problem.Quote(method)}.")
        {
            Allow = route.Allow,
        };
    }

    /// <returns>Null when the route does not know the method.</returns>
    private Task? Dispatch(HttpContext http, RequestTarget target, RestRoute route, bool isGet)
    {
        var method = http.Request.Method;
        var isPost = HttpMethods.IsPost(method);
        var isDelete = HttpMethods.IsDelete(method);
        return route switch
        {
            _ when route == RestRoute.Key && isGet => KeyRoutes.GetAsync(http, target),
            _ when route == RestRoute.Key && HttpMethods.IsPut(method) => KeyRoutes.PutAsync(http, target),
            _ when route == RestRoute.Key && isDelete => KeyRoutes.DeleteAsync(http, target),
            _ when route == RestRoute.List && isGet => ListRoute.GetAsync(http, target),
            _ when route == RestRoute.Keys && isGet => KeysRoutes.GetAsync(http, target),
            _ when route == RestRoute.Keys && isPost => KeysRoutes.PostAsync(http, target),
            _ when route == RestRoute.ShortForm && isGet => _shortFormRoutes.GetAsync(http, target),
            _ when route == RestRoute.ShortForm && isPost => _shortFormRoutes.PostAsync(http, target),
            _ when route == RestRoute.Txn && isPost => TxnRoutes.PostTxnAsync(http, target),
            _ when route == RestRoute.Compact && isPost => TxnRoutes.PostCompactAsync(http, target),
            _ when route == RestRoute.Members && isGet => _membersRoutes.GetAsync(http, target),
            _ when route == RestRoute.Members && isPost => _membersRoutes.PostAsync(http, target),
            _ when route == RestRoute.Member && isDelete => _membersRoutes.DeleteAsync(http, target),
            _ when route == RestRoute.Promote && isPost => _membersRoutes.PromoteAsync(http, target),
            _ when route == RestRoute.Replace && isPost => _membersRoutes.ReplaceAsync(http, target),
            _ when route == RestRoute.Update && isPost => _membersRoutes.UpdateAsync(http, target),
            _ when route == RestRoute.Alarms && isGet => _alarmRoutes.GetAsync(http, target),
            _ when route == RestRoute.Disarm && isPost => _alarmRoutes.DisarmAsync(http, target),
            _ when route == RestRoute.Leader && isGet => _leaderRoutes.GetAsync(http, target),
            _ when route == RestRoute.Leader && isPost => _leaderRoutes.PostAsync(http, target),
            _ when route == RestRoute.Upgrade && isGet => _upgradeRoutes.GetAsync(http, target),
            _ when route == RestRoute.FinalizeUpgrade && isPost => _upgradeRoutes.FinalizeAsync(http, target),
            _ when route == RestRoute.Migration && isGet => _migrationRoutes.GetAsync(http, target),
            _ when route == RestRoute.Migration && isPost => _migrationRoutes.PostAsync(http, target),
            _ when route == RestRoute.Auth && isGet => AuthRoutes.GetAsync(http, target),
            _ when route == RestRoute.Login && isPost => AuthRoutes.LogInAsync(http, target),
            _ when route == RestRoute.Logout && isPost => AuthRoutes.LogOutAsync(http, target),
            _ when route == RestRoute.MirrorCompare && isPost => _mirrorRoutes.PostAsync(http, target),
            _ when route == RestRoute.Status && isGet => GetRootAsync(http, target),
            _ when route == RestRoute.AdminStatus && isGet => _statusRoutes.GetTextAsync(http, target),
            _ when route == RestRoute.OpenApi && isGet => OpenApiDocument.GetAsync(http, target),
            _ when RestRoute.OfLab.Contains(route) || route == RestRoute.LabNews =>
                DispatchLab(http, target, route, isGet),
            _ when isGet => _dashboardRoutes.GetAsync(http, target, route),
            _ => null,
        };
    }

    /// <returns>Null when the route does not know the method.</returns>
    private Task? DispatchLab(HttpContext http, RequestTarget target, RestRoute route, bool isGet)
    {
        if (_labRoutes is not { } lab)
        {
            throw new ProblemException(
                Problem.RouteNotFound,
                "The lab is disabled: fault injection requires a node started with --lab. 'kvorum up --lab' starts "
                + "such a cluster.");
        }

        var isPost = HttpMethods.IsPost(http.Request.Method);
        var isShort = isPost || HttpMethods.IsGet(http.Request.Method); // As scripts of the short form do it.
        return route switch
        {
            _ when route == RestRoute.LabStatus && isGet => lab.GetStatusAsync(http, target),
            _ when route == RestRoute.LabFaults && isPost => lab.PostFaultAsync(http, target),
            _ when route == RestRoute.LabFault && HttpMethods.IsDelete(http.Request.Method) =>
                lab.DeleteFaultAsync(http, target),
            _ when route == RestRoute.LabPartition && isPost => lab.PostPartitionAsync(http, target),
            _ when route == RestRoute.LabHeal && isPost => lab.PostHealAsync(http, target),
            _ when route == RestRoute.LabRequests && isPost => lab.PostRequestAsync(http, target),
            _ when route == RestRoute.LabNodes && isPost => lab.PostAddAsync(http, target),
            _ when route == RestRoute.LabNode && isPost => lab.PostNodeAsync(http, target),
            _ when route == RestRoute.Stop && isShort => lab.StopAsync(http, target),
            _ when route == RestRoute.Start && isShort => lab.StartAsync(http, target),
            _ when route == RestRoute.LabNews && isPost => lab.PostNewsAsync(http, target),
            _ => null,
        };
    }

    /// <summary>A browser gets the dashboard, a program the status.</summary>
    private Task GetRootAsync(HttpContext http, RequestTarget target)
    {
        http.Response.Headers.Vary = "Accept";
        return RequestHeaders.PrefersHtml(http.Request)
            ? _dashboardRoutes.GetPageAsync(http)
            : _statusRoutes.GetJsonAsync(http, target);
    }

    private static Task AnswerOptions(HttpContext http, string allow)
    {
        http.Response.StatusCode = StatusCodes.Status204NoContent;
        http.Response.Headers.Allow = allow;
        return Task.CompletedTask;
    }
}
