namespace Kvorum.Kv;

/// <summary>
/// An estimate of how much work it takes to apply a command, in the units of <see cref="UserQuota.WorkMax"/>. The
/// proposing node makes it. It includes the work of skipping tombstones in the in-memory engine, which differs between
/// replicas because they drop tombstones at different times.
/// </summary>
internal readonly struct WorkEstimate
{
    /// <summary>
    /// The estimated amount of work that depends on the stored keys. Counting stops soon after it exceeds the maximum
    /// passed to <c>Of</c>.
    /// </summary>
    public long Units { get; internal init; }

    /// <summary>
    /// The part of <see cref="Units"/> that is due to existing keys rather than tombstones. It covers both branches of
    /// a transaction, and includes the keys that the command deletes.
    /// </summary>
    public long StoredUnits { get; internal init; }

    /// <summary>
    /// The part of <c>Units</c> that is counted separately as repeated work. It is always 0, because no limit treats
    /// such work differently.
    /// </summary>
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
