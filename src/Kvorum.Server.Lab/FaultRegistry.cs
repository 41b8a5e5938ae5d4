namespace Kvorum.Server.Lab;

/// <summary>
/// Keeps this node's copy of the list of faults injected into the cluster, and ends faults when they expire. Nodes
/// exchange their full lists. A fault counts as ended if either list says so, which makes the order of exchanges
/// irrelevant. Thread-safe.
/// </summary>
internal sealed class FaultRegistry : IDisposable
{
    private readonly string _node;
    private readonly TimeProvider _time;
    private readonly Action _onChanged;
    private readonly Action<IReadOnlyList<Fault>> _onExpired;
    private readonly Lock _lock = new();
    private readonly ITimer _expiry;
    private IReadOnlyList<Fault> _all = [];
    private int _changes;
    private int _lastNumber;

    /// <param name="onChanged">Called after each change, on the thread that made it.</param>
    /// <param name="onExpired">Called with the faults that expired, after <paramref name="onChanged"/>.</param>
    public FaultRegistry(string node, TimeProvider time, Action onChanged, Action<IReadOnlyList<Fault>> onExpired)
    {
        _node = node;
        _time = time;
        _onChanged = onChanged;
        _onExpired = onExpired;
        _expiry = time.CreateTimer(
            static state => ((FaultRegistry)state!).Expire(), this, Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
    }

    /// <summary>The active and recently ended faults, ordered by start time.</summary>
    public IReadOnlyList<Fault> All => Volatile.Read(ref _all);

    /// <summary>The number of changes so far, which serves as a version.</summary>
    public int Changes => Volatile.Read(ref _changes);

    public IEnumerable<Fault> Active => All.Where(fault => !fault.HasEnded);

    /// <summary>Starts a fault, replacing any of the same kind and target.</summary>
    /// <param name="spec">The fault to start. This method assigns its id and times.</param>
    /// <param name="duration">The duration; null for a fault that lasts until it is ended.</param>
    /// <returns>Null if too many faults are active.</returns>
    public Fault? Begin(Fault spec, TimeSpan? duration)
    {
        Fault begun;
        lock (_lock)
        {
            if (duration is null && Active.FirstOrDefault(fault => fault.HasTargetOf(spec) && fault.Until is null
                && fault.Amount == spec.Amount && spec.Kind.Target is FaultTarget.Nodes) is { } same)
            {
                return same; // This fault is already active on the same nodes with no end time.
            }

            if (Active.Count(fault => !fault.HasTargetOf(spec)) >= LabLimits.FaultsMax)
            {
                return null;
            }

            var now = Now();
            begun = spec with { Id = $"{_node}-{++_lastNumber}", Started = now, Until = now + duration };
            Replace([.. All.Select(fault => fault.HasTargetOf(begun) ? fault with { HasEnded = true } : fault), begun]);
        }

        _onChanged();
        return begun;
    }

    /// <summary>Ends the active faults that match, and returns them.</summary>
    public IReadOnlyList<Fault> End(Func<Fault, bool> applies)
    {
        Fault[] ended;
        lock (_lock)
        {
            ended = [.. Active.Where(applies)];
            if (ended.Length == 0)
            {
                return ended;
            }

            Replace([.. All.Select(fault => ended.Contains(fault) ? fault with { HasEnded = true } : fault)]);
        }

        _onChanged();
        return ended;
    }

    /// <summary>
    /// Removes one node from the active faults that match the predicate. A fault that also affects other nodes stays in
    /// effect on those nodes.
    /// </summary>
    public void Release(string node, Func<Fault, bool> applies)
    {
        lock (_lock)
        {
            Fault[] ended = [.. Active.Where(fault => fault.Names(node) && applies(fault))];
            if (ended.Length == 0)
            {
                return;
            }

            var now = Now();
            Replace(
            [
                .. All.Select(fault => ended.Contains(fault) ? fault with { HasEnded = true } : fault),
                .. ended.Select(fault => fault.Without(node)).OfType<Fault>()
                    .Select(rest => rest with { Id = $"{_node}-{++_lastNumber}", Started = now }),
            ]);
        }

        _onChanged();
    }

    /// <summary>Merges another node's faults. Returns true if anything changed.</summary>
    public bool Merge(IReadOnlyList<Fault> others)
    {
        lock (_lock)
        {
            var all = All.ToList();
            var hasChanged = false;
            foreach (var other in others)
            {
                var i = all.FindIndex(fault => fault.IsSame(other));
                if (i < 0)
                {
                    all.Add(other);
                    hasChanged = true;
                }
                else if (other.HasEnded && !all[i].HasEnded)
                {
                    all[i] = other;
                    hasChanged = true;
                }
            }

            if (!hasChanged)
            {
                return false;
            }

            Replace(all);
        }

        _onChanged();
        return true;
    }

    public void Dispose() => _expiry.Dispose();

    /// <summary>
    /// The current time, truncated to whole milliseconds, because times are sent to other nodes with that precision.
    /// </summary>
    private DateTimeOffset Now() => DateTimeOffset.FromUnixTimeMilliseconds(_time.GetUtcNow().ToUnixTimeMilliseconds());

    private void Expire()
    {
        var now = _time.GetUtcNow();
        var expired = End(fault => fault.Until <= now);
        if (expired.Count > 0)
        {
            _onExpired(expired);
        }

        lock (_lock)
        {
            SetExpiry(); // Set the timer again even if nothing expired, because it may fire a little early.
        }
    }

    /// <summary>Publishes a new list of faults. The caller holds the lock.</summary>
    private void Replace(IReadOnlyList<Fault> all)
    {
        // Two nodes may start the same fault concurrently. On every node, the later one wins.
        Fault[] ordered = [.. all.OrderBy(fault => fault.Started).ThenBy(fault => fault.Id, StringComparer.Ordinal)];
        for (var i = 0; i < ordered.Length; i++)
        {
            if (!ordered[i].HasEnded
                && ordered.Skip(i + 1).Any(later => !later.HasEnded && later.HasTargetOf(ordered[i])))
            {
                ordered[i] = ordered[i] with { HasEnded = true };
            }
        }

        var tooMany = ordered.Count(fault => fault.HasEnded) - LabLimits.EndedMax;
        var kept = ordered.ToList();
        for (; tooMany > 0; tooMany--)
        {
            kept.RemoveAt(kept.FindIndex(fault => fault.HasEnded));
        }

        Volatile.Write(ref _all, [.. kept]);
        Volatile.Write(ref _changes, _changes + 1);
        _lastNumber = Math.Max(_lastNumber, All.Max(NumberOf));
        SetExpiry();
    }

    /// <summary>Sets the timer to the next expiry. The caller holds the lock.</summary>
    private void SetExpiry()
    {
        var next = Active.Min(fault => fault.Until);
        var wait = next is { } until ? until - _time.GetUtcNow() : Timeout.InfiniteTimeSpan;
        _expiry.Change(next is not null && wait < TimeSpan.Zero ? TimeSpan.Zero : wait, Timeout.InfiniteTimeSpan);
    }

    /// <summary>
    /// Returns the sequence number in a fault's id if this node created the fault, and 0 otherwise. After a restart,
    /// the node uses these numbers to avoid reusing an id.
    /// </summary>
    private int NumberOf(Fault fault)
    {
        var dash = fault.Id.LastIndexOf('-');
        return dash > 0 && fault.Id[..dash] == _node && int.TryParse(fault.Id.AsSpan(dash + 1), out var number)
            ? number
            : 0;
    }
}
