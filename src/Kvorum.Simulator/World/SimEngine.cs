using Kvorum.Kv;

namespace Kvorum.Simulator;

/// <summary>The memory engine, tuned so that the workload's short lists are stored as deltas.</summary>
internal static class SimEngine
{
    public static IEngine Create() => new MemoryEngine { ListBytesPerDelta = 1 };

    public static bool HasDeltas(IEngine engine)
    {
        var search = default(DeltaSearch);
        engine.ScanNewest(KeyRange.From(default), ref search);
        return search.IsFound;
    }

    private struct DeltaSearch : IRowVisitor
    {
        public bool IsFound { get; private set; }

        public bool Visit(in Row row)
        {
            IsFound = row.IsDelta;
            return !IsFound;
        }
    }
}
