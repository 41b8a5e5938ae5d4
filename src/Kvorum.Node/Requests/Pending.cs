using Kvorum.Kv;
using Kvorum.Raft;

namespace Kvorum.Node;

/// <summary>A proposal's completion source and deadline.</summary>
/// <remarks>
/// Always completed through <see cref="CompletionBatcher"/>, which keeps continuations off the replica's threads and
/// runs many of them in one work item.
/// </remarks>
/// <param name="askedAt">The timestamp of submission, for latency metrics; 0 to skip them.</param>
internal sealed class PendingProposal(long deadlineTick, long askedAt = 0, bool hasShortTimeout = false)
    : TaskCompletionSource<CommandResult>
{
    /// <summary>The tick at which the proposal times out.</summary>
    public long DeadlineTick { get; } = deadlineTick;

    public long AskedAt { get; } = askedAt;

    /// <summary>Whether the caller's timeout is below <c>NodeOptions.FairTimeoutMin</c>.</summary>
    public bool HasShortTimeout { get; } = hasShortTimeout;

    /// <summary>
    /// The command, kept only if it may be a retry. If the first attempt's result was too large for the session to
    /// cache, the command is used to read the result's rows again.
    /// </summary>
    public Command? Retryable { get; init; }

    /// <summary>The times of the proposal's stages; null unless it is traced.</summary>
    public ProposalTimeline? Timeline { get; init; }

    /// <summary>
    /// Whether this is a lease renewal that may also be sent to the leader by a separate path, on which the leader
    /// replies with the result directly. Such a renewal can still succeed when this node is impaired, so it need not be
    /// failed early.
    /// </summary>
    public bool IsRelayed { get; set; }

    public bool IsDone => Task.IsCompleted;
}

/// <summary>A caller that waits for a linearizable read.</summary>
/// <param name="askedAt">The timestamp of submission, for latency metrics; 0 to skip them.</param>
internal sealed class PendingRead(RangeQuery query, long deadlineTick, long askedAt = 0, bool hasShortTimeout = false)
    : TaskCompletionSource<RangeResult>
{
    public RangeQuery Query { get; } = query;

    /// <summary>
    /// Whether this read only waits until the node is up to date. Its result is unused, so alarms do not refuse it.
    /// </summary>
    public bool IsConfirmation { get; private init; }

    public long AskedAt { get; } = askedAt;

    /// <summary>Whether the caller's timeout is below <c>NodeOptions.FairTimeoutMin</c>.</summary>
    public bool HasShortTimeout { get; } = hasShortTimeout;

    public static PendingRead Confirmation(long deadlineTick, bool hasShortTimeout = false) =>
        new(new(new byte[] { 0 }, default), deadlineTick, askedAt: 0, hasShortTimeout) { IsConfirmation = true };

    public long DeadlineTick { get; } = deadlineTick;
}

/// <summary>A caller that waits for a change of the members or of the leader.</summary>
/// <param name="change">The membership change, or null for a leadership transfer.</param>
/// <param name="to">The transfer's target, or null to let the leader choose.</param>
internal sealed class PendingAdmin(MembershipChange? change, bool isDryRun, NodeId? to, long deadlineTick)
    : TaskCompletionSource<MemberChangePlan>
{
    public MembershipChange? Change { get; } = change;

    public bool IsDryRun { get; } = isDryRun;

    public NodeId? To { get; } = to;

    public long DeadlineTick { get; } = deadlineTick;

    /// <summary>The id of the request in flight; 0 before it is sent and after its response.</summary>
    public ulong RequestId { get; set; }

    /// <summary>The leader to which this request was most recently sent.</summary>
    public NodeId? SentTo { get; set; }

    /// <summary>The first log entry of the membership change; null until the leader has appended it.</summary>
    public EntryId? Entry { get; set; }

    /// <summary>The leader that accepted the request to transfer leadership.</summary>
    public NodeId? AcceptedBy { get; set; }

    /// <summary>The earliest tick for a retry.</summary>
    public long NotBefore { get; set; }

    /// <summary>The reason that the leader last gave for being busy.</summary>
    public string? LastReason { get; set; }

    /// <summary>The change's predicted result, based on this node's membership.</summary>
    public MemberChangePlan? Plan { get; set; }
}

/// <summary>A batch of encoded commands and their waiting callers. The commands are slices of shared buffers.</summary>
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
