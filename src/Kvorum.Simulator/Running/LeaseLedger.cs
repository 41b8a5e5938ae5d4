using System.Globalization;
using Kvorum.Kv;

namespace Kvorum.Simulator;

/// <summary>
/// Tracks leases and their keys from the log, and checks responses against them. Expiring or revoking a lease deletes
/// exactly its keys (K4), and a lease does not expire within one TTL of its last acknowledged renewal (L1).
/// </summary>
internal sealed class LeaseLedger(SimPlan plan, CoverageCounters coverage)
{
    private const long Second = 1_000_000;

    private readonly Dictionary<long, Lease> _leases = [];
    private readonly Dictionary<string, Lease> _leaseOf = [];
    private readonly Dictionary<long, long> _ownLeaseAt = [];
    private readonly List<Operation> _ends = [];
    private int _alive;

    /// <summary>Whether no granted lease is still alive.</summary>
    public bool IsEmpty => _alive == 0;

    /// <summary>The longest TTL of any lease granted so far, in microseconds.</summary>
    public long LongestLife { get; private set; }

    /// <summary>
    /// The key deletions caused by expired or revoked leases, as history operations of client 0. Each is invoked and
    /// returns at the moment when the first node applies it: no client can see it earlier, and every later request must
    /// see it.
    /// </summary>
    public IReadOnlyList<Operation> Ends => _ends;

    /// <summary>
    /// The speed of the fastest node clock in this run, in millionths. A clock without drift has the value 1,000,000.
    /// </summary>
    private long FastestClock { get; } = Second + Math.Max(
        Math.Abs(plan.Settings.ClockDriftPerMillion),
        plan.Faults.Where(fault => fault.Kind is FaultKind.ClockDrift).Select(fault => fault.Amount)
            .DefaultIfEmpty().Max());

    /// <summary>Updates the leases from an applied command and its key changes. Returns a violation, or null.</summary>
    public (string Rule, string Text)? Applied(
        Command command, in CommandResult result, ReadOnlySpan<WrittenValue> written, long now)
    {
        (string, string)? problem = null;
        coverage.ReachIf(command is LeaseExpire && result.Status is not CommandStatus.Ok, "lease.end.refused");
        coverage.ReachIf(command is LeaseCheckpoint && result.Count > 0, "lease.checkpoint");
        if (result.Status is CommandStatus.Ok)
        {
            problem = command switch
            {
                LeaseGrant grant => Begin(grant, now),
                Put { TtlSeconds: > 0 } put when written.Length > 0 => BeginOwn(put, written[0], now),
                LeaseRevoke revoke => End(revoke.Id, false, result, written, now),
                LeaseExpire expire => End(expire.Id, true, result, written, now),
                _ => null,
            };
        }

        foreach (ref readonly var change in written)
        {
            if (_leaseOf.Remove(change.Key, out var before))
            {
                before.Keys.Remove(change.Key);
                before.ChangedAt = now;
                if (before is { IsOwn: true, EndedAt: 0 })
                {
                    before.EndedAt = now;
                    before.IsLeft = true;
                    _alive--;
                }
            }

            if (change is { Value: not null, Lease: not 0 })
            {
                if (!_leases.TryGetValue(change.Lease, out var lease) || lease.EndedAt > 0)
                {
                    return ("K4", $"{change.Key} is attached to lease {change.Lease}, which does not exist.");
                }

                lease.Keys.Add(change.Key);
                lease.ChangedAt = now;
                _leaseOf[change.Key] = lease;
            }
        }

        return problem;
    }

    /// <summary>
    /// Returns the id of the lease that was created implicitly by a put with a TTL at the given revision; 0 if there is
    /// none.
    /// </summary>
    public long OwnLeaseAt(long revision) => _ownLeaseAt.GetValueOrDefault(revision);

    /// <summary>Records and checks an acknowledged grant or renewal.</summary>
    /// <param name="invoked">When the client invoked the operation.</param>
    public string? Acknowledged(long id, long invoked)
    {
        if (!_leases.TryGetValue(id, out var lease))
        {
            return $"lease {id} was acknowledged, but no node has applied its grant";
        }

        lease.RenewedAt = Math.Max(lease.RenewedAt, invoked);
        return Early(lease);
    }

    /// <summary>Checks a "lease not found" response.</summary>
    public string? CheckNotFound(long id, long invoked) =>
        _leases.TryGetValue(id, out var lease) && lease.GrantedAt < invoked && lease.EndedAt == 0
            ? $"lease {id} is reported missing, but the log has not ended it"
            : null;

    /// <summary>Checks the TTL and keys that a lease query returned.</summary>
    public string? CheckQueryResult(LeaseView view, long invoked)
    {
        if (!_leases.TryGetValue(view.Id, out var lease) || (lease.EndedAt > 0 && lease.EndedAt < invoked))
        {
            return $"lease {view.Id} is reported alive, but it ended before the request";
        }

        // Compare the keys only if they have not changed since the request began.
        var keys = string.Join(' ', view.Keys.Select(key => System.Text.Encoding.UTF8.GetString(key)));
        return view.TtlSeconds != lease.Seconds
            || (lease.ChangedAt < invoked && lease.EndedAt == 0 && keys != string.Join(' ', lease.Keys))
            ? $"lease {view.Id} is reported with a time to live of {view.TtlSeconds} s and keys '{keys}'; expected "
                + $"{lease}"
            : null;
    }

    private (string, string)? Begin(LeaseGrant grant, long now)
    {
        if (_leases.TryAdd(grant.Id, new Lease(grant.Id, grant.TtlSeconds, now)))
        {
            _alive++;
            LongestLife = Math.Max(LongestLife, grant.TtlSeconds * Second);
        }

        return null; // Never a violation: a grant with a known id is a duplicate, and is ignored.
    }

    private (string, string)? BeginOwn(Put put, in WrittenValue written, long now)
    {
        if (written.Lease == 0 || _leases.ContainsKey(written.Lease))
        {
            return ("K4", $"{written.Key} has a time to live, but no new lease.");
        }

        Begin(new LeaseGrant(written.Lease, put.TtlSeconds), now);
        _leases[written.Lease].IsOwn = true;
        _ownLeaseAt[written.Revision] = written.Lease;
        return null;
    }

    private (string, string)? End(
        long id, bool isExpired, in CommandResult result, ReadOnlySpan<WrittenValue> written, long now)
    {
        if (!_leases.TryGetValue(id, out var lease) || lease.EndedAt > 0)
        {
            // The lease has already ended, so this command is usually a duplicate of the one that ended it. No deletes
            // are recorded for this command. If it did delete a key, that would look like another client's change.
            return lease is { IsLeft: true } ? ("K4", $"{lease} outlived the key that it was made for.") : null;
        }

        _alive--;
        lease.EndedAt = now;
        lease.IsExpired = isExpired;
        coverage.ReachIf(isExpired && lease.Keys.Count > 0, "lease.expired.with.keys");
        coverage.ReachIf(isExpired && lease.IsKept, "lease.expired.after.renewals");
        coverage.ReachIf(!isExpired && lease.Keys.Count > 0, "lease.revoked.with.keys");
        var steps = new List<Step>();
        foreach (ref readonly var change in written)
        {
            steps.Add(new Step(StepKind.Delete, change.Key, null, new Observation(null, 0, 1)));
        }

        if (!steps.Select(step => step.Key).SequenceEqual(lease.Keys) || result.Count != steps.Count)
        {
            var gone = string.Join(' ', steps.Select(step => step.Key));
            return ("K4", $"ending {lease} deleted '{gone}', and {result.Count} keys were reported.");
        }

        if (steps.Count > 0)
        {
            _ends.Add(new Operation(
                0, 0, now, now, OperationOutcome.Done, result.Revision, true, false, true, steps));
        }

        return Early(lease) is { } early ? ("L1", early) : null;
    }

    private string? Early(Lease lease)
    {
        var life = lease.Seconds * Second * Second / FastestClock;
        return lease.IsExpired && lease.RenewedAt > 0 && lease.EndedAt < lease.RenewedAt + life
            && lease.EndedAt < lease.RenewedAt + life - JumpsInStarvation(lease)
            ? string.Create(
                CultureInfo.InvariantCulture,
                $"{lease} ended {lease.EndedAt - lease.RenewedAt} µs after its last acknowledged renewal was requested")
            : null;
    }

    /// <summary>
    /// Returns an upper bound on how much earlier than its TTL a lease may expire because of clock jumps. A node
    /// normally ignores a jump of its monotonic clock. After repeated pauses, however, the node mistakes the jump for
    /// another pause, and counts part of the jump as elapsed time. That part is at most twice the longest earlier
    /// pause. See <see cref="Node.TickClock.Elapsed"/>.
    /// </summary>
    private long JumpsInStarvation(Lease lease)
    {
        var seriesTime = 2L * Node.TickClock.SeriesTicks * plan.Settings.TickMicroseconds;
        return plan.Faults.Where(jump => jump.Kind is FaultKind.ClockJump && jump.At < lease.EndedAt).Sum(jump =>
        {
            var pauses = plan.Faults.Where(fault =>
                fault.Kind is FaultKind.Pause or FaultKind.Starve or FaultKind.ClockJump
                && fault.Nodes[0] == jump.Nodes[0] && fault.At <= jump.At && fault != jump).ToList();
            var isInSeries = pauses.Sum(static fault => fault.Kind is FaultKind.Starve ? 2 : 1) >= 2
                && pauses.Exists(fault => fault.At + fault.Duration + seriesTime >= jump.At);
            return isInSeries && jump.At >= lease.RenewedAt
                ? Math.Min(jump.Amount, 2 * pauses.Max(LengthOf))
                : 0;
        });

        static long LengthOf(Fault pause) => pause.Kind is FaultKind.Pause ? pause.Duration : pause.Amount;
    }

    private sealed class Lease(long id, long seconds, long grantedAt)
    {
        private long _renewedAt;

        public long Seconds => seconds;

        public long GrantedAt => grantedAt;

        /// <summary>
        /// The time at which a client started sending the most recent acknowledged renewal; 0 if there is none.
        /// </summary>
        public long RenewedAt
        {
            get => _renewedAt;
            set
            {
                IsKept |= _renewedAt > 0 && value > _renewedAt;
                _renewedAt = value;
            }
        }

        /// <summary>Whether the lease was renewed after its grant.</summary>
        public bool IsKept { get; private set; }

        /// <summary>When a key was last attached or detached.</summary>
        public long ChangedAt { get; set; }

        /// <summary>When the lease ended; 0 while it is alive.</summary>
        public long EndedAt { get; set; }

        /// <summary>Whether the lease was created implicitly for one key, by a put with a TTL.</summary>
        public bool IsOwn { get; set; }

        /// <summary>Whether the lease ended because the key it was created for was overwritten or deleted.</summary>
        public bool IsLeft { get; set; }

        /// <summary>Whether the lease ended by expiry.</summary>
        public bool IsExpired { get; set; }

        public SortedSet<string> Keys { get; } = new(StringComparer.Ordinal);

        public override string ToString() => $"lease {id} of {seconds} s with keys '{string.Join(' ', Keys)}'";
    }
}
