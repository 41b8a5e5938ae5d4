namespace Kvorum.Kv;

/// <summary>
/// The work of a command as the proposing node sees it, in the units of <see cref="UserQuota.WorkMax"/>. It includes
/// the deleted keys that the memory engine passes, which replicas drop at different times.
/// </summary>
public readonly struct WorkEstimate
{
    /// <summary>What depends on the stored keys. Counting ends soon after it has passed the maximum.</summary>
    public long Units { get; internal init; }

    /// <summary>The part for existing keys, in both branches, including those that are deleted.</summary>
    public long StoredUnits { get; internal init; }

    /// <summary>Always 0: no limit tells repeated work from other work.</summary>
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
