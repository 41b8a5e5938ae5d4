namespace Kvorum.Kv;

/// <summary>Checks a command against the quotas before it changes anything, and tracks the resulting usage.</summary>
internal sealed partial class KvTransaction
{
    public QuotaTable Quotas { get; } = new(engine);

    /// <summary>
    /// The name of the user who owns the leases and sessions that the running command creates. It is empty if there is
    /// no user, or before cluster version 6.
    /// </summary>
    private string Owner => User is { } user && ClusterVersion >= Kv.ClusterVersion.Quotas ? user.Name : "";

    /// <summary>The sender's name if per-user limits apply to it; otherwise null, as for root.</summary>
    private string? LimitedUser => User is { IsRoot: false } && Owner is { Length: > 0 } name ? name : null;

    public void Set(Quota quota)
    {
        Quotas.Set(quota);
        _hash.Add(quota.Encode());
    }

    /// <summary>The length of a key's value; null if there is no such key.</summary>
    public int? LengthOf(ReadOnlySpan<byte> key) => engine.TryGetNewest(key, out var row) ? row.ValueLength : null;

    public CommandResult? RefusalOf(QuotaExcess? excess) =>
        excess is null ? null : new CommandResult(CommandStatus.QuotaExceeded, Revision, Detail: excess);

    /// <returns>The refusal, or null if the prefix quotas allow a value of this length for the key.</returns>
    public CommandResult? RefuseWrite(ReadOnlySpan<byte> key, int length)
    {
        for (var use = Quotas.State.Find(key); use is not null; use = use.Parent)
        {
            // First assume that the key is new, which needs no lookup. Only if that would exceed the quota, look up the
            // size of the value that is being replaced.
            if (!use.Allows(Growth.Of(key.Length, null, length))
                && use.Check(Growth.Of(key.Length, LengthOf(key), length)) is { } excess)
            {
                return RefusalOf(excess);
            }
        }

        return null;
    }

    /// <summary>
    /// Whether a put with a TTL on this key would leave the sending user's number of leases unchanged, because the new
    /// lease replaces an old one. This requires that an earlier put with a TTL created the key's current lease
    /// (<see cref="OwnLease"/>), that no other key uses that lease, and that the user owns it. Always false if no
    /// per-user limits apply to the sender.
    /// </summary>
    public bool HasOwnLease(ReadOnlySpan<byte> key) =>
        LimitedUser is { } user && engine.TryGetNewest(key, out var row)
        && FindLease(row.Header.Lease) is { Keys.Count: 1 } lease && lease.Owner.Name == user
        && OwnLease.IsOf(key, lease.Id);

    /// <param name="replaced">The number of the sender's leases that the same command will revoke.</param>
    /// <returns>The refusal, or null if the sender may create this many leases.</returns>
    public CommandResult? RefuseLeases(int count, int replaced = 0)
    {
        var user = count > replaced ? LimitedUser : null;
        if (user is not null && Quotas.State.LimitsOf(user).LeasesMax is { } max
            && leases.HeldBy(user) + count - replaced > max)
        {
            return RefusalOf(new QuotaExcess(QuotaResource.Leases, user, leases.HeldBy(user), max));
        }

        return HasCapacityForLeases(count) && (user is null || leases.Admits(count - replaced, user))
            ? null
            : new CommandResult(CommandStatus.TooManyLeases, Revision);
    }

    /// <returns>
    /// The transaction's measured work, for checking against the user's work limit. Null if no per-user limits apply to
    /// the sender, if the transaction needs no measuring, or before the cluster version <c>ActualWork</c>.
    /// </returns>
    public TxnWork? MeasureWork(Txn txn) => ClusterVersion >= Kv.ClusterVersion.ActualWork && LimitedUser is { } user
        ? TxnWork.Of(txn, this, user, Quotas.State.FindWorkQuota(user), ClusterVersion)
        : null;

    /// <summary>Enforces the user's limit on a transaction's work by the rule of cluster version 6.</summary>
    /// <returns>The refusal, or null if the limit is not exceeded or the cluster is at another version.</returns>
    public CommandResult? RefuseWork(Txn txn)
    {
        if (ClusterVersion != Kv.ClusterVersion.Quotas || LimitedUser is not { } user
            || Quotas.State.LimitsOf(user).WorkMax is not { } max)
        {
            return null;
        }

        var units = TxnWorkVersion6.Of(txn, this, Quotas.State, max).Units;
        return units > max ? RefusalOf(new QuotaExcess(QuotaResource.Work, user, units, max)) : null;
    }

    private void Count(ReadOnlySpan<byte> key, int? before, int after)
    {
        if (before != after && Quotas.State.Find(key) is { } use)
        {
            Quotas.Count(use, Growth.Of(key.Length, before, after));
        }
    }
}
