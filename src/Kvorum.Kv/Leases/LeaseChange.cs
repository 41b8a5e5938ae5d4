namespace Kvorum.Kv;

/// <summary>Reports a change of a lease to the component that tracks expiry.</summary>
/// <param name="Id">The lease id. 0 discards all earlier notifications, as after a snapshot is restored.</param>
/// <param name="TtlSeconds">The lease's minimum remaining lifetime; 0 if it was removed.</param>
/// <param name="RenewedAt">
/// The index of the log entry that granted or last renewed the lease. A checkpoint leaves it unchanged.
/// </param>
internal readonly record struct LeaseChange(long Id, long TtlSeconds, ulong RenewedAt);

/// <summary>A read-only copy of a lease's state.</summary>
/// <param name="TtlSeconds">The granted TTL.</param>
/// <param name="RenewedAt">Index of the log entry that granted or last renewed it.</param>
/// <param name="Keys">The attached keys in key order; empty unless requested.</param>
internal sealed record LeaseView(long Id, long TtlSeconds, ulong RenewedAt, IReadOnlyList<byte[]> Keys)
{
    /// <summary>The remaining TTL as of the last renewal or checkpoint.</summary>
    public required long SecondsLeft { get; init; }

    /// <summary>The name of the user who granted the lease; empty if no user was recorded.</summary>
    public string Owner { get; init; } = "";
}
