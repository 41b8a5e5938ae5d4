using Kvorum.Raft;

namespace Kvorum.Node.Tests;

/// <summary>Which heartbeat an answer belongs to.</summary>
public class RoundTripsTests
{
    private static readonly NodeId Self = new(1);
    private static readonly NodeId Peer = new(2);
    private readonly TestClock _time = new();
    private readonly NodeMetrics _metrics = new();
    private readonly RoundTrips _trips;

    public RoundTripsTests() => _trips = new RoundTrips(_time, _metrics, periodTicks: 100);

    [Fact]
    public void A_round_trip_goes_from_the_first_heartbeat_of_a_round_to_its_first_answer()
    {
        Send(round: 1);
        _time.Advance(TimeSpan.FromMicroseconds(300));
        Send(round: 1); // The next beat asks for the same round.
        _time.Advance(TimeSpan.FromMicroseconds(100));
        Answer(round: 1);
        Answer(round: 1); // To the second beat.
        Assert.Equal([400L], Times());
    }

    [Fact]
    public void A_late_answer_to_an_earlier_round_is_not_taken_for_this_one()
    {
        Send(round: 1);
        _time.Advance(TimeSpan.FromMicroseconds(5_000));
        Send(round: 2);
        _time.Advance(TimeSpan.FromMicroseconds(10));
        Answer(round: 1);
        _time.Advance(TimeSpan.FromMicroseconds(500));
        Answer(round: 2);
        Assert.Equal([5_010L], Times());
    }

    [Fact]
    public void A_round_that_was_lost_is_not_measured()
    {
        Send(round: 1);
        _time.Advance(TimeSpan.FromMicroseconds(5_000));
        Send(round: 2);
        Answer(round: 2);
        Assert.Null(_metrics.RecentRoundTripOf(Peer.Value));
        Send(round: 3);
        _time.Advance(TimeSpan.FromMicroseconds(510));
        Answer(round: 3);
        Assert.Equal(TimeSpan.FromMicroseconds(510), _metrics.RecentRoundTripOf(Peer.Value));
    }

    [Fact]
    public void The_first_heartbeat_of_a_term_is_measured_without_a_round()
    {
        Send(round: 0);
        _time.Advance(TimeSpan.FromMicroseconds(1_200_000));
        Answer(round: 0);
        Assert.Equal([1_200_000L], Times());
    }

    [Fact]
    public void An_idle_leader_asks_now_and_then()
    {
        Assert.True(_trips.IsProbeDue(5));
        Assert.False(_trips.IsProbeDue(104));
        Assert.True(_trips.IsProbeDue(105));
    }

    private void Send(ulong round) =>
        _trips.OnSent([new Heartbeat(new GroupId(1), Self, Peer, new Term(1), EntryId.Start, round)]);

    private void Answer(ulong round) =>
        _trips.OnReceived(new HeartbeatReply(new GroupId(1), Peer, Self, new Term(1), round));

    /// <summary>The sum of what was measured, when there was one.</summary>
    private long[] Times() => [.. _metrics.RoundTrips.Select(peer => peer.Times.SumMicroseconds).Where(sum => sum > 0)];
}
