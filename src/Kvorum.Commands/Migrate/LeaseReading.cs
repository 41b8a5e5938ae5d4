namespace Kvorum.Commands.Migrate;

/// <summary>What a migration's source reported about a lease, and when it was asked and answered.</summary>
/// <param name="GrantedSeconds">The lease's full TTL; 0 if it does not exist.</param>
/// <param name="RemainingSeconds">The time until it expires, which the source rounds to whole seconds.</param>
internal sealed record LeaseReading(
    long Id, long GrantedSeconds, long RemainingSeconds, TimeSpan AskedAt, TimeSpan AnsweredAt)
{
    /// <summary>Whether the lease's expiry has moved by more than rounding and slow responses can explain.</summary>
    public bool IsRenewedSince(LeaseReading earlier) =>
        RemainingSeconds > 0
        && RemainingSeconds + (AskedAt - earlier.AnsweredAt).TotalSeconds > earlier.RemainingSeconds + 1;
}
