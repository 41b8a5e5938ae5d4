using System.Runtime.InteropServices;

namespace Kvorum.RocksDb.Tests;

/// <summary>RocksDB's counters of the work that the calling thread has done.</summary>
internal static class PerfCounters
{
    private const int CountsOnly = 2;

    private static readonly nint Library = LoadLibrary();

    private delegate nint Create();

    private delegate nint Report(nint context, byte omitsZeros);

    private delegate void Call(nint argument);

    public static long Sum(params string[] names)
    {
        Function<Call>("rocksdb_set_perf_level")(CountsOnly);
        var context = Function<Create>("rocksdb_perfcontext_create")();
        var report = Function<Report>("rocksdb_perfcontext_report")(context, 0);
        var counters = Marshal.PtrToStringUTF8(report)!.Split(", ").Select(pair => pair.Split(" = ")).ToList();
        Function<Call>("rocksdb_free")(report);
        Function<Call>("rocksdb_perfcontext_destroy")(context);
        return names.Sum(name => long.Parse(counters.Single(pair => pair[0] == name)[1], null));
    }

    private static nint LoadLibrary()
    {
        RocksLibrary.EnsureLoaded();
        return NativeLibrary.Load("rocksdb", typeof(RocksEngine).Assembly, null);
    }

    private static T Function<T>(string name) =>
        Marshal.GetDelegateForFunctionPointer<T>(NativeLibrary.GetExport(Library, name));
}
