using Kvorum.Kv;
using Kvorum.Kv.Tests;
using Kvorum.Node.Tests;
using Kvorum.Storage;

namespace Kvorum.RocksDb.Tests;

/// <summary>A node's engine is disposed while a reader has a view.</summary>
public sealed class CloseTests : IDisposable
{
    private readonly TestDirectory _directory = new();

    public void Dispose() => _directory.Dispose();

    [Fact]
    public async Task Dispose_waits_until_the_view_has_closed_the_database()
    {
        using var engine = Open(viewWaitMax: TimeSpan.FromDays(1));
        using var view = engine.OpenView();
        Thread? disposer = null;
        var disposal = Task.Run(DisposeAndReopen, TestContext.Current.CancellationToken);

        await Wait.UntilAsync("the disposal to wait or end", Wait.Usual, () => disposal.IsCompleted
            || Volatile.Read(ref disposer)?.ThreadState.HasFlag(ThreadState.WaitSleepJoin) == true);
        Assert.False(disposal.IsCompleted);
        view.Dispose();

        await disposal.WaitAsync(Wait.Usual, TestContext.Current.CancellationToken);

        void DisposeAndReopen()
        {
            Volatile.Write(ref disposer, Thread.CurrentThread);
            engine.Dispose();
            Open(TimeSpan.Zero).Dispose();
        }
    }

    [Fact]
    public void Dispose_gives_up_on_a_view_that_stays_open_and_the_view_still_reads()
    {
        var engine = Open(viewWaitMax: TimeSpan.FromMilliseconds(10));
        using var script = new EngineScript(engine);
        script.Put("key", "kept");
        script.Publish();
        using var view = engine.OpenView();

        engine.Dispose();

        Assert.True(engine.HasOpenFiles);
        var found = new RangeQuery("key"u8.ToArray(), default).Execute(view);
        Assert.Equal("kept"u8, Assert.Single(found.Rows).Value.AsSpan());
        view.Dispose();
        Assert.False(engine.HasOpenFiles);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_stopping_node_warns_if_a_view_keeps_the_files_open(bool isViewOpen)
    {
        using var log = new LineLogger();
        await using var cluster =
            new TestCluster(1, options => options with { OpenEngine = _directory.OpenNew }) { Loggers = log };
        cluster.Start(1);
        using var view = isViewOpen ? cluster[1].OpenView() : null;

        await cluster.StopAsync(1);

        Assert.Equal(isViewOpen, log.Lines.Any(line => line.Contains("stay locked", StringComparison.Ordinal)));
    }

    private ReplaceableEngine Open(TimeSpan viewWaitMax) =>
        new(new FileDisk(), _directory.Path, TestDirectory.Options, new(1, 1)) { ViewWaitMax = viewWaitMax };
}
