using Kvorum.Protocol.Grpc;

namespace Kvorum.Server.Grpc;

/// <summary>The labels of a method in the metrics.</summary>
internal sealed record CountedMethod(string Path, string Service, string Name, string Kind);

/// <summary>How many calls of each method ended how. Thread-safe once all methods are registered.</summary>
internal sealed class GrpcCounters
{
    private const int Codes = (int)GrpcStatusCode.Unauthenticated + 1;

    private readonly Lock _lock = new();
    private readonly SortedList<string, (CountedMethod Method, long[] Counts)> _methods = new(StringComparer.Ordinal);
    private readonly Dictionary<string, long[]> _countsOf = [];

    public void Register(IEnumerable<CountedMethod> methods)
    {
        lock (_lock)
        {
            foreach (var method in methods)
            {
                var counts = _countsOf[method.Path] = new long[Codes];
                _methods[method.Path] = (method, counts);
            }
        }
    }

    public void Count(string path, GrpcStatusCode code)
    {
        if (_countsOf.TryGetValue(path, out var counts))
        {
            Interlocked.Increment(ref counts[(int)code]);
        }
    }

    /// <summary>Each method with a count above 0, by path and code.</summary>
    public IEnumerable<(CountedMethod Method, GrpcStatusCode Code, long Count)> Read()
    {
        foreach (var (method, counts) in _methods.Values)
        {
            for (var code = 0; code < Codes; code++)
            {
                if (Interlocked.Read(ref counts[code]) is > 0 and var count)
                {
                    yield return (method, (GrpcStatusCode)code, count);
                }
            }
        }
    }
}
