namespace Kvorum.Kv;

/// <summary>
/// The proposing node's estimate of a command's work, in the units of <see cref="UserQuota.WorkMax"/>. It includes the
/// tombstones that the memory engine skips, which replicas drop at different times.
/// </summary>
public readonly struct WorkEstimate
{
    /// <summary>The work that depends on the stored keys. Counting stops soon after the maximum is exceeded.</summary>
    public long Units { get; internal init; }

    /// <summary>
    /// The part of <see cref="Units"/> for live keys in both branches, including keys that the command deletes.
    /// </summary>
    public long StoredUnits { get; internal init; }

    /// <summary>Always 0, because no limit distinguishes repeated work from other work.</summary>
    public long RepeatedUnits { get; }

    /// <summary>Whether a command needs an estimate; otherwise its work is 0.</summary>
    public static bool IsNeeded(Command command) =>
        command is Txn txn ? TxnWorkVersion6.IsMeasured(txn) : command is DeleteRange { RangeEnd.IsEmpty: false };

    /// <summary>The bytes that a command adds to the log, without its sender and session.</summary>
    public static int BytesOf(Command command) => command.BodySize;

    /// <param name="view">A new view, from which nothing has been read.</param>
    public static WorkEstimate Of(Command command, IEngineView view, QuotaState quotas, long max)
    {
        var txn = command as Txn ?? new Txn([], command is DeleteRange one ? [new() { DeleteRange = one }] : [], []);
        return IsNeeded(command) ? TxnWorkVersion6.Estimate(txn, view, max) : default;
    }
}
