using System.Buffers;
using System.Text;
using System.Text.Json;
using Kvorum.Raft;

namespace Kvorum.Node.Tests;

public sealed class EntryTimerTests
{
    private static readonly GroupId Group = new(1);
    private static readonly NodeId One = new(1);
    private static readonly NodeId Two = new(2);
    private static readonly NodeId Three = new(3);
    private static readonly Term First = new(1);

    private readonly TestClock _clock = new();
    private readonly Recording _recording;
    private readonly ReplicaRecorder _recorder;
    private readonly RaftNode _raft = new(
        new RaftOptions { Node = One, Group = Group, Seed = 7 },
        new RecoveredState(
            default, EntryId.Start, null, LogIndex.Zero, new Membership([One, Two, Three], []), [], true, []));

    private WriteId _write;

    public EntryTimerTests()
    {
        _recording = new Recording("n1", _clock);
        _recorder = new ReplicaRecorder(
            new NodeOptions { Name = "n1", Node = 1, ClusterId = 1, DataPath = "x", Voters = [1, 2, 3] }, _recording);
        _recorder.Started(_raft);
    }

    [Fact]
    public void Leader_times_its_sync_each_acknowledgement_the_commit_and_the_apply()
    {
        Step(new ElectionDue(SkipsPreVote: true));
        Step(new Persisted(_write));
        Step(new Receive(new VoteReply(Group, Two, One, First, false, true)));
        Watch();

        Step(Proposal(1));
        var index = _raft.LastEntry.Index;
        Step(new Persisted(_write), after: 2);
        Step(new Receive(new AppendReply(Group, Three, One, First, true, index, EntryId.Start)), after: 3);
        Step(new Applied(index), after: 1);
        Step(new Receive(new AppendReply(Group, Two, One, First, true, index, EntryId.Start)), after: 4);
        Step(Tick.Instance);

        Assert.EndsWith(
            """
            "index":2,"term":1,"via":null,"proposed":0,"synced":2,"committed":5,"done":6,"acks":{"n3":5,"n2":10}}
            """,
            Assert.Single(Timings()).ToString(), StringComparison.Ordinal);
    }

    [Fact]
    public void An_entry_that_is_committed_in_a_later_term_gets_no_commit_time()
    {
        Step(new ElectionDue(SkipsPreVote: true));
        Step(new Persisted(_write));
        Step(new Receive(new VoteReply(Group, Two, One, First, false, true)));
        Watch();
        Step(Proposal(1));
        Step(new Persisted(_write));

        Step(new Receive(new Heartbeat(Group, Two, One, new Term(2), _raft.LastEntry, 0)));
        Step(new Applied(_raft.CommitIndex));
        Step(Tick.Instance, after: 10_001);

        Assert.Equal(_raft.LastEntry.Index, _raft.AppliedIndex);
        Assert.EndsWith(
            "\"synced\":0,\"acks\":{}}", Assert.Single(Timings()).ToString(), StringComparison.Ordinal);
    }

    [Fact]
    public void Follower_times_a_forwarded_write_from_its_proposal()
    {
        Step(new Receive(new Heartbeat(Group, Two, One, First, EntryId.Start, 0)));
        Watch();
        Step(Proposal(9));
        var entry = new EntryId(First, new LogIndex(1));
        Step(new Receive(new ForwardReply(Group, Two, One, First, 9, 0, 1, true, entry)), after: 7);
        Replicate();

        Assert.Equal(-7, Assert.Single(Timings()).GetProperty("proposed").GetDecimal());
    }

    [Fact]
    public void Nothing_is_timed_while_nobody_reads_the_recording()
    {
        Replicate();
        Assert.Equal(0, _clock.TimestampReads);

        Watch();
        for (var i = 0; i < 110; i++)
        {
            Replicate();
        }

        var reads = _clock.TimestampReads;
        Assert.NotEqual(0, reads);
        Replicate();
        Assert.Equal(reads, _clock.TimestampReads);
        Assert.Equal(0UL, _recording.TimingStride);
    }

    [Fact]
    public void Under_load_only_indexes_divisible_by_a_power_of_two_are_timed()
    {
        for (var i = 0; i < 300; i++)
        {
            Watch();
            _clock.Advance(TimeSpan.FromMilliseconds(10));
            Replicate(count: 10);
        }

        var indexes = Timings().ConvertAll(timing => timing.GetProperty("index").GetInt32());
        Assert.InRange(indexes.Count, EntryTimer.PerSecondMax + 20, 3 * EntryTimer.PerSecondMax);
        Assert.All(indexes.Skip(EntryTimer.PerSecondMax), index => Assert.Equal(0, index % 64));
        Assert.Equal(64UL, _recording.TimingStride);
    }

    private static Propose Proposal(ulong id) => new(new ReadOnlyMemory<byte>[] { new byte[] { 1 } }, id);

    private void Watch()
    {
        _recording.Read(_recording.Newest, new ArrayBufferWriter<byte>(), 1);
        Step(Tick.Instance);
    }

    private void Replicate(int count = 1)
    {
        var last = _raft.LastEntry;
        LogEntry[] entries =
        [
            .. Enumerable.Range(1, count)
                .Select(i => new LogEntry(new EntryId(First, last.Index.Plus((ulong)i)), EntryKind.NoOp, default)),
        ];
        Step(new Receive(new AppendEntries(Group, Two, One, First, last, entries[^1].Index, entries)));
        Step(new Persisted(_write));
        Step(new Applied(entries[^1].Index));
        Step(Tick.Instance);
    }

    private void Step(Input input, int after = 0)
    {
        _clock.Advance(TimeSpan.FromMilliseconds(after));
        var effects = _raft.Step(input);
        _write = effects.Write == WriteId.None ? _write : effects.Write;
        _recorder.Stepped(_raft, input, effects);
    }

    private List<JsonElement> Timings()
    {
        var lines = new ArrayBufferWriter<byte>();
        for (var after = 0L; _recording.Read(after, lines, int.MaxValue) is var last && last != after;)
        {
            after = last;
        }

        return
        [
            .. Encoding.UTF8.GetString(lines.WrittenSpan).Split('\n', StringSplitOptions.RemoveEmptyEntries)
                .Select(line => JsonElement.Parse(line)).Where(line => line.GetProperty("k").GetString() == "timing"),
        ];
    }
}
