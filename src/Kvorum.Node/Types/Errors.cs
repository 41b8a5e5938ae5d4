namespace Kvorum.Node;

/// <summary>The base class of expected failures that a caller can handle. Bugs stop the replica instead.</summary>
public abstract class KvorumException(string message, Exception? inner = null) : Exception(message, inner)
{
    /// <summary>Whether the request certainly had no effect, so that a retry cannot apply it twice.</summary>
    public abstract bool IsSafeToRetry { get; }
}

/// <summary>No leader was known within the time allowed; nothing was proposed.</summary>
public sealed class NoLeaderException()
    : KvorumException(
        "No leader is known: the cluster has no quorum, or an election is in progress. Nothing was proposed.")
{
    public override bool IsSafeToRetry => true;
}

/// <summary>A queue is full; nothing was proposed.</summary>
public sealed class OverloadedException(string what)
    : KvorumException($"Overloaded: {what} is full. Nothing was proposed; retry later.")
{
    public override bool IsSafeToRetry => true;

    public override string Message =>
        Cause is null ? base.Message : $"Busy: {Cause}. Nothing was proposed; retry later.";

    internal LoadResource Resource { get; init; }

    /// <summary>If set, the resource is temporarily unavailable rather than full, and this text says why.</summary>
    internal string? Cause { get; init; }
}

/// <summary>A quota refused the request; nothing was changed.</summary>
public sealed class QuotaExceededException(Kv.QuotaExcess excess)
    : KvorumException($"Quota exceeded: {excess}. Nothing was changed.")
{
    public Kv.QuotaExcess Excess { get; } = excess;

    public override bool IsSafeToRetry => true;
}

/// <summary>
/// The disk of the leader or of most voters is full; nothing was proposed. Reads, deletes and compactions continue.
/// </summary>
public sealed class DiskFullException() : KvorumException(
    "The leader's disk is full, or those of most voters are. Nothing was proposed; free some space, or delete keys and "
    + "compact.")
{
    public override bool IsSafeToRetry => true;
}

/// <summary>
/// This node is too far behind, or its disk is full or hung, so it could not respond in time. Another member can;
/// nothing was proposed.
/// </summary>
public sealed class NodeImpairedException(Impairment impairment)
    : KvorumException($"This node cannot answer: {CauseOf(impairment)}. Nothing was changed; retry on another member.")
{
    public Impairment Impairment { get; } = impairment;

    public override bool IsSafeToRetry => true;

    internal static string CauseOf(Impairment impairment) => impairment switch
    {
        Impairment.DiskFull => "its disk is full",
        Impairment.DiskHung => "its disk does not finish a sync",
        Impairment.ApplyStalled => "it is slow to apply committed entries",
        _ => "it is far behind the leader",
    };
}

/// <summary>The CORRUPT alarm is raised because the nodes' states differ. Reads fail until it is cleared.</summary>
public sealed class ClusterCorruptException()
    : KvorumException("Alarm CORRUPT: the nodes' states differ. Reads fail until the alarm is cleared.")
{
    public override bool IsSafeToRetry => true;
}

/// <summary>The command was proposed but its outcome is unknown: it may have been applied, or may still be.</summary>
public sealed class OutcomeUnknownException(string why)
    : KvorumException($"The outcome is unknown: {why}. The command may still be applied.")
{
    public override bool IsSafeToRetry => false;
}

/// <summary>The command was proposed but another leader's entry took its place: it had no effect.</summary>
public sealed class ProposalDroppedException()
    : KvorumException("A leader change dropped the proposal before it was committed. It had no effect.")
{
    public override bool IsSafeToRetry => true;
}

/// <summary>A linearizable read could not be confirmed in time.</summary>
public sealed class ReadTimeoutException()
    : KvorumException("The read could not be confirmed by a quorum in time. Nothing was changed.")
{
    public override bool IsSafeToRetry => true;
}

/// <summary>This node is shutting down or has stopped; nothing was proposed.</summary>
public sealed class NodeStoppedException(string reason)
    : KvorumException($"The node has stopped: {reason}")
{
    public override bool IsSafeToRetry => true;
}

/// <summary>A change of the membership or of the leader is not allowed now; nothing was proposed.</summary>
internal sealed class MemberChangeRefusedException(string why)
    : KvorumException($"The change was refused: {why}")
{
    public override bool IsSafeToRetry => true;
}

/// <summary>The store is the target of a migration that is not finished; nothing was changed.</summary>
public sealed class MigratingException()
    : KvorumException(
        "This cluster is the target of a migration, and refuses writes and backups until 'kvorum migrate cut-over'. "
        + "Nothing was changed.")
{
    public override bool IsSafeToRetry => true;
}

/// <summary>
/// The request needs a newer cluster version, or a newer Kvorum release on some member. Nothing was changed.
/// </summary>
public sealed class ClusterVersionException(string message) : KvorumException(message)
{
    public override bool IsSafeToRetry => true;
}
