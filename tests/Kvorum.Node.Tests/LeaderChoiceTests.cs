namespace Kvorum.Node.Tests;

/// <summary>Node 1 leads nodes 2 and 3. Time passes in reports, two per second; durations are in ms.</summary>
public sealed class LeaderChoiceTests
{
    private const long Second = 1_000_000;

    private LeaderChoice _choice = new(self: 1, timeout: Second, movesForLatency: true);
    private readonly long[] _linkDelays = [0, 0, 0, 0];
    private readonly Fitness[] _nodes = [.. Enumerable.Repeat(new Fitness(1, 2_000, 0, []), 4)];
    private readonly HashSet<ulong> _silent = [];
    private bool _isBusy;
    private long _now;

    [Theory]
    [InlineData(50, 0)]
    [InlineData(0, 50)]
    public void A_leader_with_slow_links_or_a_throttled_process_hands_over(long links, long stall)
    {
        Assert.Null(Run(60));
        (_linkDelays[1], _nodes[1]) = (links, _nodes[1] with { Stall = stall * 1000 });
        Assert.Null(Run(2));
        Assert.Equal(LeaderMoveReason.Latency, Run(1)?.Reason);
    }

    [Fact]
    public void Equally_slow_nodes_keep_their_leader()
    {
        for (var node = 1; node <= 3; node++)
        {
            (_linkDelays[node], _nodes[node]) = (50, new Fitness(1, 600_000, 50_000, []) { IsDiskSlow = true });
        }

        Assert.Null(Run(600));
    }

    [Fact]
    public void A_leader_whose_followers_outrun_its_disk_stays()
    {
        _nodes[1] = _nodes[1] with { Sync = 52_000 };
        Assert.Null(Run(600));
    }

    [Fact]
    public void Noise_moves_nothing_even_if_the_leader_has_more_of_it()
    {
        var chance = new Random(1);
        SampleWindow[] stalls = [.. _nodes.Select(_ => new SampleWindow(PeerFitnessTable.SamplesMax))];
        for (var report = 0; report < 7200; report++)
        {
            for (var node = 1; node <= 3; node++)
            {
                stalls[node].Add(chance.Next(100) < (node == 1 ? 40 : 20) ? chance.Next(200_000) : 0);
                _nodes[node] = _nodes[node] with { Stall = node == 1 ? stalls[node].Lowest : stalls[node].High };
            }

            Assert.Null(Step());
        }
    }

    [Theory]
    [InlineData(true, true)]
    [InlineData(false, false)]
    public void Latency_moves_nothing_under_load_or_when_turned_off(bool isBusy, bool isOn)
    {
        (_choice, _isBusy, _linkDelays[1]) = (new LeaderChoice(1, Second, isOn), isBusy, 50);
        Assert.Null(Run(600));
    }

    [Fact]
    public void A_leader_that_is_slow_right_after_a_transfer_keeps_the_role_for_ten_minutes()
    {
        _choice.Begin(_now, isByTransfer: true);
        _linkDelays[1] = 50;
        Assert.Null(Run(600));
        Assert.NotNull(Run(15));
    }

    [Theory]
    [InlineData(5, false)]
    [InlineData(15, true)]
    public void A_leader_that_recovers_after_a_transfer_is_judged_again(int secondsWell, bool moves)
    {
        _choice.Begin(_now, isByTransfer: true);
        _linkDelays[1] = 50;
        Assert.Null(Run(12));
        _linkDelays[1] = 0;
        Assert.Null(Run(secondsWell));
        _linkDelays[1] = 50;
        Assert.Equal(moves, Run(3) is not null);
    }

    [Theory]
    [InlineData(2, true)]
    [InlineData(10, false)]
    public void A_throttled_leader_hands_over_unless_it_is_nearly_always_busy(int roundsPerCalmOne, bool moves)
    {
        Assert.Null(Run(60));
        _nodes[1] = _nodes[1] with { Stall = 50_000 };
        LeaderMove? move = null;
        for (var round = 0; round < (moves ? 14 : 1200) && move is null; round++)
        {
            _isBusy = round % roundsPerCalmOne != 0;
            move = Step();
        }

        Assert.Equal(moves, move is not null);
    }

    [Fact]
    public void Disks_that_all_stall_now_and_then_keep_their_leader()
    {
        var chance = new Random(1);
        var ages = new long[4];
        for (var heartbeat = 0; heartbeat < 6000; heartbeat++)
        {
            // Each disk stalls for 700 ms about every 5 s.
            for (var node = 1; node <= 3; node++)
            {
                var isStalled = ages[node] > 0 ? ages[node] < 700_000 : chance.Next(50) == 0;
                ages[node] = isStalled ? ages[node] + 100_000 : 0;
                SetSync(node, Math.Max(2_000, ages[node]));
            }

            // A leader decides in every round, and at every heartbeat while its disk is slow.
            _now += Second / 10;
            Assert.Null(heartbeat % 5 == 0 || _nodes[1].IsDiskSlow ? Step(after: 0) : null);
        }
    }

    [Theory]
    [InlineData(2, 8)]
    [InlineData(60, 4)]
    public void A_disk_that_hangs_or_stays_slow_hands_over(int secondsPerSync, int secondsMax)
    {
        Assert.Null(Run(60));
        LeaderMove? move = null;
        for (var age = 0L; age < secondsMax * Second && move is null; age += Second / 10)
        {
            SetSync(1, age % (secondsPerSync * Second));
            move = Step(after: Second / 10);
        }

        Assert.Equal(LeaderMoveReason.SlowDisk, move?.Reason);
    }

    [Fact]
    public void Transfers_that_fail_become_rarer()
    {
        _linkDelays[1] = 50;
        Assert.NotNull(Run(10));
        foreach (var pause in new[] { 10, 20, 40, 80 })
        {
            Assert.Null(Run(pause - 1));
            Assert.NotNull(Run(1));
        }
    }

    [Fact]
    public void A_full_disk_hands_over_only_to_one_with_room()
    {
        _nodes[1] = _nodes[2] = _nodes[3] = _nodes[1] with { IsDiskFull = true };
        Assert.Null(Run(60));
        _nodes[3] = _nodes[3] with { IsDiskFull = false, Priority = 0 };
        Assert.True(Step() is { To: 3, Reason: LeaderMoveReason.FullDisk });
    }

    [Fact]
    public void Priority_outranks_latency_in_both_directions()
    {
        (_linkDelays[1], _nodes[1]) = (50, _nodes[1] with { Priority = 2 });
        Assert.Null(Run(600));
        (_linkDelays[3], _nodes[3]) = (200, _nodes[3] with { Priority = 3 });
        Assert.Equal(new LeaderMove(3, LeaderMoveReason.Priority, 2, 3), Step());
    }

    [Fact]
    public void A_flapping_member_must_stay_healthy_for_longer_each_time()
    {
        _nodes[2] = _nodes[2] with { Priority = 2 };
        foreach (var wait in new[] { 3, 6, 12, 24 })
        {
            Assert.Null(Run(wait));
            Assert.Equal(2UL, Step()?.To);
            _silent.Add(2);
            Assert.Null(Run(5));
            _silent.Clear();
        }
    }

    [Fact]
    public void A_tie_breaker_hands_over_as_soon_as_it_can()
    {
        _nodes[1] = _nodes[1] with { Priority = 0 };
        _silent.UnionWith([2UL, 3UL]);
        Assert.Null(Run(5));
        _silent.Remove(3);
        Assert.Equal(3UL, Step()?.To);
    }

    [Theory]
    [InlineData(50, 50, 50)]
    [InlineData(10, 10, 0)]
    [InlineData(460, 40, 6)]
    public void Frequent_stalls_count_in_full_and_a_rare_one_hardly(int running, int stalled, long expected)
    {
        var meter = new StallMeter(tick: 10_000);
        for (var now = 0; now <= 500; now++)
        {
            if (now % (running + stalled) is var at && (at <= running))
            {
                meter.BeginTurn(now * 1000L);
                meter.EndTurn(now * 1000L);
            }
        }

        meter.EndRound(500_000);
        Assert.Equal(expected, meter.Stalls.Last / 1000);
    }

    [Fact]
    public void Stalls_that_fall_within_turns_do_not_make_a_process_look_well()
    {
        var meter = new StallMeter(tick: 10_000);
        meter.EndTurn(0);
        meter.BeginTurn(400_000);
        meter.EndTurn(400_000);
        meter.EndRound(400_000);
        meter.BeginTurn(410_000);
        meter.EndTurn(900_000);
        meter.EndRound(900_000);
        Assert.Equal((true, 400_000), (meter.IsBusy, meter.Stalls.Last));
    }

    [Fact]
    public void A_fitness_notice_has_the_specified_bytes()
    {
        var fitness = new Fitness(7, 4, 5, [(9, 6)]) { IsDiskFull = true, IsBehind = true };
        var bytes = Convert.FromHexString(
            "FD070501" + "0100000000000000" + "0200000000000000" + "030000000400000005000000"
            + "090000000000000006000000");
        Assert.Equal(bytes, new FitnessNotice(1, 2, 3, fitness).Encode());
        Assert.Equal(bytes, FitnessNotice.Decode(bytes)?.Encode());
        Assert.All(Enumerable.Range(0, bytes.Length), cut => Assert.Null(FitnessNotice.Decode(bytes.AsSpan(0, cut))));
        Assert.Null(FitnessNotice.Decode([0xFD, 101, .. bytes[2..]]));
    }

    private LeaderMove? Run(int seconds) =>
        Enumerable.Range(0, 2 * seconds).Select(_ => Step()).FirstOrDefault(move => move is not null);

    private void SetSync(int node, long time) =>
        _nodes[node] = _nodes[node] with { Sync = time, IsDiskSlow = time > 500_000 };

    private LeaderMove? Step(long after = Second / 2)
    {
        _now += after;
        TransferCandidate[] rivals = [RivalOf(2), RivalOf(3)];
        _choice.Observe(_now, rivals);
        return _choice.Decide(_now, FitnessOf(1), _isBusy, rivals);
    }

    private TransferCandidate RivalOf(ulong node) => _silent.Contains(node)
        ? new TransferCandidate(node, null, IsCaughtUp: false, 0)
        : new TransferCandidate(node, FitnessOf(node), IsCaughtUp: true, RoundTrip(1, node) + _nodes[node].Sync);

    private Fitness FitnessOf(ulong node) => _nodes[node] with
    {
        RoundTrips =
        [
            .. new ulong[] { 1, 2, 3 }.Where(peer => peer != node && !_silent.Contains(peer))
                .Select(peer => (peer, RoundTrip(node, peer))),
        ],
    };

    private long RoundTrip(ulong one, ulong other) => 1000 * (1 + _linkDelays[one] + _linkDelays[other]);
}
