using Microsoft.AspNetCore.Http;

namespace Kvorum.Server.Requests;

/// <summary>
/// Counts responses by route class and HTTP status. The sets of classes and statuses are fixed, so clients cannot
/// increase the number of counters.
/// </summary>
internal sealed class RequestCounters
{
    private const int StatusMin = 100;
    private const int StatusCount = 500;

    private readonly long[] _counts = new long[RouteClasses.Length * StatusCount];
    private long _healthPasses;
    private long _healthFailures;

    /// <summary>The names of the route classes, indexed by the result of <see cref="ClassOf"/>.</summary>
    public static ReadOnlySpan<string> RouteClasses => Names;

    private static readonly string[] Names = ["kv", "keys", "admin", "health", "metrics", "short", "etcd"];

    /// <summary>The successful requests to <c>/health</c>, which etcd counts separately.</summary>
    public long HealthPasses => Volatile.Read(ref _healthPasses);

    public long HealthFailures => Volatile.Read(ref _healthFailures);

    public void CountHealth(bool hasPassed) =>
        Interlocked.Increment(ref hasPassed ? ref _healthPasses : ref _healthFailures);

    public void Count(PathString path, int status)
    {
        if (status is >= StatusMin and < StatusMin + StatusCount)
        {
            Interlocked.Increment(ref _counts[(ClassOf(path) * StatusCount) + status - StatusMin]);
        }
    }

    /// <summary>
    /// Calls <paramref name="visit"/> with the route class, HTTP status and count of each combination that has occurred
    /// so far.
    /// </summary>
    public void Visit(Action<string, int, long> visit)
    {
        for (var index = 0; index < _counts.Length; index++)
        {
            var count = Volatile.Read(ref _counts[index]);
            if (count > 0)
            {
                visit(Names[index / StatusCount], StatusMin + (index % StatusCount), count);
            }
        }
    }

    private static int ClassOf(PathString path)
    {
        var text = path.Value.AsSpan();
        return text switch
        {
            _ when text.StartsWith("/v1/") => 0,
            _ when text.StartsWith("/keys/") => 1,
            "/metrics" => 4,
            "/health" or "/livez" or "/readyz" or "/version" => 3,
            _ when text.StartsWith("/livez/") || text.StartsWith("/readyz/") => 3,
            "/" or "/openapi.json" => 2,
            _ when text.StartsWith("/admin/") => 2,
            _ when EtcdPaths.IsGateway(text) || EtcdPaths.IsGrpc(text) => 6,
            _ => 5,
        };
    }
}
