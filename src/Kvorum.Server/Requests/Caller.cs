using System.Net;

namespace Kvorum.Server;

internal enum FrontEnd
{
    Grpc,

    /// <summary>etcd's JSON gateway, also over WebSockets.</summary>
    Json,

    /// <summary>REST, <c>/keys</c>, the short form, the dashboard and the lab.</summary>
    Http,

    /// <summary>Health, version and metrics.</summary>
    Monitoring,

    /// <summary>The application that embeds the node.</summary>
    Embedded,

    /// <summary>The server's own work: the mirror, readiness checks, address updates.</summary>
    Server,
}

/// <summary>Who sent a request.</summary>
/// <param name="Address">Null for a caller in this process.</param>
internal readonly record struct Caller(FrontEnd FrontEnd, IPAddress? Address = null);
