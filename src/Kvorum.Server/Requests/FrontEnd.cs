namespace Kvorum.Server.Requests;

internal enum FrontEnd
{
    Grpc,

    /// <summary>etcd's JSON gateway, also over WebSockets.</summary>
    Json,

    /// <summary>
    /// Kvorum's own HTTP routes: the REST API, <c>/keys</c>, the short-form API (<c>/{key}</c>), the dashboard and
    /// <c>/lab</c>.
    /// </summary>
    Http,

    /// <summary>Health, version and metrics.</summary>
    Monitoring,
}
