using System.Buffers;
using System.Net;
using Kvorum.Server.Load;
using Microsoft.AspNetCore.Connections;
using static Kvorum.Server.Tests.Budget.TestBudget;

namespace Kvorum.Server.Tests.Budget;

/// <summary>Who goes on when a pool is full.</summary>
public sealed class FairnessTests
{
    private const int ConnectionsMax = 2_000;

    private readonly TestBudget _test = new();
    private readonly List<OpenConnection> _open = [];
    private ConnectionPool _pool;

    public FairnessTests() => _pool = new ConnectionPool(Budget);

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    private MemoryBudget Budget => _test.Budget;

    [Theory]
    [InlineData((int)MemoryUse.Streams)]
    [InlineData((int)MemoryUse.Requests)]
    public void A_user_can_take_a_whole_pool_whoever_else_is_there(int number)
    {
        var use = (MemoryUse)number;
        Budget.Resize(spareBytes: 100 * MiB, freeBytes: 100 * MiB, bufferBytes: 0);
        Assert.True(Budget.TryReserve(use, 8 * 1024, _test["bob"]));

        Assert.Equal(Budget.LimitOf(use.Pool()) - (8 * 1024), _test.Fill(use, _test["alice"]));
        Assert.Equal(use is MemoryUse.Streams ? 94 * MiB : 37 * MiB, Budget.LimitOf(use.Pool()));
    }

    [Theory]
    [InlineData((int)MemoryUse.Streams, 2)]
    [InlineData((int)MemoryUse.Requests, 1)]
    public void A_full_pool_has_a_bounded_reserve_for_smaller_holders_and_one_for_root(int number, int reserves)
    {
        var use = (MemoryUse)number;
        _test.Fill(use, _test["alice"]);

        Assert.Equal(reserves * Budget.ReserveBytes, Enumerable.Range(0, 20).Sum(i => _test.Fill(use, _test[$"u{i}"])));
        Assert.Equal(Budget.ReserveBytes, _test.Fill(use, _test["root"]));
        Assert.Equal(0, _test.Fill(use, _test["alice"]) + _test.Fill(use, _test.Anonymous));
    }

    [Fact]
    public void Beside_many_connections_requests_get_only_the_budget()
    {
        Budget.Resize(spareBytes: 100 * MiB, freeBytes: 100 * MiB, bufferBytes: 0);
        Budget.Overdraw(MemoryUse.Connections, 50 * MiB);

        Assert.Equal(Budget.BytesMax, _test.Fill(MemoryUse.Requests, _test["alice"]));
    }

    [Fact]
    public void Users_who_hold_alike_leave_the_reserve_to_a_newcomer()
    {
        for (var i = 0; i < 3 * 10_000; i++)
        {
            Budget.TryReserve(MemoryUse.Requests, 8 * 1024, _test[$"u{i % 3}"]);
        }

        Assert.Equal(Budget.LimitOf(Pool.Requests), Budget.BytesOf(Pool.Requests));
        Assert.True(Budget.TryReserve(MemoryUse.Requests, 8 * 1024, _test["bob"]));
    }

    [Fact]
    public async Task The_user_who_holds_least_is_served_first()
    {
        var (alice, bob) = (_test["alice"], _test["bob"]);
        Assert.True(Budget.TryReserve(MemoryUse.Bodies, 8 * MiB, alice));
        var alices = _test.ReserveAsync(MemoryUse.Bodies, 5 * MiB, 1, alice, Cancel);
        var bobs = _test.ReserveAsync(MemoryUse.Bodies, 5 * MiB, 1, bob, Cancel);
        Budget.Release(MemoryUse.Bodies, 7 * MiB, alice);
        await bobs;
        Assert.Equal((1, 5 * MiB), (Budget.Waiters, bob.Bytes));

        Budget.Release(MemoryUse.Bodies, 5 * MiB, bob);
        await alices;
    }

    [Fact]
    public void An_outsized_response_that_is_not_read_blocks_no_other_user()
    {
        Assert.True(Budget.TryReserve(MemoryUse.Responses, Budget.ReservationBytesMax, _test["alice"]));
        Assert.False(Budget.TryReserve(MemoryUse.Responses, MiB, _test["alice"]));
        Assert.True(Budget.TryReserve(MemoryUse.Responses, MiB, _test["bob"]));
    }

    [Fact]
    public async Task A_client_waits_for_history_to_give_way_instead_of_being_refused()
    {
        Budget.Resize(spareBytes: 100 * MiB, freeBytes: 20 * MiB, bufferBytes: 0);
        Assert.True(Budget.TryReserve(MemoryUse.Streams, 30 * MiB, _test["alice"]));
        var wait = Budget.WaitForHistoryAsync(_test["alice"], Budget.WaitMax, Cancel).AsTask();
        Assert.False(wait.IsCompleted);
        Assert.True(await Budget.WaitForHistoryAsync(_test["root"], Budget.WaitMax, Cancel));

        Budget.Resize(spareBytes: 100 * MiB, freeBytes: 50 * MiB, bufferBytes: 0);
        Assert.True(await wait);

        Budget.Resize(spareBytes: 100 * MiB, freeBytes: 20 * MiB, bufferBytes: 0);
        wait = Budget.WaitForHistoryAsync(_test["alice"], Budget.WaitMax, Cancel).AsTask();
        _test.Time.Advance(2 * Budget.WaitMax);
        _test.Time.FireTimers();
        Assert.False(await wait);
    }

    [Fact]
    public void When_the_data_grows_anonymous_connections_go_first_and_then_the_largest_holders_newest()
    {
        Budget.Resize(spareBytes: 100 * MiB, freeBytes: 100 * MiB, bufferBytes: 0);
        var alices = Enumerable.Range(0, 900).Select(_ => Arrive(_test["alice"])).ToArray();
        var (stranger, bobs) = (Arrive(null), Arrive(_test["bob"]));

        Budget.Resize(spareBytes: 0, freeBytes: 0, bufferBytes: 0);
        FreeExcess();

        var kept = alices.Count(connection => !IsAborted(connection));
        Assert.Equal((true, false), (IsAborted(stranger), IsAborted(bobs)));
        Assert.DoesNotContain(alices[..kept], IsAborted);
        Assert.InRange(_pool.ExcessBytes, 1 - MemoryCosts.ConnectionBytes, 0);
    }

    [Fact]
    public void A_newcomer_gets_a_third_of_a_pool_that_another_user_has_filled()
    {
        while (!Arrive(_test["alice"]).IsTemporary)
        {
            FreeExcess();
        }

        while (!Arrive(_test["bob"]).IsTemporary)
        {
            FreeExcess();
        }

        var (alice, bob) = (_test["alice"].BytesOf(Pool.Connections), _test["bob"].BytesOf(Pool.Connections));
        Assert.InRange(100 * bob / (alice + bob), 33, 34);
        Assert.True(Arrive(_test["alice"]).IsTemporary);
    }

    [Fact]
    public void At_the_web_servers_limit_another_user_and_root_still_get_a_place()
    {
        _pool = new ConnectionPool(Budget, ConnectionsMax);
        Budget.Resize(spareBytes: 1_000 * MiB, freeBytes: 1_000 * MiB, bufferBytes: 0);
        for (var i = 0; i < 2 * ConnectionsMax; i++)
        {
            Arrive(_test["alice"]);
        }

        Assert.False(Arrive(_test["bob"]).IsTemporary || Arrive(_test["root"]).IsTemporary);
        FreeExcess();
        Assert.InRange(_open.Count, ConnectionsMax * 95 / 100, ConnectionsMax - 1);
        Assert.Equal((1, 1), (_test["bob"].Connections, _test["root"].Connections));
    }

    [Fact]
    public void At_the_limit_of_open_files_newcomers_are_refused_by_name_and_root_still_gets_a_place()
    {
        FillDescriptors(room: 960);
        Assert.Equal(912, _pool.LastingCount);
        Assert.EndsWith(": no descriptors.", Assert.Single(Budget.Shortages.Recent()));

        Assert.False(Arrive(_test["root"]).IsTemporary);
        _pool.Resize(960, "no descriptors");
        FreeExcess();
        Assert.Equal((912, 1), (_pool.LastingCount, _test["root"].Connections));
    }

    [Theory]
    [InlineData(960, 912)]
    [InlineData(930, 912)]
    [InlineData(800, 790)]
    [InlineData(0, 1)]
    public void Open_connections_are_closed_only_when_the_node_needs_many_more_descriptors(int room, int kept)
    {
        FillDescriptors(room: 960);
        var oldest = _open[0];
        for (var round = 0; round < 2; round++)
        {
            _pool.Resize(room, "no descriptors");
            FreeExcess();
            Assert.Equal((kept, false), (_pool.LastingCount, IsAborted(oldest)));
        }

        Assert.True(Arrive(_test["alice"]).IsTemporary);
    }

    [Fact]
    public void A_flood_of_connections_recycles_its_own_temporary_places()
    {
        var filled = _test.Fill(MemoryUse.Streams, _test["alice"]);
        var loggingIn = Arrive(null);
        var flood = Enumerable.Range(0, 500).Select(_ => Arrive(_test["alice"])).ToArray();

        Assert.InRange(flood.Count(connection => !IsAborted(connection)), 32, 100);
        loggingIn.Claim(_test["root"]);
        Assert.False(IsAborted(loggingIn) || loggingIn.IsTemporary);

        _open.ForEach(_pool.Remove);
        Assert.Equal((filled, filled), (Budget.BytesOf(Pool.Connections), _test["alice"].Bytes));
        Assert.Equal(0, _test["alice"].Connections + _test["root"].Connections + _test.Anonymous.Connections);
    }

    [Fact]
    public void Surplus_connections_are_closed_at_once_only_while_many_others_are_still_closing()
    {
        var filled = _test.Fill(MemoryUse.Streams, _test["alice"]);
        var flood = Enumerable.Range(0, 500).Select(_ => new Connection()).ToArray();
        var admitted = flood.Select(Add).OfType<OpenConnection>().ToArray();

        Assert.InRange(admitted.Length, 64, 200);
        Assert.Equal(admitted.Length / 2, flood.Count(connection => !connection.IsAborted));
        Assert.Equal(admitted.Length, _test.Anonymous.Connections);

        _pool.Remove(admitted[0]);
        Assert.True(Arrive(null).IsTemporary);

        Budget.Release(MemoryUse.Streams, filled, _test["alice"]);
        Assert.False(Arrive(null).IsTemporary);
    }

    [Theory]
    [InlineData("192.0.2.2")]
    [InlineData("2001:db8::{0:x}")]
    public void Anonymous_connections_from_one_network_do_not_close_a_login_from_another(string format)
    {
        _test.Fill(MemoryUse.Streams, _test["alice"]);
        var loggingIn = Arrive(null, "192.0.2.1");
        var flood = Enumerable.Range(1, 500).Select(i => Arrive(null, string.Format(null, format, i))).ToArray();

        Assert.Equal((false, true, false), (IsAborted(loggingIn), IsAborted(flood[0]), IsAborted(flood[^1])));
    }

    [Fact]
    public void A_burst_is_logged_when_it_begins_and_with_its_total_when_it_has_ended()
    {
        using var logs = new Peers.RecordingLoggers();
        var shortages = new Shortages(logs.CreateLogger("test"), _test.Time);
        for (var i = 0; i < 3; i++)
        {
            shortages.CountWait(Node.LoadResource.Log, "alice");
        }

        Assert.StartsWith("User 'alice' waited 3 times (resource 'log')", Assert.Single(shortages.Recent()));
        _test.Time.Advance(TimeSpan.FromSeconds(61));
        Assert.Empty(shortages.Recent());
        Assert.Collection(
            logs.Messages, first => Assert.Contains("waited once", first), last => Assert.Contains("3 times", last));
    }

    [Fact]
    public void A_read_during_the_installation_of_a_snapshot_is_not_blamed_on_a_full_store()
    {
        using var engine = Kv.MemoryEngine.Create();
        var readable = new Node.ReadableEngine(engine);
        var refusal = Assert.Throws<Node.OverloadedException>(
            () => readable.Load(readable.ThrowIfLoading, discardsFirst: true));

        Budget.Shortages.CountRefusal(refusal.Resource, "alice", refusal);

        Assert.StartsWith("Busy: the node was installing a snapshot", refusal.Message);
        Assert.EndsWith("installing a snapshot from the leader.", Assert.Single(Budget.Shortages.Recent()));
    }

    [Fact]
    public void A_rate_allows_one_second_at_once_and_then_its_pace()
    {
        var limit = _test["alice"].Rate;
        Assert.Equal(10, Take(10));
        _test.Time.Advance(TimeSpan.FromMilliseconds(300));
        Assert.Equal(3, Take(10));
        Assert.Equal(TimeSpan.FromMilliseconds(100), limit.TryTake(10, TimeSpan.FromSeconds(1)));
        _test.Time.Advance(TimeSpan.FromDays(30));
        Assert.Equal((0, 100, 1), (Take(0), Take(long.MaxValue), Take(1)));

        int Take(long rate) => Enumerable.Range(0, 100).Count(_ => limit.TryTake(rate, default) is not null);
    }

    private static bool IsAborted(OpenConnection connection) => ((Connection)connection.Context).IsAborted;

    /// <summary>Does what the server's timer does, and ends the connections that are closed.</summary>
    private void FreeExcess()
    {
        if (_pool.ExcessBytes > 0)
        {
            _pool.Free(_pool.ExcessBytes, connection => connection.IsTemporary ? 0 : connection.HeldBytes);
        }

        EndAborted();
    }

    private OpenConnection? Add(Connection context) =>
        _pool.Add(context, new ConnectionBuffers(MemoryPool<byte>.Shared, _ => { }), MemoryCosts.ConnectionBytes);

    private void EndAborted()
    {
        _open.FindAll(IsAborted).ForEach(_pool.Remove);
        _open.RemoveAll(IsAborted);
    }

    private void FillDescriptors(int room)
    {
        Budget.Resize(spareBytes: 1_000 * MiB, freeBytes: 1_000 * MiB, bufferBytes: 0);
        _pool.Resize(room, "no descriptors");
        for (var i = 0; i < 1_100; i++)
        {
            Arrive(_test["alice"]);
        }

        FreeExcess();
    }

    private OpenConnection Arrive(Tenant? user, string address = "127.0.0.1")
    {
        var context = new Connection { RemoteEndPoint = new IPEndPoint(IPAddress.Parse(address), 1) };
        EndAborted();
        _open.Add(Assert.IsType<OpenConnection>(Add(context)));
        if (user is not null)
        {
            _open[^1].Claim(user);
        }

        return _open[^1];
    }

    private sealed class Connection : DefaultConnectionContext
    {
        public bool IsAborted { get; private set; }

        public override void Abort(ConnectionAbortedException abortReason) => IsAborted = true;
    }
}
