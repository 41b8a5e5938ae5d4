using System.Collections.Concurrent;
using System.Diagnostics;
using System.Reflection;
using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using Xunit.v3;

namespace Kvorum.TestSupport;

/// <summary>
/// Measures the CPU time of each test class for eng/check.cs, if KVORUM_TEST_CPU names a folder for the result. Classes
/// share a process, so a thread's time goes to the class whose execution context it has, and a child process's time to
/// the class that started it.
/// </summary>
[AttributeUsage(AttributeTargets.Assembly)]
public sealed partial class CpuTimeAttribute : BeforeAfterTestAttribute
{
    private const int ThreadClock = 3; // CLOCK_THREAD_CPUTIME_ID
    private const int EndedChildren = -1; // RUSAGE_CHILDREN

    private static readonly string? Folder = Environment.GetEnvironmentVariable("KVORUM_TEST_CPU");
    private static readonly ConcurrentDictionary<string, StrongBox<long>> NanosecondsByClass = [];
    private static readonly AsyncLocal<StrongBox<long>?> Current = new(change => ChargeThread(change.PreviousValue));
    private static readonly Lock ChildrenLock = new();
    private static long _childrenCharged;

    [ThreadStatic]
    private static long _threadCharged;

    static CpuTimeAttribute()
    {
        if (Folder is not null)
        {
            AppDomain.CurrentDomain.ProcessExit += (_, _) => File.WriteAllLines(
                Path.Combine(Folder, $"{Guid.NewGuid()}.cpu"),
                NanosecondsByClass.Select(total => $"{total.Key} {total.Value.Value}"));
        }
    }

    public override void Before(MethodInfo methodUnderTest, IXunitTest test)
    {
        if (Folder is not null)
        {
            Current.Value = TotalOf(test.TestCase.TestClassName);
        }
    }

    /// <summary>When the process ends, its time and its children's goes to the running test's class.</summary>
    internal static Process Start(ProcessStartInfo start)
    {
        var process = Process.Start(start) ?? throw new InvalidOperationException($"'{start.FileName}' did not start.");
        if (Folder is not null)
        {
            var total = TotalOf(TestContext.Current.TestClass?.TestClassName ?? "fixtures");
            process.Exited += (_, _) => ChargeChildren(total);
            process.EnableRaisingEvents = true;
        }

        return process;
    }

    private static StrongBox<long> TotalOf(string testClass) => NanosecondsByClass.GetOrAdd(testClass, _ => new());

    private static void ChargeThread(StrongBox<long>? total)
    {
        Span<long> time = stackalloc long[2]; // struct timespec
        _ = ReadClock(ThreadClock, time);
        var now = (time[0] * 1_000_000_000) + time[1];
        if (total is not null)
        {
            Interlocked.Add(ref total.Value, now - _threadCharged);
        }

        _threadCharged = now;
    }

    /// <summary>The kernel keeps only the sum, so of two processes that end at once, one is charged for both.</summary>
    private static void ChargeChildren(StrongBox<long> total)
    {
        lock (ChildrenLock)
        {
            Span<long> usage = stackalloc long[18]; // struct rusage, which begins with two struct timeval
            _ = ReadUsage(EndedChildren, usage);
            var now = ((usage[0] + usage[2]) * 1_000_000_000) + ((usage[1] + usage[3]) * 1_000);
            Interlocked.Add(ref total.Value, now - _childrenCharged);
            _childrenCharged = now;
        }
    }

    [LibraryImport("libc", EntryPoint = "clock_gettime")]
    [DefaultDllImportSearchPaths(DllImportSearchPath.SafeDirectories)]
    private static partial int ReadClock(int clock, Span<long> time);

    [LibraryImport("libc", EntryPoint = "getrusage")]
    [DefaultDllImportSearchPaths(DllImportSearchPath.SafeDirectories)]
    private static partial int ReadUsage(int who, Span<long> usage);
}
