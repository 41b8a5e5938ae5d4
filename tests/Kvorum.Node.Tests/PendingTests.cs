using Kvorum.Kv;
using Kvorum.Raft;

namespace Kvorum.Node.Tests;

/// <summary>Who waits for what, and what they hear.</summary>
public sealed class PendingTests
{
    private static readonly Inline Executor = new();

    private readonly CompletionBatcher _completions = new(
        Executor, new ReadableEngine(MemoryEngine.Create()), TimeProvider.System, new NodeMetrics());

    [Fact]
    public async Task A_waiter_hears_the_result_of_its_own_entry()
    {
        var pending = new PendingProposals();
        var waiters = Waiters(2);
        Assert.True(pending.TryRegister(Id(term: 3, index: 5), waiters));
        Settle(pending, Entry(3, 5), Entry(3, 6));
        Assert.Equal(5, (await waiters[0].Task).Revision);
        Assert.Equal(6, (await waiters[1].Task).Revision);
        Assert.Equal(0, pending.Count);
    }

    [Fact]
    public void A_waiter_whose_index_holds_an_entry_of_another_term_hears_that_it_was_dropped()
    {
        var pending = new PendingProposals();
        var waiters = Waiters(1);
        pending.TryRegister(Id(3, 5), waiters);
        Settle(pending, Entry(4, 5));
        Assert.IsType<ProposalDroppedException>(waiters[0].Task.Exception!.InnerException);
    }

    [Fact]
    public void Two_batches_at_the_same_index_are_told_apart_by_their_terms()
    {
        var pending = new PendingProposals();
        var old = Waiters(3);
        var mine = Waiters(1);
        pending.TryRegister(Id(3, 5), old);
        pending.TryRegister(Id(4, 6), mine);
        Settle(pending, Entry(3, 5));
        Settle(pending, Entry(4, 6), Entry(4, 7));
        Assert.True(old[0].Task.IsCompletedSuccessfully);
        Assert.True(old[1].Task.IsFaulted && old[2].Task.IsFaulted);
        Assert.True(mine[0].Task.IsCompletedSuccessfully);
    }

    [Fact]
    public void A_batch_is_settled_in_parts()
    {
        var pending = new PendingProposals();
        var waiters = Waiters(3);
        pending.TryRegister(Id(1, 1), waiters);
        Settle(pending, Entry(1, 1));
        Assert.True(waiters[0].Task.IsCompletedSuccessfully);
        Assert.False(waiters[1].Task.IsCompleted);
        Settle(pending, Entry(1, 2), Entry(1, 3));
        Assert.True(waiters[2].Task.IsCompletedSuccessfully);
    }

    [Fact]
    public void An_answer_that_comes_after_its_entries_were_applied_is_not_registered()
    {
        var pending = new PendingProposals();
        Settle(pending, Entry(1, 1), Entry(1, 2));
        Assert.False(pending.TryRegister(Id(1, 2), Waiters(1)));
        Assert.True(pending.TryRegister(Id(1, 3), Waiters(1)));
    }

    [Fact]
    public void A_snapshot_that_jumps_over_an_index_leaves_its_outcome_unknown()
    {
        var pending = new PendingProposals();
        var waiters = Waiters(2);
        pending.TryRegister(Id(1, 4), waiters);
        pending.SettleUnknown(new LogIndex(4), _completions);
        _completions.Flush();
        Assert.IsType<OutcomeUnknownException>(waiters[0].Task.Exception!.InnerException);
        Assert.False(waiters[1].Task.IsCompleted);
    }

    [Fact]
    public void A_waiter_whose_time_is_up_hears_unknown_and_the_others_go_on()
    {
        var pending = new PendingProposals();
        PendingProposal[] waiters = [new(deadlineTick: 10), new(deadlineTick: 20)];
        pending.TryRegister(Id(1, 1), waiters);
        pending.Expire(10, _completions);
        _completions.Flush();
        Assert.IsType<OutcomeUnknownException>(waiters[0].Task.Exception!.InnerException);
        Assert.False(waiters[1].Task.IsCompleted);
        Settle(pending, Entry(1, 1), Entry(1, 2));
        Assert.True(waiters[1].Task.IsCompletedSuccessfully);
    }

    [Fact]
    public void A_confirmed_read_runs_only_once_its_index_is_applied()
    {
        var pending = new PendingReads();
        var read = new PendingRead(new RangeQuery("k"u8.ToArray(), default), 100);
        pending.Asked(1, [read]);
        pending.Confirm(1, new LogIndex(7), _completions);
        pending.Applied(new LogIndex(6), _completions);
        _completions.Flush();
        Assert.False(read.Task.IsCompleted);
        pending.Applied(new LogIndex(7), _completions);
        _completions.Flush();
        Assert.True(read.Task.IsCompletedSuccessfully);
    }

    [Fact]
    public void A_refused_read_is_given_back_to_be_asked_again_under_a_new_number()
    {
        var pending = new PendingReads();
        var desk = new ReadCoordinator(pending, _completions, new NodeMetrics(), lastRequestId: 7);
        desk.Add([new PendingRead(new RangeQuery("k"u8.ToArray(), default), 100)]);
        var first = desk.Next(hasLeader: true);
        Assert.NotNull(first);
        desk.OnOutcome(new ReadOutcome(first.RequestId, Accepted: false, default));
        Assert.Null(desk.Next(hasLeader: true));
        desk.Expire(1);
        var second = desk.Next(hasLeader: true);
        Assert.NotNull(second);
        Assert.NotEqual(first.RequestId, second.RequestId);
    }

    [Fact]
    public void A_batch_forwarded_in_parts_is_answered_part_by_part()
    {
        var desk = NewProposals();
        var waiters = Enumerable.Range(0, 3).Select(_ => desk.Submit(new LeaseRenew(1), 1000)).ToArray();
        desk.TakeSubmitted();
        var propose = desk.Next(hasLeader: true);
        Assert.NotNull(propose);
        Assert.True(desk.OnProposed(propose, new ProposeOutcome(ProposeResult.Forwarded, default, new NodeId(2))));
        desk.OnForwarded(new ForwardOutcome(propose.RequestId, Accepted: true, Id(1, 5), Offset: 0, Count: 1));
        desk.OnForwarded(new ForwardOutcome(propose.RequestId, Accepted: false, default, Offset: 2, Count: 1));
        desk.Settle([Entry(1, 5)], [default]);
        Assert.True(waiters[0].Task.IsCompletedSuccessfully);
        Assert.IsType<NoLeaderException>(waiters[2].Task.Exception!.InnerException);
        Assert.False(waiters[1].Task.IsCompleted);
        desk.OnLeaderChanged();
        Assert.IsType<OutcomeUnknownException>(waiters[1].Task.Exception!.InnerException);
    }

    [Fact]
    public void A_full_inbox_counts_the_messages_that_it_drops()
    {
        var metrics = new NodeMetrics();
        var inbox = new ReplicaInbox(callersMax: 2, messageBytesMax: 1000, metrics);

        for (var i = 0; i < ReplicaInbox.MessagesMax + 3; i++)
        {
            inbox.AddProgress(peer: 2);
        }

        Assert.Equal(3, metrics.FramesDropped);
    }

    [Fact]
    public void Reads_that_wait_for_a_quorum_take_places_of_the_inbox()
    {
        var inbox = new ReplicaInbox(callersMax: 2, messageBytesMax: 1000, new NodeMetrics());
        inbox.Add(Read());
        inbox.Add(Read());
        List<Input> inputs = [];
        List<PendingRead> reads = [];
        inbox.Drain(ref inputs, ref reads);
        Assert.Throws<OverloadedException>(() => inbox.Add(Read()));

        var pending = new PendingReads();
        var desk = new ReadCoordinator(pending, _completions, new NodeMetrics(), lastRequestId: 7);
        desk.Add(reads);
        Assert.Equal(2, desk.Count);
        var barrier = desk.Next(hasLeader: true);
        Assert.Equal(2, desk.Count);
        desk.OnOutcome(new ReadOutcome(barrier!.RequestId, Accepted: true, new LogIndex(7)));
        Assert.Equal(2, desk.Count);
        pending.Applied(new LogIndex(7), _completions);
        inbox.HoldReads(desk.Count);
        inbox.Add(Read());
    }

    [Fact]
    public void Forwarded_proposals_take_places_of_the_inbox_until_the_leader_answers()
    {
        var desk = NewProposals(callersMax: 1);
        desk.Submit(TestCluster.PutOf("key", "value"), deadlineTick: 10);
        desk.TakeSubmitted();
        var propose = desk.Next(hasLeader: true);
        desk.OnProposed(propose!, new ProposeOutcome(ProposeResult.Forwarded, default, new NodeId(2)));
        Assert.Throws<OverloadedException>(() => desk.Submit(TestCluster.PutOf("key", "2"), 10));
        desk.OnForwarded(new ForwardOutcome(propose!.RequestId, Accepted: true, Id(1, 5), Offset: 0, Count: 1));
        desk.Submit(TestCluster.PutOf("key", "2"), 10);
    }

    [Fact]
    public void A_large_command_that_the_leader_refused_is_overtaken_by_small_ones_and_sent_again()
    {
        var desk = NewProposals();
        var forwarded = new ProposeOutcome(ProposeResult.Forwarded, default, new NodeId(2));
        var put = new Put(new byte[1], new byte[5000]);
        var waiter = desk.Submit(put, deadlineTick: 100);
        desk.TakeSubmitted();
        var large = desk.Next(hasLeader: true)!;
        desk.OnProposed(large, forwarded);
        desk.OnForwarded(new ForwardOutcome(large.RequestId, Accepted: false, default, Offset: 0, Count: 1));

        desk.TakeSubmitted();
        desk.Add(new LeaseRenew(1));
        var small = desk.Next(hasLeader: true)!;
        Assert.InRange(small.Commands.Span[0].Length, 1, 100);
        desk.OnProposed(small, forwarded);
        Assert.Null(desk.Next(hasLeader: true));

        Array.ForEach([1L, 2, 3], desk.Expire);
        desk.TakeSubmitted();
        Assert.Equal(CommandCodec.Size(put), desk.Next(hasLeader: true)!.Commands.Span[0].Length);
        Assert.False(waiter.Task.IsCompleted);
    }

    [Fact]
    public void What_was_forwarded_and_given_up_may_still_be_on_its_way_until_the_leader_changes()
    {
        var desk = NewProposals();
        desk.Submit(new LeaseRenew(1), deadlineTick: 10);
        desk.TakeSubmitted();
        Assert.False(desk.AwaitsLeader);
        var propose = desk.Next(hasLeader: true);
        desk.OnProposed(propose!, new ProposeOutcome(ProposeResult.Forwarded, default, new NodeId(2)));
        Assert.True(desk.AwaitsLeader);
        desk.Expire(10);
        Assert.True(desk.AwaitsLeader);
        desk.OnLeaderChanged();
        Assert.False(desk.AwaitsLeader);
    }

    [Fact]
    public void Sessions_idle_for_longer_than_the_limit_are_expired_by_the_leader_only()
    {
        var clock = new SessionExpiryTracker(idleTicksMax: 80);
        var follower = new SessionExpiryTracker(idleTicksMax: 80);
        ExpireSessions? expired = null;
        for (var now = 0L; now <= 80; now++)
        {
            var state = (new LogIndex((ulong)now + 100), 0UL, 1);
            expired = clock.Tick(now, isLeader: true, state) ?? expired;
            Assert.Null(follower.Tick(now, isLeader: false, state));
        }

        Assert.Equal(100UL, expired?.LastUsedBefore);
    }

    private Proposals NewProposals(int callersMax = 100) =>
        new(new ReplicaInbox(100, 1000, new()), () => _completions, new NodeMetrics(), callersMax, 1000, 100, 1000, 7);

    private void Settle(PendingProposals pending, params LogEntry[] entries)
    {
        pending.Settle(
            entries, [.. entries.Select(entry => new CommandResult(CommandStatus.Ok, (long)entry.Index.Value))], _completions);
        _completions.Flush();
    }

    private static PendingRead Read() => new(new RangeQuery("k"u8.ToArray(), default), 100);

    private static PendingProposal[] Waiters(int count) =>
        [.. Enumerable.Range(0, count).Select(_ => new PendingProposal(deadlineTick: 1000))];

    private static EntryId Id(ulong term, ulong index) => new(new Term(term), new LogIndex(index));

    private static LogEntry Entry(ulong term, ulong index) => new(Id(term, index), EntryKind.Command, default);

    private sealed class Inline : IExecutor
    {
        public IWorker Attach(string name, Action turn, TimeSpan? every = null) => throw new NotSupportedException("These tests have no workers.");

        public void Queue(IThreadPoolWorkItem work) => work.Execute();
    }
}
