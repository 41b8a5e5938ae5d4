using Kvorum.Server.Http;
using Microsoft.AspNetCore.Http;

namespace Kvorum.Server.Status;

/// <summary>The etcd version that Kvorum reports. Clients enable features based on it.</summary>
internal static class EtcdVersion
{
    public const string Minor = "3.5";

    /// <summary>
    /// The reported server version. It is the oldest version that kubeadm accepts for an external etcd.
    /// </summary>
    public const string Server = $"{Minor}.24";

    /// <summary>The version reported for the cluster, and for the database in a snapshot.</summary>
    public const string Storage = $"{Minor}.0";

    private const string Body = $$"""{"etcdserver":"{{Server}}","etcdcluster":"{{Storage}}","storage":"{{Storage}}"}""";

    public static FixedRoute Route { get; } = new("/version", http =>
    {
        http.Response.ContentType = "application/json";
        http.Response.ContentLength = Body.Length;
        return HttpMethods.IsHead(http.Request.Method)
            ? Task.CompletedTask
            : http.Response.WriteAsync(Body, http.RequestAborted);
    });
}
