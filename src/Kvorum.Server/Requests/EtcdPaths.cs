using Kvorum.Server.Auth;
using Microsoft.AspNetCore.Http;

namespace Kvorum.Server.Requests;

/// <summary>Recognizes the request paths of etcd's API.</summary>
internal static class EtcdPaths
{
    /// <summary>
    /// The query string that marks a request of the dashboard. The JSON gateway serves such a request even when it is
    /// disabled. The query string grants no permission.
    /// </summary>
    public const string OwnQuery = "?kvorum";

    public static readonly string[] GatewayPrefixes = ["/v3/", "/v3beta/", "/v3alpha/", Credentials.DashboardPrefix];

    /// <summary>
    /// Whether a path starts with one of the JSON gateway's prefixes, whether or not a method exists at that path.
    /// </summary>
    public static bool IsGateway(ReadOnlySpan<char> path)
    {
        foreach (var prefix in GatewayPrefixes)
        {
            if (path.StartsWith(prefix, StringComparison.Ordinal))
            {
                return true;
            }
        }

        return false;
    }

    /// <summary>
    /// Whether a gateway request may be a WebSocket handshake: Upgrade in HTTP/1.1, or CONNECT in HTTP/2 (RFC 8441).
    /// </summary>
    public static bool IsUpgrade(HttpRequest request) =>
        ((HttpMethods.IsGet(request.Method) && request.Headers.ContainsKey("Upgrade"))
            || HttpMethods.IsConnect(request.Method))
        && IsGateway(request.Path.Value);

    /// <summary>
    /// Whether a path starts with the name of a known gRPC package. Note that a key in a <c>/{key}</c> path of the HTTP
    /// API can start with the same text.
    /// </summary>
    public static bool IsGrpc(ReadOnlySpan<char> path) =>
        path.StartsWith("/etcdserverpb.", StringComparison.Ordinal)
        || path.StartsWith("/v3lockpb.", StringComparison.Ordinal)
        || path.StartsWith("/v3electionpb.", StringComparison.Ordinal)
        || path.StartsWith("/grpc.", StringComparison.Ordinal);
}
