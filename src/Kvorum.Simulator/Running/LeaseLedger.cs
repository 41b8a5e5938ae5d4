using System.Globalization;
using Kvorum.Kv;

namespace Kvorum.Simulator;

/// <summary>
/// What the log says of leases and of the keys on them, and what clients were told: a lease ends with exactly the keys
/// on it (K4), and not before its time to live has passed since the last acknowledged renewal (L1).
/// </summary>
internal sealed class LeaseLedger(SimPlan plan, Marks marks)
{
    private const long Second = 1_000_000;

    private readonly Dictionary<long, Lease> _leases = [];
    private readonly Dictionary<string, Lease> _leaseOf = [];
    private readonly Dictionary<long, long> _ownLeaseAt = [];
    private readonly List<Operation> _ends = [];
    private int _alive;

    /// <summary>All leases are over.</summary>
    public bool IsEmpty => _alive == 0;

    /// <summary>The longest time to live of all that were granted, in microseconds.</summary>
    public long LongestLife { get; private set; }

    /// <summary>
    /// Ends of leases that took keys with them, as operations of nobody: deletes, at the moment when a node applied
    /// them first. Nobody can have seen them before, and nobody who asks later can miss them.
    /// </summary>
    public IReadOnlyList<Operation> Ends => _ends;

    /// <summary>The fastest clock of the run, in parts per million of the world's.</summary>
    private long FastestClock { get; } = Second + Math.Max(
        Math.Abs(plan.Settings.ClockDriftPerMillion),
        plan.Faults.Where(fault => fault.Kind is FaultKind.ClockDrift).Select(fault => fault.Amount)
            .DefaultIfEmpty().Max());

    /// <summary>A command took effect, and these are the changes it made.</summary>
    public (string Rule, string Text)? Applied(
        Command command, in CommandResult result, ReadOnlySpan<WrittenValue> written, long now)
    {
        (string, string)? wrong = null;
        marks.ReachIf(command is LeaseExpire && result.Status is not CommandStatus.Ok, "lease.end.refused");
        marks.ReachIf(command is LeaseCheckpoint && result.Count > 0, "lease.checkpoint");
        if (result.Status is CommandStatus.Ok)
        {
            wrong = command switch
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
                    (before.EndedAt, before.IsLeft) = (now, true);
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

        return wrong;
    }

    /// <summary>The lease that the put with a time to live at this revision granted; 0 for none.</summary>
    public long OwnLeaseAt(long revision) => _ownLeaseAt.GetValueOrDefault(revision);

    /// <summary>A client was told that a lease was granted or renewed.</summary>
    /// <param name="invoked">When it began to ask for that.</param>
    public string? Acknowledged(long id, long invoked)
    {
        if (!_leases.TryGetValue(id, out var lease))
        {
            return $"lease {id} was acknowledged, but no node has applied its grant";
        }

        lease.RenewedAt = Math.Max(lease.RenewedAt, invoked);
        return Early(lease);
    }

    /// <summary>A client was told that there is no such lease.</summary>
    public string? Denied(long id, long invoked) =>
        _leases.TryGetValue(id, out var lease) && lease.GrantedAt < invoked && lease.EndedAt == 0
            ? $"lease {id} is reported missing, but the log has not ended it"
            : null;

    /// <summary>A client was told what there is of a lease.</summary>
    public string? Told(LeaseView view, long invoked)
    {
        if (!_leases.TryGetValue(view.Id, out var lease) || (lease.EndedAt > 0 && lease.EndedAt < invoked))
        {
            return $"lease {view.Id} is reported alive, but it ended before the request";
        }

        // What changed meanwhile may have been seen or not.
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

        return null; // Else it is the answer to a copy.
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
            // Else the answer to a copy; what was written by it would be seen as another's write.
            return lease is { IsLeft: true } ? ("K4", $"{lease} outlived the key that it was made for.") : null;
        }

        _alive--;
        lease.EndedAt = now;
        lease.IsExpired = isExpired;
        marks.ReachIf(isExpired && lease.Keys.Count > 0, "lease.expired.with.keys");
        marks.ReachIf(isExpired && lease.IsKept, "lease.expired.after.renewals");
        marks.ReachIf(!isExpired && lease.Keys.Count > 0, "lease.revoked.with.keys");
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
    /// A node forgets a jump of its monotonic clock, unless it has just been paused repeatedly: then the jump looks
    /// like one more pause, and counts for at most twice the longest. See <see cref="Node.TickClock.Elapsed"/>.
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

        /// <summary>When a client began to send the last renewal that was acknowledged; 0 for none.</summary>
        public long RenewedAt
        {
            get => _renewedAt;
            set
            {
                IsKept |= _renewedAt > 0 && value > _renewedAt;
                _renewedAt = value;
            }
        }

        /// <summary>It was renewed after its grant.</summary>
        public bool IsKept { get; private set; }

        /// <summary>When its last key came or went.</summary>
        public long ChangedAt { get; set; }

        /// <summary>0 while it lives.</summary>
        public long EndedAt { get; set; }

        /// <summary>A put with a time to live granted it.</summary>
        public bool IsOwn { get; set; }

        /// <summary>It ended because its own key was overwritten or deleted.</summary>
        public bool IsLeft { get; set; }

        /// <summary>Its time was over; else somebody revoked it.</summary>
        public bool IsExpired { get; set; }

        public SortedSet<string> Keys { get; } = new(StringComparer.Ordinal);

        public override string ToString() => $"lease {id} of {seconds} s with keys '{string.Join(' ', Keys)}'";
    }
}
