using Kvorum.Kv;

namespace Kvorum.Node.Tests;

/// <summary>When a lease is over, in ticks: 100 to a second, an election timeout of 50.</summary>
public class LeaseExpiryTrackerTests
{
    private const long Second = 100;
    private const long Election = 50;
    private const ulong Term = 7;

    private readonly LeaseExpiryTracker _clock;
    private long _now;

    public LeaseExpiryTrackerTests() => _clock = new(Second, Election, () => _now);

    [Fact]
    public void A_lease_ends_an_election_timeout_after_its_time_and_names_its_renewal()
    {
        Lead(from: 0);
        _clock.OnChanged(new LeaseChange(1, 2, RenewedAt: 11));
        Assert.Empty(Expired(at: (2 * Second) + Election - 1));
        Assert.Equal([new LeaseExpire(1, 11, Term)], Expired(at: (2 * Second) + Election));
    }

    [Fact]
    public void A_lease_lives_its_whole_time_on_a_node_that_had_to_mend_its_log_first()
    {
        const long Mended = 5_000;
        _now = Mended;
        _clock.OnChanged(new LeaseChange(1, 2, RenewedAt: 11)); // Applied before the first tick.
        Lead(from: Mended + 1);
        Assert.Empty(Expired(at: Mended + (2 * Second) + Election - 1));
        Assert.Equal([new LeaseExpire(1, 11, Term)], Expired(at: Mended + (2 * Second) + Election));
    }

    [Fact]
    public void A_renewal_gives_it_its_whole_time_again()
    {
        Lead(from: 0);
        _clock.OnChanged(new LeaseChange(1, 2, RenewedAt: 11));
        Assert.Empty(Expired(at: 150));
        _clock.OnChanged(new LeaseChange(1, 2, RenewedAt: 12));
        Assert.Empty(Expired(at: 150 + (2 * Second) + Election - 1));
        Assert.Equal([new LeaseExpire(1, 12, Term)], Expired(at: 150 + (2 * Second) + Election));
    }

    [Fact]
    public void A_checkpoint_shortens_a_countdown_but_never_extends_it()
    {
        Lead(from: 0);
        _clock.OnChanged(new LeaseChange(1, 100, RenewedAt: 11));
        _clock.OnChanged(new LeaseChange(2, 100, RenewedAt: 12));
        Expired(at: 60 * Second);
        _clock.OnChanged(new LeaseChange(1, 41, RenewedAt: 11)); // Rounded up by the leader.
        _clock.OnChanged(new LeaseChange(2, 10, RenewedAt: 12)); // The leader did not start again.
        Assert.Equal((40, 10), (_clock.SecondsLeft(1), _clock.SecondsLeft(2)));
    }

    [Fact]
    public void A_lease_that_is_gone_is_forgotten()
    {
        Lead(from: 0);
        _clock.OnChanged(new LeaseChange(1, 2, RenewedAt: 11));
        _clock.OnChanged(new LeaseChange(1, 0, RenewedAt: 11));
        Assert.Empty(Expired(at: 10_000));
        Assert.Equal(0, _clock.SecondsLeft(1));
    }

    [Fact]
    public void A_follower_expires_no_lease()
    {
        _clock.OnChanged(new LeaseChange(1, 2, RenewedAt: 11));
        Assert.Empty(Expired(at: 10_000, term: 0));
    }

    [Fact]
    public void A_new_leader_keeps_the_remaining_time_and_waits_an_election_timeout()
    {
        _clock.OnChanged(new LeaseChange(1, 2, RenewedAt: 11));
        Assert.Empty(Expired(at: 240, term: 0));
        Assert.Empty(Expired(at: 241));
        Assert.Empty(Expired(at: 241 + Election - 1));
        Assert.Single(Expired(at: 241 + Election));
    }

    [Fact]
    public void An_end_that_came_to_nothing_is_proposed_again_after_an_election_timeout()
    {
        Lead(from: 0);
        _clock.OnChanged(new LeaseChange(1, 1, RenewedAt: 11));
        Assert.Single(Expired(at: 150));
        Assert.Empty(Expired(at: 150 + Election - 1));
        Assert.Single(Expired(at: 150 + Election));
    }

    [Fact]
    public void What_ends_in_one_tick_is_limited_and_nothing_is_left_out()
    {
        Lead(from: 0);
        const int Leases = (2 * LeaseExpiryTracker.ExpiredPerTickMax) + 10;
        for (var id = 1; id <= Leases; id++)
        {
            _clock.OnChanged(new LeaseChange(id, 1, RenewedAt: (ulong)id));
        }

        var ended = new HashSet<long>();
        for (var tick = 0; tick < 3; tick++)
        {
            var expired = Expired(at: 1_000 + tick);
            Assert.InRange(expired.Count, 1, LeaseExpiryTracker.ExpiredPerTickMax);
            ended.UnionWith(expired.Select(lease => lease.Id));
        }

        Assert.Equal(Leases, ended.Count);
    }

    [Fact]
    public void The_time_left_is_told_in_whole_seconds_without_the_grace()
    {
        _clock.OnChanged(new LeaseChange(1, 3, RenewedAt: 11));
        Assert.Equal(3, _clock.SecondsLeft(1));
        Expired(at: 101, term: 0);
        Assert.Equal(1, _clock.SecondsLeft(1));
        Expired(at: 310, term: 0);
        Assert.Equal(0, _clock.SecondsLeft(1));
    }

    [Fact]
    public void A_restored_state_makes_all_before_it_void()
    {
        Lead(from: 0);
        _clock.OnChanged(new LeaseChange(1, 1, RenewedAt: 11));
        _clock.OnChanged(default);
        _clock.OnChanged(new LeaseChange(2, 1, RenewedAt: 12));
        Assert.Equal([new LeaseExpire(2, 12, Term)], Expired(at: 1_000));
    }

    [Fact]
    public void Renewals_without_end_do_not_grow_the_queue()
    {
        Lead(from: 0);
        for (var i = 1; i < 100_000; i++)
        {
            _clock.OnChanged(new LeaseChange(1, 1_000, RenewedAt: (ulong)i));
        }

        Assert.InRange(_clock.Queued, 1, 2_048);
    }

    [Theory]
    [InlineData(60 * Second, 10 * Second)]
    [InlineData(8 * Second, (8 * Second) + Election)]
    public void After_an_outage_a_lease_lasts_as_long_again_up_to_its_time(long outage, long extension)
    {
        _clock.OnChanged(new LeaseChange(1, 10, RenewedAt: 11));
        Assert.Null(Serve(until: 3 * Second));
        _now += outage - 1;
        var end = _now + 1;
        Assert.Equal(end + extension + Election, Serve(until: 100 * Second));
    }

    [Fact]
    public void A_short_outage_right_after_a_long_one_leaves_the_whole_time()
    {
        _clock.OnChanged(new LeaseChange(1, 10, RenewedAt: 11));
        _now = 60 * Second;
        Assert.Null(Serve(until: 62 * Second));
        _now = (64 * Second) - 1;
        Assert.Equal((74 * Second) + Election, Serve(until: 100 * Second));
    }

    [Fact]
    public void Repeated_outages_do_not_keep_a_dead_lease()
    {
        _clock.OnChanged(new LeaseChange(1, 10, RenewedAt: 11));
        for (var outage = 0; outage < LeaseExpiryTracker.ExtensionsMax; outage++)
        {
            _now += 60 * Second;
            Assert.Null(Serve(until: _now + (2 * Second)));
        }

        _now += 60 * Second;
        Assert.NotNull(Serve(until: _now + (2 * Second)));
    }

    [Fact]
    public void Terms_shorter_than_an_election_timeout_do_not_keep_a_dead_lease()
    {
        _clock.OnChanged(new LeaseChange(1, 2, RenewedAt: 11));
        var end = Enumerable.Range(1, 1_000).FirstOrDefault(tick => Expired(tick, Term + (ulong)(tick / 10)).Count > 0);
        Assert.Equal((2 * Second) + (4 * Election), end);
    }

    /// <summary>Leads a cluster that takes renewals. Returns the tick at which a lease ends, if one does.</summary>
    private long? Serve(long until)
    {
        while (_now < until)
        {
            _now++;
            _clock.RecordRenewable();
            if (Expired(_now).Count > 0)
            {
                return _now;
            }
        }

        return null;
    }

    private void Lead(long from)
    {
        Expired(at: from);
        Expired(at: from + Election); // It has led for an election timeout.
        Expired(at: from);
    }

    private List<LeaseExpire> Expired(long at, ulong term = Term)
    {
        var expired = new List<LeaseExpire>();
        _now = at;
        _clock.Tick(term, expired);
        return expired;
    }
}
