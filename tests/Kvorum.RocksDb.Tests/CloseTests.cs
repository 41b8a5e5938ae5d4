using System.Diagnostics;
using Kvorum.Kv;
using Kvorum.Kv.Tests;

namespace Kvorum.RocksDb.Tests;

/// <summary>A node's engine is disposed while a reader has a view.</summary>
public sealed class CloseTests : IDisposable
{
    /// <summary>The engine's limit of one second, less the resolution of the clock that it uses.</summary>
    private static readonly TimeSpan ViewWaitMin = TimeSpan.FromSeconds(0.9);

    private readonly TestDirectory _directory = new();

    public void Dispose() => _directory.Dispose();

    [Fact]
    public async Task Dispose_waits_until_the_view_has_closed_the_database()
    {
        using var engine = _directory.OpenNew();
        using var view = engine.OpenView();
        Thread? disposer = null;
        var disposal = Task.Run(DisposeAndReopen, TestContext.Current.CancellationToken);

        SpinWait.SpinUntil(() => disposal.IsCompleted
            || Volatile.Read(ref disposer)?.ThreadState.HasFlag(System.Threading.ThreadState.WaitSleepJoin) == true);
        view.Dispose();

        Assert.Null(await Record.ExceptionAsync(() => disposal));

        void DisposeAndReopen()
        {
            var start = Stopwatch.GetTimestamp();
            Volatile.Write(ref disposer, Thread.CurrentThread);
            engine.Dispose();

            // On a busy machine, the view may outlast the wait.
            if (Stopwatch.GetElapsedTime(start) < ViewWaitMin)
            {
                RocksEngine.Open(Path.Combine(_directory.Path, "1"), TestDirectory.Options).Dispose();
            }
        }
    }

    [Fact]
    public void Dispose_gives_up_on_a_view_that_stays_open_and_the_view_still_reads()
    {
        using var script = new EngineScript(_directory.OpenNew());
        script.Put("key", "kept");
        script.Publish();
        using var view = script.Engine.OpenView();
        var start = Stopwatch.GetTimestamp();

        script.Engine.Dispose();

        Assert.InRange(Stopwatch.GetElapsedTime(start), ViewWaitMin, TimeSpan.MaxValue);
        var found = new RangeQuery("key"u8.ToArray(), default).Execute(view);
        Assert.Equal("kept"u8, Assert.Single(found.Rows).Value.AsSpan());
    }
}
