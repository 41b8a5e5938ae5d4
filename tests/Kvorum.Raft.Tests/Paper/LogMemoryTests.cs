using static Kvorum.Raft.Tests.Replicas;

namespace Kvorum.Raft.Tests;

/// <summary>A log may be far larger than the memory of its replica.</summary>
public sealed class LogMemoryTests
{
    private const int MiB = 1 << 20;

    private static readonly byte[] Large = new byte[MiB];

    private static readonly RaftOptions Small =
        Options() with { CacheBytesMax = 2 * MiB, UncommittedBytesMax = 8 * MiB, TrailingBytesMax = 16 * MiB };

    private static readonly LogEntry[] Log =
        [.. Enumerable.Range(1, 100).Select(index => new LogEntry(Id(1, (ulong)index), EntryKind.Command, Large))];

    [Fact]
    public void A_recovered_log_is_applied_from_disk_in_order_and_in_bounded_batches()
    {
        var node = Restarted();
        Assert.InRange(node.LogMemoryBytes, 0, Small.CacheBytesMax);

        Assert.Equal(Log, ApplyAll(node));
    }

    [Fact]
    public void A_follower_that_applies_nothing_holds_a_bounded_part_of_its_log()
    {
        var node = Follower(options: Small);
        var handedOut = 0;
        foreach (var entry in Log)
        {
            var effects = node.Step(new Receive(Messages.Append(2, 1, node.LastEntry, entry.Index.Value, entry)));
            handedOut += effects.Apply.Count;
            node.Step(new Persisted(effects.Write));
        }

        Assert.InRange(node.LogMemoryBytes, 0, Small.CacheBytesMax + Small.UncommittedBytesMax);
        Assert.InRange(handedOut, 1, 3);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_leader_caches_an_applied_entry_only_while_a_peer_lacks_it(bool isLacked)
    {
        var node = SettledLeader(options: Small);
        node.Step(new Persisted(node.Step(new Propose(new ReadOnlyMemory<byte>[] { Large }, 1)).Write));
        node.Step(new Receive(Messages.Accept(2, 1, node.LastEntry.Index.Value)));
        if (!isLacked)
        {
            node.Step(new Receive(Messages.Accept(3, 1, node.LastEntry.Index.Value)));
        }

        node.Step(new Applied(node.LastEntry.Index));

        Assert.Equal(isLacked, node.LogMemoryBytes >= MiB);
    }

    [Fact]
    public void A_tail_that_is_only_on_disk_is_replaced_and_what_was_read_of_it_is_not_applied()
    {
        var node = Restarted();
        var replacement = Entries(2, 2, 2);

        Assert.Single(node.Step(new Receive(Messages.Append(2, 2, Id(1, 2), commit: 4, replacement))).Fetches);

        Assert.Equal(Id(2, 4), node.LastEntry);
        Assert.Equal([.. Log[..2], .. replacement], node.Step(new Fetched(node.Node, Log.AsMemory(0, 4))).Apply
            .ToArray().Concat(node.Step(new Applied(new LogIndex(2))).Apply));
    }

    [Fact]
    public void The_log_before_a_snapshot_is_bounded_in_bytes()
    {
        var node = Restarted();
        ApplyAll(node);

        node.Step(new SnapshotTaken(Snapshot(1, 100)));

        Assert.Equal(Id(1, 84), node.LogStart);
    }

    [Fact]
    public void Small_commands_are_taken_when_large_ones_are_refused()
    {
        var node = SettledLeader(options: Small);
        var large = new Propose(new ReadOnlyMemory<byte>[] { Large }, 1);
        var results = Enumerable.Range(0, 9).Select(_ => node.Step(large).Proposed?.Result).ToArray();

        Assert.Equal(ProposeResult.Refused, results[^1]);
        Assert.Equal(ProposeResult.Appended, node.Step(Propose("renew")).Proposed?.Result);
    }

    private static RaftNode Restarted() =>
        new(Small, Recovered(3) with { HardState = new HardState(new Term(1), null), Entries = Log });

    private static List<LogEntry> ApplyAll(RaftNode node)
    {
        var applied = new List<LogEntry>();
        var inputs = new Queue<Input>([new Receive(Messages.Heartbeat(2, 1, commit: 100))]);
        while (inputs.TryDequeue(out var input))
        {
            var effects = node.Step(input);
            applied.AddRange(effects.Apply);
            Assert.InRange(applied.Count - (int)node.AppliedIndex.Value, 0, 4);
            foreach (var fetch in effects.Fetches)
            {
                inputs.Enqueue(new Fetched(fetch.Peer, Log.AsMemory((int)fetch.From.Value - 1, 1)));
            }

            if (effects.Apply.Count > 0)
            {
                inputs.Enqueue(new Applied(applied[^1].Index));
            }
        }

        return applied;
    }
}
