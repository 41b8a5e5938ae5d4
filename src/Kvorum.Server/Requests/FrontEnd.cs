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
}
