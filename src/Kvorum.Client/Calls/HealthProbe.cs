namespace Kvorum.Client;

/// <summary>A kind of health check.</summary>
internal enum HealthProbe
{
    /// <summary>Whether the node responds on its gRPC connection.</summary>
    Grpc,

    /// <summary>Whether the node responds over HTTP/1.1: <c>/livez</c>.</summary>
    Http,

    /// <summary>Whether the node can serve its cluster's current data: <c>/readyz</c>.</summary>
    Ready,
}
