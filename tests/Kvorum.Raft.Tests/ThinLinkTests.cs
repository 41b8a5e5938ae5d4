namespace Kvorum.Raft.Tests;

/// <summary>Three voters with default timeouts, whose links carry frames in order at a given rate.</summary>
public sealed class ThinLinkTests
{
    private const int Values = 24;
    private const int ValueBytes = 1_000_000;

    /// <summary>Bytes per tick.</summary>
    private const int FortyMegabits = 50_000;

    private readonly Dictionary<(NodeId, NodeId), double> _freeAt = [];
    private readonly PriorityQueue<(NodeId To, byte[] Frame), (double At, int Number)> _inFlight = new();
    private readonly Cluster _cluster = new(3, options: id => new() { Node = id, Group = new(1), Seed = id.Value });
    private readonly ClusterNode _leader;
    private long _sentBytes;
    private double _delayMax;
    private int _frames;

    public ThinLinkTests()
    {
        _cluster.StartAll();
        _leader = _cluster.SettleWithLeader();
    }

    [Fact]
    public void Large_writes_are_sent_once_and_delay_no_heartbeat_by_much()
    {
        var term = _leader.Raft!.Term;
        var ticks = Replicate(FortyMegabits, latencyTicks: 1);
        Assert.Equal(term, _leader.Raft.Term);
        Assert.InRange(_delayMax, 0, 45); // Two values.
        Assert.InRange(_sentBytes, 0, (2 * Values * ValueBytes) + ValueBytes - 1);
        Assert.InRange(ticks, 0, Values * ValueBytes / FortyMegabits * 1.25);
    }

    [Fact]
    public void The_window_opens_on_a_fast_link_with_a_long_round_trip()
    {
        // One value per round trip would take 24 of them.
        Assert.InRange(Replicate(1_000 * FortyMegabits, latencyTicks: 5), 0, 12 * 2 * 5);
    }

    /// <returns>The ticks until all values are committed.</returns>
    private int Replicate(int bytesPerTick, int latencyTicks)
    {
        const int Start = 100; // The leader first measures the idle link.
        for (var tick = 0; tick < 10_000; tick++)
        {
            if (tick == Start)
            {
                var values = Enumerable.Repeat<ReadOnlyMemory<byte>>(new byte[ValueBytes], Values);
                _leader.Step(new Propose(values.ToArray(), 1));
            }

            while (_cluster.Nodes.Any(node => node.SettleOnce()))
            {
                // Disks and state machines take no time.
            }

            Transmit(tick, bytesPerTick, latencyTicks);
            if (tick > Start && _leader.Raft!.CommitIndex == _leader.Raft.LastEntry.Index)
            {
                return tick - Start;
            }

            _cluster.TickAll();
            while (_inFlight.TryPeek(out var next, out var due) && due.At <= tick + 1)
            {
                _inFlight.Dequeue();
                Assert.True(MessageCodec.TryDecode(next.Frame, out var message, out var error), error);
                _cluster[next.To.Value].Step(new Receive(message!));
            }
        }

        return int.MaxValue;
    }

    private void Transmit(int tick, int bytesPerTick, int latencyTicks)
    {
        foreach (var (from, to, frame) in _cluster.Network)
        {
            var end = Math.Max(tick, _freeAt.GetValueOrDefault((from, to))) + ((double)frame.Length / bytesPerTick);
            _freeAt[(from, to)] = end;
            _inFlight.Enqueue((to, frame), (end + latencyTicks - 1, _frames++));
            _delayMax = Math.Max(_delayMax, end - tick);
            _sentBytes += frame.Length;
        }

        _cluster.Network.Clear();
    }
}
