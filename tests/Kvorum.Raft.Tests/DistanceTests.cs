namespace Kvorum.Raft.Tests;

/// <summary>Three voters and a spare node with default timeouts and a round trip of 30 ticks (300 ms).</summary>
public sealed class DistanceTests
{
    private const int RoundTrip = 30;

    private readonly Queue<(NodeId From, NodeId To, byte[] Frame)[]> _inFlight = new();
    private readonly List<Message> _sent = [];
    private readonly Cluster _cluster;
    private readonly ClusterNode _leader;
    private readonly ClusterNode[] _followers;
    private ulong _requests;

    public DistanceTests()
    {
        _cluster = new Cluster(4, voters: 3, options: id => new RaftOptions
        {
            Node = id,
            Group = new GroupId(1),
            Seed = id.Value,
            TrailingEntries = 0,
            SnapshotChunkBytesMax = 16,
            SnapshotChunksInflightMax = 4,
        });
        _cluster.StartAll();
        _leader = _cluster.SettleWithLeader();
        _followers = [.. _cluster.Nodes.Take(3).Where(node => node != _leader)];
        Run(4 * RoundTrip, () => Read(_leader));
        _sent.Clear();
    }

    [Fact]
    public void Every_read_on_a_busy_follower_takes_little_more_than_two_round_trips()
    {
        var (follower, asked) = (_followers[0], 0);
        Run(300, () =>
        {
            Read(follower);
            Assert.InRange(++asked - follower.Reads.Count(read => read.Accepted), 1, (2 * RoundTrip) + 12);
        });
    }

    [Fact]
    public void A_learner_is_promoted_while_writes_go_on()
    {
        AddSpare(staysLearner: false);
        Run(400, () => Write(1));
        Assert.True(_leader.Raft!.CommittedMembership.IsVoter(_cluster[4].Id));
    }

    [Fact]
    public void A_learner_that_stops_storing_entries_is_not_promoted()
    {
        AddSpare(staysLearner: false);
        Run(2 * RoundTrip);
        _cluster[4].IsDiskHeld = true;
        Run(600, () => Write(1));
        Assert.True(_leader.Raft!.Membership.IsLearner(_cluster[4].Id));
    }

    [Fact]
    public void Entries_in_flight_do_not_prevent_a_manual_promotion()
    {
        AddSpare(staysLearner: true);
        Run(250, () => Write(50));
        _leader.Step(new ChangeMembers(new(MembershipChangeKind.Promote, _cluster[4].Id, null), false, ++_requests));
        Assert.Equal(AdminResult.Accepted, _leader.Admin[^1].Result);
    }

    [Fact]
    public void An_entry_is_sent_once_to_each_follower()
    {
        Write(1);
        Run(3 * RoundTrip);
        Assert.Equal(2, _sent.OfType<AppendEntries>().Count());
    }

    [Fact]
    public void A_snapshot_is_sent_once()
    {
        Write(200);
        Run(2 * RoundTrip);
        _leader.TakeSnapshot();
        AddSpare(staysLearner: true);
        Run(1_000, () => Read(_leader));
        Assert.Equal(200, _cluster[4].State.Count);
        var chunks = _sent.OfType<InstallSnapshot>().ToArray();
        Assert.Equal((int)chunks[0].Snapshot.Length, chunks.Sum(chunk => chunk.Data.Length));
    }

    [Fact]
    public void A_killed_leader_is_replaced_in_one_election()
    {
        var term = _leader.Raft!.Term;
        _leader.Crash(0);
        Run(RoundTrip / 2);
        Array.ForEach(_followers, node => node.Step(new ConnectionLost(_leader.Id)));
        Run((2 * RoundTrip) + 10);
        Assert.Equal(term.Next, _cluster.Leader?.Raft!.Term);
    }

    [Fact]
    public void Leadership_is_transferred_while_writes_go_on()
    {
        Run(RoundTrip, () => Write(1));
        _leader.Step(new TransferLeadership(_followers[0].Id));
        Run(3 * RoundTrip, () => Write(1));
        Assert.Same(_followers[0], _cluster.Leader);
    }

    private void Read(ClusterNode node) => node.Step(new ReadBarrier(++_requests));

    private void Write(int count) => _leader.Step(
        new Propose(Enumerable.Repeat<ReadOnlyMemory<byte>>("v"u8.ToArray(), count).ToArray(), ++_requests));

    private void AddSpare(bool staysLearner)
    {
        var spare = new MemberRecord(_cluster[4].Id, 0, false, null, "n4", "p4", []);
        _leader.Step(new ChangeMembers(
            new(MembershipChangeKind.Add, spare.Node, spare, staysLearner), false, ++_requests));
    }

    private void Run(int ticks, Action? eachTick = null)
    {
        for (var tick = 0; tick < ticks; tick++)
        {
            eachTick?.Invoke();
            while (_cluster.Nodes.Any(node => node.SettleOnce()))
            {
                // Disks and state machines take no time.
            }

            _inFlight.Enqueue([.. _cluster.Network]);
            _cluster.Network.Clear();
            _cluster.TickAll();
            foreach (var (_, to, frame) in _inFlight.Count == RoundTrip / 2 ? _inFlight.Dequeue() : [])
            {
                Assert.True(MessageCodec.TryDecode(frame, out var message, out var error), error);
                _sent.Add(message!);
                _cluster[to.Value].Step(new Receive(message!));
            }
        }
    }
}
