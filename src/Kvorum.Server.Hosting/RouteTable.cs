using System.Collections.Frozen;
using Kvorum.Node;
using Kvorum.Server.Api.Etcd;
using Kvorum.Server.Api.Rest;
using Kvorum.Server.Auth;
using Kvorum.Server.Documents;
using Kvorum.Server.Health;
using Kvorum.Server.Hosting.Dashboard;
using Kvorum.Server.Http;
using Kvorum.Server.Load;
using Kvorum.Server.Metrics;
using Kvorum.Server.Requests;
using Kvorum.Server.Status;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.AspNetCore.Server.Kestrel.Core.Features;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;

namespace Kvorum.Server.Hosting;

/// <summary>All routes that a node serves to clients, whether on its own port or embedded in an application.</summary>
/// <param name="health">Runs the node's self-check.</param>
internal sealed class RouteTable(ServerContext context, StatusSources sources, Func<SelfReport> health, OpenPages pages)
{
    /// <summary>An HTTP/1.1 client that reads its response more slowly than this is disconnected.</summary>
    private static readonly MinDataRate SlowestReader = new(bytesPerSecond: 240, TimeSpan.FromSeconds(5));

    private readonly FrozenSet<string> _probes =
        HealthRoutes.Of(context).Select(route => route.Path).ToFrozenSet(StringComparer.OrdinalIgnoreCase);

    /// <summary>
    /// Builds one handler for all routes. The handler expects paths relative to the node's root. It does not use
    /// ASP.NET Core's endpoint routing, because in an embedding application that routing has already run, to select
    /// this handler.
    /// </summary>
    public RequestDelegate Build(IServiceProvider services)
    {
        var loggers = services.GetRequiredService<ILoggerFactory>();
        var app = new ApplicationBuilder(services);
        app.Use(next => request => CountAsync(request, next, context.Gate.Requests));
        new Origins(context).Use(app);
        app.UseEtcd(context, health, loggers.CreateLogger(LogCategory.Requests));
        var fixedRoutes = MonitoringRoutes().Append(EtcdVersion.Route).ToFrozenDictionary(
            route => route.Path, route => route.Handler, StringComparer.OrdinalIgnoreCase);
        var rest = new RestApi(context.Gate, RestRoutes(), loggers);
        app.Run(http => HandleFixed(http) ?? rest.HandleAsync(http));
        var all = app.Build();
        return context.Options.ClientPort.MetricsUrls.Count == 0
            ? all
            : http => http.Features.Get<PortFilter>() is { IsMonitoringOnly: true }
                ? HandleFixed(http) ?? PortFilter.NotServedAsync(http)
                : all(http);

        Task? HandleFixed(HttpContext http) => IsFixedMethod(http.Request.Method)
            && fixedRoutes.TryGetValue(WithoutSlash(http.Request.Path.Value ?? ""), out var respond)
                ? AdmitAsync(http, respond, context.Gate)
                : null;
    }

    /// <summary>
    /// Returns the REST routes of all features. The key routes come first, because templates are tried in order.
    /// </summary>
    public RestRoute[] RestRoutes()
    {
        var dashboard = new DashboardRoutes(context, pages);
        RestRoute[] ofFeatures = [.. sources.Features.SelectMany(feature => feature.Routes())];
        return
        [
            .. KeyRoutes.Routes(),
            .. KeysRoutes.Routes(),
            .. new ShortFormRoutes(context).Routes(),
            .. ListRoute.Routes(),
            .. TxnRoutes.Routes(),
            .. new RevisionRoute(sources.Marks, () => context.Status).Routes(),
            .. AuthRoutes.Routes(),
            .. new MembersRoutes(context.Members).Routes(),
            .. new LeaderRoutes(context.Members).Routes(),
            .. new AlarmRoutes(context.Members).Routes(),
            .. new QuotaRoutes(context.Gate).Routes(),
            .. new UsageRoutes(context.Gate).Routes(),
            .. new LockRoutes(sources.Marks, context.Time).Routes(),
            .. new UpgradeRoutes(context.Members).Routes(),
            .. new MigrationRoutes(context).Routes(),
            .. new StatusRoutes(context, sources, health).Routes(dashboard.GetPageAsync),
            .. new BackupsRoute(context, () => StatusRoutes.OwnReport(context, sources, health())).Routes(),
            .. new NodesRoute(context, () => StatusRoutes.OwnReport(context, sources, health())).Routes(),
            .. dashboard.Routes(),
            .. OpenApiDocument.Routes(),
            .. ofFeatures,
            .. AbsentRoutes.All.ExceptBy(ofFeatures.Select(route => route.Template), route => route.Template),

            // GET and HEAD of the monitoring routes are handled before the REST router. They are listed here only so
            // that responses to other methods get an Allow header.
            .. MonitoringRoutes().Select(
                route => new RestRoute(Verbs.Read, route.Path, Access.Open, (http, _) => route.Handler(http))),
        ];
    }

    /// <summary>Whether the handler of <see cref="Build"/> takes the request for a health probe.</summary>
    public bool IsProbe(HttpRequest request) =>
        IsFixedMethod(request.Method) && _probes.Contains(WithoutSlash(request.Path.Value ?? ""));

    public FixedRoute MetricsRoute() => MetricsRoutes.Of(context, sources, health);

    private IEnumerable<FixedRoute> MonitoringRoutes() => HealthRoutes.Of(context).Append(MetricsRoute());

    private static async Task AdmitAsync(HttpContext http, RequestDelegate respond, RequestGate gate)
    {
        using var request = new ClientRequest(gate, http, FrontEnd.Monitoring, MemoryUse.Operations);
        try
        {
            request.Enter();

            // A monitoring URL may demand no certificate, so it must not let anybody try passwords.
            http.Features.Set(http.Features.Get<PortFilter>() is { IsMonitoringOnly: true } ? null : request);
            await respond(http).ConfigureAwait(false);
        }
        catch (KvorumException e)
        {
            request.CountRefusal(e);
            await ProblemWriter.WriteAsync(http, ProblemWriter.Of(e), ProblemWriter.DetailOf(e)).ConfigureAwait(false);
        }
    }

    private static string WithoutSlash(string path) => path is [_, .., '/'] ? path[..^1] : path;

    private static bool IsFixedMethod(string method) => HttpMethods.IsGet(method) || HttpMethods.IsHead(method);

    private static Task CountAsync(HttpContext request, RequestDelegate next, RequestCounters counters)
    {
        // Disconnect HTTP/1.1 clients that read too slowly. HTTP/2 lacks this feature and does not need it, because
        // flow control stalls an unread stream without affecting the others.
        if (request.Features.Get<IHttpMinResponseDataRateFeature>() is { } rate)
        {
            rate.MinDataRate = SlowestReader;
        }

        var respond = next(request);
        if (!respond.IsCompletedSuccessfully)
        {
            return AwaitAndCountAsync(respond, request, counters);
        }

        counters.Count(request.Request.Path, request.Response.StatusCode);
        return respond;
    }

    private static async Task AwaitAndCountAsync(Task respond, HttpContext request, RequestCounters counters)
    {
        try
        {
            await respond.ConfigureAwait(false);
        }
        finally
        {
            counters.Count(request.Request.Path, request.Response.StatusCode);
        }
    }
}
