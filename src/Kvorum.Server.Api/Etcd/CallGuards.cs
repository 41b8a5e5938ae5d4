using Kvorum.Node;
using Kvorum.Protocol.Grpc;
using Kvorum.Server.Api.Grpc;
using Kvorum.Server.Jobs;
using Kvorum.Server.Requests;

namespace Kvorum.Server.Api.Etcd;

/// <summary>
/// Ends long-running calls when the node has no leader, is impaired (for example, by a hung disk) or is detached. All
/// calls share one timer, so an idle call uses no CPU time; the timer runs only while calls are registered. The timer
/// also notifies the calls when history has been compacted. Thread-safe.
/// </summary>
internal sealed class CallGuards(ServerContext context)
{
    /// <summary>A stream that requires a leader ends after this many election timeouts without one.</summary>
    private const int LeaderlessTimeoutsMax = 3;

    private readonly Lock _lock = new();
    private readonly HashSet<Guard> _guards = [];
    private ITimer? _timer;
    private long _ticks;
    private long _lastTickWithLeader;
    private long _compactedRevision;

    /// <summary>
    /// Monitors a call until the returned object is disposed, and ends the call if the node cannot serve it.
    /// </summary>
    /// <param name="needsLeader">
    /// True to end the call when there is no leader; false to end it when the node is impaired or detached.
    /// </param>
    /// <param name="onCompacted">
    /// Called, with a lock held, at most one election timeout after the store's history is compacted.
    /// </param>
    public IDisposable Add(GrpcCall call, bool needsLeader, Action? onCompacted = null)
    {
        lock (_lock)
        {
            // If the timer is already running, less than a full period remains until its next tick. So start this
            // call's tick count after that tick.
            var guard = new Guard(this, call, needsLeader, _timer is null ? _ticks : _ticks + 1, onCompacted);
            var period = context.Options.ElectionTimeout;
            _guards.Add(guard);

            // Do not let the timer capture this call's ExecutionContext, because the timer outlives the call.
            using (ExecutionContext.SuppressFlow())
            {
                _timer ??= context.Jobs.ClockFor(Job.StreamGuards).CreateTimer(_ => Tick(), null, period, period);
            }

            return guard;
        }
    }

    private void Remove(Guard guard)
    {
        lock (_lock)
        {
            if (_guards.Remove(guard) && _guards.Count == 0)
            {
                _timer?.Dispose();
                _timer = null;
            }
        }
    }

    private void Tick()
    {
        var status = context.Status;
        var phase = context.Gate.StartState.Phase;
        Guard[] failed;
        lock (_lock)
        {
            _ticks++;
            _lastTickWithLeader = status.Leader is null ? _lastTickWithLeader : _ticks;
            failed = status is { Leader: not null, IsRefusing: false } && !phase.IsDetached
                ? []
                : [.. _guards.Where(HasFailed)];
            if (_compactedRevision != status.CompactedRevision)
            {
                _compactedRevision = status.CompactedRevision;
                foreach (var guard in _guards)
                {
                    guard.OnCompacted?.Invoke();
                }
            }
        }

        foreach (var guard in failed)
        {
            Exception cause = status.IsRefusing
                ? new NodeImpairedException(status.Impairment)
                : ReferredException.Of(context.Gate);
            guard.Call.End(guard.NeedsLeader
                ? EtcdErrors.NoLeader()
                : new GrpcException(GrpcStatusCode.Unavailable, $"kvorum: {cause.Message}"));
        }

        bool HasFailed(Guard guard) => guard.NeedsLeader
            ? _ticks - Math.Max(_lastTickWithLeader, guard.StartTick) >= LeaderlessTimeoutsMax
            : status.IsRefusing || IsReferred(guard, phase);
    }

    /// <summary>
    /// A node that merely has had no leader ends only the watches of etcd's Go client, which is known to resume them.
    /// It first gives them time to replay its history. Once it has heard a leader it keeps them, because a watch that
    /// has no other member could only resume here, by when its revision may be compacted.
    /// </summary>
    private bool IsReferred(Guard guard, StartPhase phase) => phase switch
    {
        StartPhase.Withdrawn => true,
        StartPhase.Paused or StartPhase.BesideRival => guard.Call.Referral is not null,
        StartPhase.NoLeader => _ticks - guard.StartTick >= LeaderlessTimeoutsMax
            && guard.Call is { Referral: not null, Method.IsWatch: true, IsGoClient: true, RequiresLeader: false },
        _ => false,
    };

    private sealed class Guard(CallGuards owner, GrpcCall call, bool needsLeader, long startTick, Action? onCompacted)
        : IDisposable
    {
        public GrpcCall Call => call;

        public bool NeedsLeader => needsLeader;

        public long StartTick => startTick;

        public Action? OnCompacted => onCompacted;

        public void Dispose() => owner.Remove(this);
    }
}
