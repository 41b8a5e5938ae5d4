using System.Diagnostics;
using Kvorum.Kv;
using Kvorum.Raft;
using Kvorum.RocksDb;

namespace Kvorum.Benchmarks;

/// <summary><c>append</c>: the cost of an append as its list grows, without a log sync to hide it.</summary>
/// <remarks>Exits with 1 if the 10,000th append takes over twice as long as the 100th, or the list 10 MB.</remarks>
internal static class AppendScenario
{
    private const int Items = 10_000, Rounds = 15;

    // Each window spans whole chains, so its mean includes the appends that store the whole list.
    private const int EarlyWindow = 64, LateWindow = 1_024;

    public static int Run()
    {
        var isMet = true;
        Console.WriteLine("| Engine | Cluster version | 100th append | 10,000th | Ratio | Read | Store | Snapshot |");
        Console.WriteLine("|---|---|---|---|---|---|---|---|");
        foreach (var engine in (string[])["memory", "rocksdb"])
        {
            foreach (var version in new[] { ClusterVersion.Initial, ClusterVersion.IncrementalAppend })
            {
                var isBaseline = version == ClusterVersion.Initial;
                for (var warmUp = Stopwatch.StartNew(); warmUp.Elapsed.TotalSeconds < 2;)
                {
                    Measure(engine, version);
                }

                var count = isBaseline ? 1 : Rounds;
                var (early, late, read, store, snapshot) = Enumerable.Range(0, count)
                    .Select(_ => Measure(engine, version)).OrderBy(run => run.Late / run.Early).ElementAt(count / 2);
                Console.WriteLine($"| {engine} | {version} | {early:N1} µs | {late:N1} µs | {late / early:N2} "
                    + $"| {read:N0} µs | {store / 1e6:N1} MB | {snapshot / 1e6:N1} MB |");
                isMet &= isBaseline || (late <= 2 * early && store <= 10_000_000);
            }
        }

        return isMet ? 0 : 1;
    }

    private static (double Early, double Late, double Read, long Store, long Snapshot) Measure(string name, int version)
    {
        using var workspace = new Workspace("append", Path.GetTempPath());
        using var engine = name == "memory" ? MemoryEngine.Create() : RocksEngine.Open(workspace.Path, new());
        var machine = new KvMachine(engine, new KvOptions());
        Apply(machine, new SetClusterVersion(version));
        var append = new Append("list"u8.ToArray(), "item-000000000000001"u8.ToArray());
        void Append(int _) => Apply(machine, append);
        Microseconds(100 - (EarlyWindow / 2), Append);
        var early = Microseconds(EarlyWindow, Append);
        Microseconds(Items - 100 - (EarlyWindow / 2) - LateWindow, Append);
        var late = Microseconds(LateWindow, Append);

        // Revisions at every depth of a chain.
        using var view = engine.OpenView();
        var query = new RangeQuery(append.Key, default);
        var read = Microseconds(LateWindow, back => (query with { AtRevision = view.Revision - back }).Execute(view));
        var snapshot = 0L;
        using var capture = machine.Capture();
        capture.WriteTo(bytes => snapshot += bytes.Length);
        return (early, late, read, machine.BytesUsed, snapshot);
    }

    private static void Apply(KvMachine machine, Command command)
    {
        var payload = new byte[CommandCodec.Size(command)];
        CommandCodec.Encode(command, payload);
        machine.Apply(new LogEntry(new EntryId(new Term(1), machine.Applied.Next), EntryKind.Command, payload));
        machine.Publish();
    }

    private static double Microseconds(int count, Action<int> action)
    {
        var start = Stopwatch.GetTimestamp();
        for (var i = 0; i < count; i++)
        {
            action(i);
        }

        return Stopwatch.GetElapsedTime(start).TotalMicroseconds / count;
    }
}
