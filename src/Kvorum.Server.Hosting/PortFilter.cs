using Kvorum.Server.Api.Grpc;
using Kvorum.Server.Settings;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Http;

namespace Kvorum.Server.Hosting;

/// <summary>A connection feature that restricts what one URL of the client listener serves.</summary>
internal sealed class PortFilter(bool servesGrpc, IReadOnlyList<string> hosts)
{
    /// <summary>
    /// The maximum number of connections to a monitoring URL. Anyone can connect to such a URL without credentials, so
    /// these connections must not be able to use up the connection limit that clients share.
    /// </summary>
    public const int MonitoringConnectionsMax = 64;

    private int _connections;

    /// <summary>Whether the URL serves only the health, metrics and version routes.</summary>
    public bool IsMonitoringOnly { get; private init; }

    /// <summary>Returns the filter for a URL; null if it serves everything.</summary>
    public static PortFilter? Of(Uri url, ClientPortOptions options)
    {
        // Compare by reference, because two URLs with port 0 can be equal and yet be bound to different ports.
        if (options.MetricsUrls.Contains(url, ReferenceEqualityComparer.Instance))
        {
            return new(servesGrpc: false, []) { IsMonitoringOnly = true };
        }

        var hosts = SocketUrl.IsSecure(url) || options.AllowedHosts.Contains("*") ? [] : options.AllowedHosts;
        return options.HttpUrls.Contains(url, ReferenceEqualityComparer.Instance)
            ? new(servesGrpc: false, hosts)
            : hosts.Count > 0 ? new(servesGrpc: true, hosts) : null;
    }

    public static RequestDelegate Apply(RequestDelegate next) =>
        http => http.Features.Get<PortFilter>()?.Refuse(http) ?? next(http);

    public static Task NotServedAsync(HttpContext http) =>
        WriteAsync(http, StatusCodes.Status404NotFound, "Not served on this URL; use a client URL.\n");

    /// <summary>Connection middleware that attaches this filter and limits monitoring connections.</summary>
    public ConnectionDelegate Attach(ConnectionDelegate next) => async connection =>
    {
        connection.Features.Set(this);
        try
        {
            var count = Interlocked.Increment(ref _connections);
            if (count <= MonitoringConnectionsMax || !IsMonitoringOnly)
            {
                await next(connection).ConfigureAwait(false);
            }
        }
        finally
        {
            Interlocked.Decrement(ref _connections);
        }
    };

    private Task? Refuse(HttpContext http)
    {
        var request = http.Request;
        if (GrpcHost.IsCall(request))
        {
            return servesGrpc ? null : NotServedAsync(http);
        }

        return hosts.Count == 0 || hosts.Contains(request.Host.Host.Trim('[', ']'), StringComparer.OrdinalIgnoreCase)
            ? null
            : WriteAsync(http, StatusCodes.Status421MisdirectedRequest, "The host is not in --host-whitelist.\n");
    }

    private static Task WriteAsync(HttpContext http, int status, string text)
    {
        http.Response.StatusCode = status;
        http.Response.ContentType = "text/plain; charset=utf-8";
        return http.Response.WriteAsync(text, http.RequestAborted);
    }
}
