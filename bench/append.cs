#:project ../src/Kvorum.Kv/Kvorum.Kv.csproj
#:project ../src/Kvorum.Raft/Kvorum.Raft.csproj
#:project ../src/Kvorum.RocksDb/Kvorum.RocksDb.csproj
#:property RestorePackagesWithLockFile=false
#:property PublishAot=false

// The cost of an append as its list grows, in the state machine alone, where no log sync hides it:
//
//   dotnet run -c Release bench/append.cs
//
// Prints the table for docs/benchmarks.md. Exits with 1 if the 10,000th append takes more than twice as long as the
// 100th, or the list takes more than 10 MB.
using System.Diagnostics;
using Kvorum.Kv;
using Kvorum.Raft;
using Kvorum.RocksDb;

const int Items = 10_000;
const int Rounds = 15;

// Each window spans whole chains, so its mean includes the appends that store the whole list.
const int EarlyWindow = 64;
const int LateWindow = 1_024;

var isMet = true;
Console.WriteLine("| Engine | Cluster version | 100th append | 10,000th | Ratio | Read | Store | Snapshot |");
Console.WriteLine("|---|---|---|---|---|---|---|---|");
foreach (var engine in new[] { "memory", "rocksdb" })
{
    foreach (var version in new[] { ClusterVersion.Initial, ClusterVersion.IncrementalAppend })
    {
        var isBaseline = version == ClusterVersion.Initial;
        for (var warmUp = Stopwatch.StartNew(); warmUp.Elapsed.TotalSeconds < 2;)
        {
            Run(engine, version);
        }

        var runs = Enumerable.Range(0, isBaseline ? 1 : Rounds).Select(_ => Run(engine, version)).ToArray();
        var (early, late, read, store, snapshot) = runs.OrderBy(run => run.Late / run.Early).ElementAt(runs.Length / 2);
        Console.WriteLine($"| {engine} | {version} | {early:N1} µs | {late:N1} µs | {late / early:N2} | {read:N0} µs "
            + $"| {store / 1e6:N1} MB | {snapshot / 1e6:N1} MB |");
        isMet &= isBaseline || (late <= 2 * early && store <= 10_000_000);
    }
}

return isMet ? 0 : 1;

static (double Early, double Late, double Read, long Store, long Snapshot) Run(string name, int version)
{
    var directory = Directory.CreateTempSubdirectory("kvorum-append-");
    try
    {
        using var engine = name == "memory" ? MemoryEngine.Create() : RocksEngine.Open(directory.FullName, new());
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
    finally
    {
        directory.Delete(recursive: true);
    }
}

static void Apply(KvMachine machine, Command command)
{
    var payload = new byte[CommandCodec.Size(command)];
    CommandCodec.Encode(command, payload);
    machine.Apply(new LogEntry(new EntryId(new Term(1), machine.Applied.Next), EntryKind.Command, payload));
    machine.Publish();
}

static double Microseconds(int count, Action<int> action)
{
    var start = Stopwatch.GetTimestamp();
    for (var i = 0; i < count; i++)
    {
        action(i);
    }

    return Stopwatch.GetElapsedTime(start).TotalMicroseconds / count;
}
