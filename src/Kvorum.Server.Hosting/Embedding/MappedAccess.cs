using Kvorum.Node;
using Kvorum.Protocol.Grpc;
using Kvorum.Server.Api.Grpc;
using Kvorum.Server.Http;
using Kvorum.Server.Requests;
using Kvorum.Server.Security;
using Microsoft.AspNetCore.Authorization;
using Microsoft.AspNetCore.Authorization.Policy;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.DependencyInjection;

namespace Kvorum.Server.Hosting.Embedding;

/// <summary>
/// Keeps mapped routes closed unless the application's authorization or Kvorum's authentication decides who may call
/// them. A loopback caller is no exception, because a local proxy looks like one.
/// </summary>
internal sealed class MappedAccess(EmbeddedNode node)
{
    private const string ClosedText = "Outside the Development environment, the routes of MapKvorum() need a rule for "
        + "access. Call RequireAuthorization(…) or AllowAnonymous() on its result, or enable Kvorum's authentication.";

    private const string UnknownText =
        "The node has not caught up with a leader yet, so it does not know whether authentication is enabled.";

    public async Task HandleAsync(HttpContext http)
    {
        var isDecided = await IsAdmittedByApplicationAsync(http).ConfigureAwait(false);
        var handling = node.Server switch
        {
            _ when isDecided => node.HandleAsync(http),
            null => RefuseAsync(http, isFinal: false),
            var server when server.Routes.IsProbe(http.Request) => node.HandleAsync(http),
            var server => HandleUncheckedAsync(http, server.Context.Gate),
        };
        await handling.ConfigureAwait(false);
    }

    private static async ValueTask<bool> IsAdmittedByApplicationAsync(HttpContext http)
    {
        // ASP.NET Core runs no endpoint with authorization data unless its middleware has checked the request.
        var metadata = http.GetEndpoint()?.Metadata;
        if (metadata?.GetMetadata<IAllowAnonymous>() is not null || metadata?.GetMetadata<IAuthorizeData>() is not null)
        {
            return true;
        }

        // It gives no such guarantee for a fallback policy, which is not enforced without UseAuthorization().
        if (http.RequestServices.GetService<IPolicyEvaluator>() is not { } evaluator
            || await http.RequestServices.GetRequiredService<IAuthorizationPolicyProvider>().GetFallbackPolicyAsync()
                .ConfigureAwait(false) is not { } policy)
        {
            return false;
        }

        var identity = await evaluator.AuthenticateAsync(policy, http).ConfigureAwait(false);
        return (await evaluator.AuthorizeAsync(policy, identity, http, http).ConfigureAwait(false)).Succeeded;
    }

    private static Task RefuseAsync(HttpContext http, bool isFinal)
    {
        var detail = isFinal ? ClosedText : UnknownText;
        if (!GrpcHost.IsCall(http.Request) || !HttpProtocol.IsHttp2(http.Request.Protocol))
        {
            return ProblemWriter.WriteAsync(http, isFinal ? Problem.PermissionDenied : Problem.NoLeader, detail);
        }

        http.Response.ContentType = GrpcText.ContentType;
        GrpcHost.Fail(http, isFinal ? GrpcStatusCode.PermissionDenied : GrpcStatusCode.Unavailable, detail);
        return Task.CompletedTask;
    }

    private Task HandleUncheckedAsync(HttpContext http, RequestGate gate)
    {
        var isKnown = gate.StartState is { Data: not LocalData.Blank, IsAuthKnown: true };
        if (!gate.AwaitsAuth && gate.LoggedAuth is not { IsEnabled: true })
        {
            return RefuseAsync(http, isFinal: isKnown);
        }

        http.Features.Set(UncheckedCaller.Instance);
        return node.HandleAsync(http);
    }
}
