using System.Diagnostics;
using Kvorum.Kv;
using Kvorum.Kv.Tests;

namespace Kvorum.RocksDb.Tests;

/// <summary>A node's engine is disposed while a reader has a view.</summary>
public sealed class CloseTests : IDisposable
{
    private readonly TestDirectory _directory = new();

    public void Dispose() => _directory.Dispose();

    [Fact]
    public async Task Dispose_waits_until_the_view_has_closed_the_database()
    {
        using var engine = _directory.OpenNew();
        using var view = engine.OpenView();
        var cancel = TestContext.Current.CancellationToken;
        var disposal = Task.Run(DisposeAndReopen, cancel);

        await Task.WhenAny(disposal, Task.Delay(100, cancel)); // Time for a Dispose that does not wait to return.
        view.Dispose();

        Assert.Null(await Record.ExceptionAsync(() => disposal));

        void DisposeAndReopen()
        {
            var start = Stopwatch.GetTimestamp();
            engine.Dispose();

            // On a busy machine, the view may outlast the wait.
            if (Stopwatch.GetElapsedTime(start) < TimeSpan.FromSeconds(0.9))
            {
                RocksEngine.Open(Path.Combine(_directory.Path, "1"), TestDirectory.Options).Dispose();
            }
        }
    }

    [Fact]
    public void A_view_that_stays_open_does_not_block_Dispose_and_still_reads()
    {
        using var script = new EngineScript(_directory.OpenNew());
        script.Put("key", "kept");
        script.Publish();
        using var view = script.Engine.OpenView();

        script.Engine.Dispose();

        var found = new RangeQuery("key"u8.ToArray(), default).Execute(view);
        Assert.Equal("kept"u8, Assert.Single(found.Rows).Value.AsSpan());
    }
}
