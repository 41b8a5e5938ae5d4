using Kvorum.Server.Hosting;
using Kvorum.Server.Load;
using Kvorum.Server.Security;
using Kvorum.Server.Tests.Hosting;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.Win32.SafeHandles;

namespace Kvorum.Server.Tests.Budget;

/// <summary>All sizes are in MiB.</summary>
public sealed class HeapHeadroomTests
{
    private long _size;
    private int _collections;

    [Theory]
    [InlineData(192, 176, 176, 176, 0, 0)]
    [InlineData(8_192, 8_000, 8_000, 8_000, 0, 0)]
    [InlineData(192, 177, 172, 172, 1, 0)]
    [InlineData(192, 181, 180, 164, 2, 0)]
    [InlineData(192, 181, 180, 165, 2, 21)]
    public void Connections_are_closed_only_if_live_objects_nearly_fill_the_heap(
        long heap, long size, long afterYoung, long live, int collections, long freed)
    {
        _size = size;

        Assert.Equal(freed << 20, Create(heap, afterYoung, live).MakeRoom());
        Assert.Equal(collections, _collections);
    }

    [Fact]
    public void A_collection_that_did_not_help_is_repeated_only_after_growth()
    {
        var headroom = Create(192, afterYoung: 182, live: 182);
        _size = 182;
        headroom.MakeRoom();

        _size = 186;
        Assert.Equal(0, headroom.MakeRoom());
        Assert.Equal(2, _collections);

        _size = 187;
        Assert.Equal(38 << 20, headroom.MakeRoom());
    }

    [Theory]
    [InlineData(164, false)]
    [InlineData(182, true)]
    public async Task A_client_port_closes_a_connection_only_if_a_collection_leaves_no_room(long live, bool isClosed)
    {
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(TestContext.Current.CancellationToken);
        await using var cluster = new TestCluster(1);
        await cluster.StartAllAsync();
        await cluster.SettledAsync();

        // The budget is so small that one connection activates the ReadGate, and with it the check of the heap.
        var memory = new TestBudget(hasAuth: false, bytesMax: 200_000).Budget;
        var budget = new ConnectionBudget(memory, new(() => null, _ => false, 0), Create(192, afterYoung: 182, live));
        await using var app = Listeners.BuildClients(
            [new Uri("http://127.0.0.1:0")], LiveCredentials.None, budget, cluster.Logs);
        app.Run(http => http.Response.WriteAsync(http.Connection.Id));
        await app.StartAsync(stop.Token);
        var url = Listeners.UrlsOf(app)[0];
        var connectionId = await cluster.Http.GetStringAsync(url, stop.Token);

        _size = 182;
        var running = budget.RunAsync(() => cluster.Servers[0].Node, stop.Token);

        await Wait.UntilAsync("two collections", Wait.Usual, () => Volatile.Read(ref _collections) == 2);
        if (isClosed)
        {
            await Wait.UntilAsync("the end of the connection", Wait.Usual, () => budget.Occupancy.Count == 0);
        }
        else
        {
            Assert.Equal(1, budget.Occupancy.Count);
            Assert.Equal(connectionId, await cluster.Http.GetStringAsync(url, stop.Token));
        }

        await stop.CancelAsync();
        await running;
    }

    [Fact]
    public async Task No_client_is_accepted_while_another_thread_frees_memory()
    {
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(TestContext.Current.CancellationToken);
        await using var cluster = new TestCluster(1);
        await cluster.StartAllAsync();
        await cluster.SettledAsync();
        var memory = new TestBudget(hasAuth: false).Budget;
        memory.Overdraw(MemoryUse.Connections, memory.ReserveBytes + 1); // Activates the ReadGate.
        using var socket = new SafeFileHandle(); // It is not used without a limit on open files.
        ConnectionBudget? budget = null;
        var (isAdmitted, hasWaited) = (false, false);
        var accept = new Thread(() => Volatile.Write(ref isAdmitted, budget!.AdmitsClient(socket)));
        _size = 182;
        budget = new(memory, new(() => null, _ => false, 0), new HeapHeadroom(192 << 20, () => _size << 20, _ =>
        {
            accept.Start();
            SpinWait.SpinUntil(
                () => !accept.IsAlive || accept.ThreadState.HasFlag(ThreadState.WaitSleepJoin), Wait.Usual);
            hasWaited = !Volatile.Read(ref isAdmitted);
            _size = 100;
            stop.Cancel();
        }));

        stop.CancelAfter(2 * Wait.Usual);
        await budget.RunAsync(() => cluster.Servers[0].Node, stop.Token);

        Assert.True(accept.Join(Wait.Usual));
        Assert.True(hasWaited);
        Assert.True(isAdmitted);
    }

    private HeapHeadroom Create(long heap, long afterYoung, long live) => new(heap << 20, () => _size << 20, age =>
    {
        _collections++;
        _size = age == 1 ? afterYoung : live;
    });
}
