using System.Net;
using Kvorum.Node;
using Microsoft.AspNetCore.Connections;

namespace Kvorum.Server.Tests.Tenants;

/// <summary>The rules of the shares, without a server.</summary>
public sealed class ShareRuleTests
{
    private const long MiB = 1 << 20;
    private const int ConnectionsMax = 2_000;

    private readonly TestClock _time = new() { HoldsTimers = true };
    private readonly MemoryBudget _budget;
    private readonly ConnectionShares _connections;
    private readonly FairShares _shares;
    private readonly Tenant _anonymous;
    private readonly Tenant _alice;
    private readonly Tenant _bob;
    private readonly Tenant _root;

    public ShareRuleTests()
    {
        _budget = new MemoryBudget(16 * MiB, null, TimeSpan.FromSeconds(1), _time);
        _anonymous = new Tenant("", () => Rank.Anonymous, _time);
        _alice = new Tenant("alice", () => Rank.User, _time);
        _bob = new Tenant("bob", () => Rank.User, _time);
        _root = new Tenant("root", () => Rank.Root, _time);
        _connections = new ConnectionShares(_budget, _anonymous, ConnectionsMax);
        _shares = new FairShares(new TenantLedger(() => Kv.AuthState.Empty, _time), _budget);
    }

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    [Fact]
    public void The_reserves_stay_bounded_however_many_users_take_and_release()
    {
        var random = new Random(1);
        Tenant[] users =
            [_root, .. Enumerable.Range(0, 50).Select(i => new Tenant($"{i}", () => Rank.User, _time))];
        for (var step = 0; step < 50_000; step++)
        {
            var user = users[random.Next(users.Length)];
            if (random.Next(3) > 0)
            {
                _budget.TryReserve(MemoryUse.Bodies, 8192, holder: user);
            }
            else if (user.BytesOf(MemoryUse.Bodies) > 0)
            {
                _budget.Release(MemoryUse.Bodies, 8192, user);
            }

            Assert.InRange(_budget.BytesOf(MemoryUse.Bodies), 0, 8 * MiB * 19 / 16);
        }

        Assert.True(_budget.BytesOf(MemoryUse.Bodies) > 8 * MiB);
        Assert.Equal(_budget.BytesOf(MemoryUse.Bodies), users.Sum(user => user.Bytes));
        Assert.False(_budget.TryReserve(MemoryUse.Bodies, 8192, holder: _anonymous));
    }

    [Fact]
    public async Task A_smaller_holder_waits_in_front_of_a_larger_one()
    {
        Assert.True(_budget.TryReserve(MemoryUse.Bodies, 8 * MiB, holder: _alice));
        var alices = _budget.ReserveAsync(MemoryUse.Bodies, 5 * MiB, 1, _alice, Cancel);
        var bobs = _budget.ReserveAsync(MemoryUse.Bodies, 5 * MiB, 1, _bob, Cancel);
        _budget.Release(MemoryUse.Bodies, 8 * MiB, _alice);
        await bobs;
        Assert.Equal((1, 5 * MiB), (_budget.Waiters, _bob.Bytes));

        _budget.Release(MemoryUse.Bodies, 5 * MiB, _bob);
        await alices;
    }

    [Fact]
    public void Anonymous_connections_go_first_then_the_largest_holders_and_never_a_smaller_holders()
    {
        var (idle, bobs, roots) = (Settle(_anonymous), Settle(_bob), Settle(_root));
        OpenConnection[] alices = [Settle(_alice), Settle(_alice), Settle(_alice), Settle(_alice)];
        _time.Advance(ConnectionShares.LoginTime);
        var loggingIn = Settle(_anonymous);
        _budget.Overdraw(MemoryUse.Connections, 16 * MiB);

        Assert.True(Arrive(null).IsTemporary);
        Assert.False(Arrive(_alice).IsTemporary);
        Assert.True(IsAborted(idle));
        Assert.True(Arrive(_alice).IsTemporary);
        Assert.False(Arrive(_bob).IsTemporary);
        Assert.Equal((5, 2), (_alice.Connections, _bob.Connections));
        Assert.DoesNotContain(alices.Concat([bobs, roots, loggingIn]), IsAborted); // It was her newest.
    }

    [Fact]
    public void At_the_web_servers_limit_root_has_extra_places()
    {
        for (var i = 0; !_connections.IsAtCountLimit; i++)
        {
            Settle(new Tenant($"{i}", () => Rank.User, _time));
        }

        Assert.True(Arrive(_bob).IsTemporary);
        Assert.Equal(ConnectionShares.ReserveCount, Enumerable.Range(0, 40).Count(_ => !Arrive(_root).IsTemporary));
    }

    [Fact]
    public void A_flood_of_connections_recycles_its_own_temporary_places()
    {
        _budget.Overdraw(MemoryUse.Connections, 16 * MiB);
        var loggingIn = Arrive(null);
        var flood = Enumerable.Range(0, 500).Select(_ => Arrive(_alice)).ToArray();

        Assert.False(IsAborted(loggingIn));
        Assert.Equal(ConnectionShares.ReserveCount - 1, flood.Count(connection => !IsAborted(connection)));
        loggingIn.Claim(_root);
        foreach (var connection in flood.Append(loggingIn))
        {
            _connections.Remove(connection);
            _connections.Release(connection);
        }

        Assert.Equal((0, 16 * MiB), (_budget.BytesOf(MemoryUse.Waiting), _budget.BytesOf(MemoryUse.Connections)));
        Assert.Equal(0, _alice.Connections + _root.Connections + _anonymous.Connections);
    }

    [Theory]
    [InlineData("192.0.2.2")]
    [InlineData("2001:db8::{0:x}")]
    public void Anonymous_connections_from_one_network_do_not_close_a_login_from_another(string format)
    {
        _budget.Overdraw(MemoryUse.Connections, 16 * MiB);
        var loggingIn = Arrive(null, "192.0.2.1");
        var flood = Enumerable.Range(1, 500).Select(i => Arrive(null, string.Format(null, format, i))).ToArray();

        Assert.False(IsAborted(loggingIn));
        Assert.Equal(flood[^(ConnectionShares.ReserveCount - 1)..], flood.Where(other => !IsAborted(other)));
    }

    [Fact]
    public void The_last_renewals_in_flight_go_to_those_who_hold_few()
    {
        Assert.Equal((6_144, 1_024, 1_024), (Take(_alice), Take(_bob), Take(_root)));
        _shares.RemoveRenewals(_alice, 6_144);
        _shares.RemoveRenewals(_bob, 1_024);
        _shares.RemoveRenewals(_root, 1_024);
        Assert.Equal(8_192, Take(new Tenant("", () => Rank.Unranked, _time)));

        int Take(Tenant tenant) => Enumerable.Range(0, 10_000).Count(_ => _shares.TryAddRenewal(tenant));
    }

    [Fact]
    public void Many_renewals_without_a_lease_delay_only_ordinary_users()
    {
        foreach (var tenant in new[] { _alice, _root, new Tenant("", () => Rank.Unranked, _time) })
        {
            Assert.True(_shares.DelayMissedRenewalsAsync(tenant, 2_048, Cancel).IsCompleted);
            Assert.Equal(tenant != _alice, _shares.DelayMissedRenewalsAsync(tenant, 1, Cancel).IsCompleted);
            Assert.Equal(tenant == _alice ? 2_049 : 0, tenant.Refused);
        }
    }

    [Fact]
    public async Task A_listing_that_waits_for_memory_delays_no_other_user()
    {
        var (listings, wait, memory) = (_shares.Listings, TimeSpan.FromMinutes(1), new TaskCompletionSource());
        var alices = listings.EnterAsync(_alice, wait, _ => new(memory.Task), Cancel);
        Assert.True(listings.EnterAsync(_bob, wait, _ => default, Cancel).IsCompletedSuccessfully);

        memory.SetException(_budget.Refuse(MemoryUse.Responses));
        await Assert.ThrowsAsync<OverloadedException>(() => alices);
        Assert.Equal(1, _alice.ListingTurn.CurrentCount);
    }

    [Fact]
    public void Wasted_renewals_are_delayed_only_beyond_what_an_outage_causes()
    {
        var (pace, max) = (_alice.RenewalPace, TimeSpan.FromMilliseconds(500));
        for (var second = 0; second < 1_000; second++)
        {
            Assert.Equal(TimeSpan.Zero, pace.Add(300_000, () => 100_000, max));
            _time.Advance(TimeSpan.FromSeconds(1));
        }

        _time.Advance(TimeSpan.FromMinutes(5)); // All have expired in an outage, and the backlog arrives.
        Assert.Equal(TimeSpan.Zero, pace.Add(2_000_000, () => 0, max));

        Assert.Equal(max, _bob.RenewalPace.Add(2_000_000, () => 1, max));
        Assert.Equal((false, true), (pace.IsShort, _bob.RenewalPace.IsShort));
        _time.Advance(2 * max);
        Assert.Equal(TimeSpan.Zero, _bob.RenewalPace.Add(1, () => 1, max));
    }

    [Fact]
    public async Task Users_take_turns_at_listing_leases_with_a_pause_for_each_lease()
    {
        var (listings, wait) = (_shares.Listings, TimeSpan.FromMinutes(1));
        await listings.EnterAsync(_alice, wait, _ => default, Cancel);
        var alices = listings.EnterAsync(_alice, wait, _ => default, Cancel);
        var bobs = listings.EnterAsync(_bob, wait, _ => default, Cancel);
        var pause = listings.ExitAsync(_alice, 1_000_000);
        Assert.False(pause.IsCompleted || bobs.IsCompleted);
        (await _time.NextTimerAsync(TimeSpan.FromSeconds(2)))();
        await bobs;
        Assert.False(alices.IsCompleted);
        await listings.ExitAsync(_bob, 1);
        await alices;

        var late = listings.EnterAsync(_bob, 2 * wait, _ => default, Cancel);
        (await _time.NextTimerAsync(2 * wait))();
        await Assert.ThrowsAsync<OverloadedException>(() => late);
        await listings.ExitAsync(_alice, 1);
        Assert.True(listings.EnterAsync(_bob, wait, _ => default, Cancel).IsCompletedSuccessfully);
    }

    [Fact]
    public void Loans_are_taken_back_from_the_largest_holder_first()
    {
        var spareBytes = 16 * MiB;
        var spare = new SpareMemory(_budget, () => spareBytes);
        OpenConnection[] open = [Settle(_alice), Settle(_alice), Settle(_bob), Settle(_root)];
        Array.ForEach(open, connection => spare.TryLend(connection.Context, MiB)?.Value.Open = connection);
        _budget.Overdraw(MemoryUse.Connections, 16 * MiB);
        spareBytes = 3 * MiB;
        spare.Reclaim();
        Assert.Equal([false, true, false, false], open.Select(IsAborted));
    }

    [Fact]
    public void The_last_web_sockets_go_to_those_who_hold_few()
    {
        Assert.Equal((900, 0, 50), (Open(_alice), Open(_anonymous), Open(_bob)));
        Assert.True(_shares.AddWebSocket(_root));

        int Open(Tenant tenant)
        {
            var count = Enumerable.Range(0, 2_000).TakeWhile(_ => _shares.AddWebSocket(tenant)).Count();
            _shares.RemoveWebSocket(tenant);
            return count;
        }
    }

    [Fact]
    public void Only_frequent_or_large_refusals_are_delayed_and_never_roots()
    {
        Assert.All(Enumerable.Range(0, 100), _ => Assert.Equal(TimeSpan.Zero, _alice.CountRefusal(0)));
        var delays = Enumerable.Range(0, 20_000).Select(_ => _alice.CountRefusal(0)).ToArray();
        Assert.Equal(delays.Order(), delays);
        Assert.Equal(Backoff.DelayMax, delays[^1]);

        Assert.Equal(TimeSpan.Zero, _bob.CountRefusal(MiB));
        Assert.True(_bob.CountRefusal(MiB) > TimeSpan.Zero);
        Assert.All(Enumerable.Range(0, 1_000), _ => Assert.Equal(TimeSpan.Zero, _root.CountRefusal(MiB)));

        _time.Advance(TimeSpan.FromSeconds(5));
        Assert.Equal(TimeSpan.Zero, _alice.CountRefusal(0));
    }

    [Fact]
    public void A_users_refusals_wait_longer_while_another_user_is_active()
    {
        var ledger = new TenantLedger(() => Kv.AuthState.Empty, _time);
        var shares = new FairShares(ledger, _budget);
        _alice.StrictRefusals.Add(500);
        Assert.True(shares.DelayRefusalAsync(_alice, 0, Backoff.DelayMax, Cancel).IsCompleted);

        ledger.Of(new Kv.AuthUser("bob", null, [], 1)).CountRequest();
        Assert.False(shares.DelayRefusalAsync(_alice, 0, Backoff.DelayMax, Cancel).IsCompleted);
    }

    [Fact]
    public async Task A_refusal_is_sent_before_its_caller_gives_up()
    {
        _alice.CountRefusal(100 * MiB);
        var delay = _shares.DelayRefusalAsync(_alice, 0, TimeSpan.FromMilliseconds(125), Cancel);
        Assert.False(delay.IsCompleted);
        (await _time.NextTimerAsync(TimeSpan.FromMilliseconds(125)))();
        await delay;
    }

    [Fact]
    public async Task The_number_of_delayed_responses_is_limited()
    {
        _alice.CountRefusal(100 * MiB);
        var delays = Enumerable.Range(0, 1_000).Select(_ => RefuseAsync(_alice)).ToArray();
        Assert.Equal(2 * MiB / MemoryCosts.RequestBytes, delays.Count(delay => !delay.IsCompleted));
        _time.FireTimers();
        await Task.WhenAll(delays);
        Assert.False(RefuseAsync(_alice).IsCompleted);
    }

    [Fact]
    public async Task Anonymous_callers_take_only_half_of_the_delayed_responses()
    {
        _anonymous.CountRefusal(0, 10_000);
        _alice.CountRefusal(0, 10_000);
        var delays = Enumerable.Range(0, 1_000).Select(_ => RefuseAsync(_anonymous)).ToArray();
        Assert.Equal(MiB / MemoryCosts.RequestBytes, delays.Count(delay => !delay.IsCompleted));
        Assert.False(RefuseAsync(_alice).IsCompleted);
        _time.FireTimers();
        await Task.WhenAll(delays);
        Assert.False(RefuseAsync(_anonymous).IsCompleted);
    }

    [Fact]
    public void Large_anonymous_bodies_delay_a_refusal_only_in_proportion_to_its_own_body()
    {
        Assert.Equal(TimeSpan.Zero, _anonymous.CountRefusal(45 * MiB));
        Assert.Equal(Backoff.DelayMax, _anonymous.CountRefusal(45 * MiB));
        Assert.Equal(TimeSpan.Zero, _anonymous.CountRefusal(0));
        Assert.Equal(TimeSpan.FromMilliseconds(2), _anonymous.CountRefusal(8_192));
    }

    [Fact]
    public void Many_short_connections_delay_the_next_one_while_another_user_is_active()
    {
        var ledger = new TenantLedger(() => Kv.AuthState.Empty, _time);
        var shares = new FairShares(ledger, _budget);
        var lasting = Enumerable.Range(0, 1_000).Select(_ => Settle(_bob)).ToList();
        _time.Advance(ConnectionShares.LoginTime);
        lasting.ForEach(_connections.Remove);
        for (var i = 0; i < 200 * Environment.ProcessorCount; i++)
        {
            _connections.Remove(Settle(_alice));
        }

        Assert.True(shares.DelayNewConnectionAsync(_alice, Cancel).IsCompleted);
        ledger.Of(new Kv.AuthUser("carol", null, [], 1)).CountRequest();
        Assert.False(shares.DelayNewConnectionAsync(_alice, Cancel).IsCompleted);
        Assert.True(shares.DelayNewConnectionAsync(_bob, Cancel).IsCompleted);
    }

    [Fact]
    public void A_rate_allows_one_second_at_once_and_then_its_pace()
    {
        Assert.Equal(10, Take(10));
        _time.Advance(TimeSpan.FromMilliseconds(300));
        Assert.Equal(3, Take(10));
        Assert.Equal(TimeSpan.FromMilliseconds(100), _alice.Rate.TryTake(10, TimeSpan.FromSeconds(1)));
        _time.Advance(TimeSpan.FromDays(30));
        Assert.Equal((0, 100, 1), (Take(0), Take(long.MaxValue), Take(1)));

        int Take(long rate) => Enumerable.Range(0, 100).Count(_ => _alice.Rate.TryTake(rate, default) is not null);
    }

    private static bool IsAborted(OpenConnection connection) => ((Connection)connection.Context).IsAborted;

    private OpenConnection Settle(Tenant owner)
    {
        _time.Advance(TimeSpan.FromTicks(1));
        var connection = new OpenConnection(
            new Connection(), MemoryCosts.ConnectionBytes, _connections, _time.GetTimestamp());
        connection.Open(owner);
        _connections.Add(connection, new ConnectionBuffers(System.Buffers.MemoryPool<byte>.Shared, _ => { }));
        return connection;
    }

    /// <summary>A connection that finds no room.</summary>
    private OpenConnection Arrive(Tenant? user, string address = "127.0.0.1")
    {
        var connection = Settle(_anonymous);
        connection.Context.RemoteEndPoint = new IPEndPoint(IPAddress.Parse(address), 1);
        Assert.True(_connections.TryAdmitTemporarily(connection));
        if (user is not null)
        {
            connection.Claim(user);
        }

        return connection;
    }

    private sealed class Connection : DefaultConnectionContext
    {
        public bool IsAborted { get; private set; }

        public override void Abort(ConnectionAbortedException abortReason) => IsAborted = true;
    }

    private Task RefuseAsync(Tenant tenant) => _shares.DelayRefusalAsync(tenant, 0, Backoff.DelayMax, Cancel);
}
