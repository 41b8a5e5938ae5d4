using Kvorum.Kv;
using Kvorum.Raft;

namespace Kvorum.Node;

/// <summary>A caller that waits for its command: the task it awaits and when it gives up.</summary>
/// <remarks>
/// Completed only through <see cref="Completions"/>, which runs continuations off the replica's threads, many per work
/// item.
/// </remarks>
/// <param name="askedAt">A timestamp, to measure how long it takes; 0 for not at all.</param>
internal sealed class PendingProposal(long deadlineTick, long askedAt = 0) : TaskCompletionSource<CommandResult>
{
    /// <summary>The tick after which the caller is told that time is up.</summary>
    public long DeadlineTick { get; } = deadlineTick;

    public long AskedAt { get; } = askedAt;

    /// <summary>The command, if it may be a retry whose first result was too large for its session to keep.</summary>
    public Command? Retryable { get; init; }

    /// <summary>Null unless it is traced.</summary>
    public ProposalTimeline? Timeline { get; init; }

    /// <summary>A renewal whose result can come from the leader, so that it outlasts an impairment.</summary>
    public bool IsRelayed { get; set; }

    public bool IsDone => Task.IsCompleted;
}

/// <summary>A caller that waits for a linearizable read.</summary>
/// <param name="askedAt">As of <see cref="PendingProposal"/>.</param>
internal sealed class PendingRead(RangeQuery query, long deadlineTick, long askedAt = 0)
    : TaskCompletionSource<RangeResult>
{
    public RangeQuery Query { get; } = query;

    /// <summary>Nothing is read by it: it only waits until this node is up to date. No alarm refuses it.</summary>
    public bool IsConfirmation { get; private init; }

    public long AskedAt { get; } = askedAt;

    public static PendingRead Confirmation(long deadlineTick) =>
        new(new RangeQuery(new byte[] { 0 }, default), deadlineTick) { IsConfirmation = true };

    public long DeadlineTick { get; } = deadlineTick;
}

/// <summary>A caller that waits for a change of the members or of the leader.</summary>
/// <param name="change">Null: leadership is to be handed over.</param>
/// <param name="to">To whom; null for the most advanced voter.</param>
internal sealed class PendingAdmin(MembershipChange? change, bool isDryRun, NodeId? to, long deadlineTick)
    : TaskCompletionSource<MemberChangePlan>
{
    public MembershipChange? Change { get; } = change;

    public bool IsDryRun { get; } = isDryRun;

    public NodeId? To { get; } = to;

    public long DeadlineTick { get; } = deadlineTick;

    /// <summary>The request under way; 0 before it is asked and after it was answered.</summary>
    public ulong RequestId { get; set; }

    /// <summary>The leader that was asked last.</summary>
    public NodeId? AskedOf { get; set; }

    /// <summary>The first entry of the change, once it is appended.</summary>
    public EntryId? Entry { get; set; }

    /// <summary>Handing over was accepted by this leader.</summary>
    public NodeId? HandedOverBy { get; set; }

    /// <summary>Not asked again before this tick.</summary>
    public long NotBefore { get; set; }

    /// <summary>Why it was not granted yet.</summary>
    public string? LastReason { get; set; }

    /// <summary>What the change comes to as far as this node knows.</summary>
    public MemberChangePlan? Plan { get; set; }
}

/// <summary>Commands that travel together, encoded once; slices of shared chunks.</summary>
internal sealed class ProposalBatch
{
    public ReadOnlyMemory<byte>[] Commands = new ReadOnlyMemory<byte>[16];
    public PendingProposal[] Waiters = new PendingProposal[16];
    public int Count;
    public long Bytes;

    public void Add(ReadOnlyMemory<byte> command, PendingProposal waiter)
    {
        if (Count == Commands.Length)
        {
            Array.Resize(ref Commands, Count * 2);
            Array.Resize(ref Waiters, Count * 2);
        }

        Commands[Count] = command;
        Waiters[Count] = waiter;
        Count++;
        Bytes += command.Length;
    }
}
