using Kvorum.Node;

namespace Kvorum.Simulator;

/// <summary>
/// Runs a process's worker threads as simulation events, each after a random delay. A simulated disk sync completes
/// instantly, so the log worker is delayed by the duration of a sync before it runs. Otherwise log writes would become
/// durable too early.
/// </summary>
internal sealed class SimExecutor(SimProcess process) : IExecutor
{
    public IWorker Attach(string name, Action turn, TimeSpan? every = null)
    {
        var isLog = name.EndsWith(" log", StringComparison.Ordinal);
        var isApply = name.EndsWith(" apply", StringComparison.Ordinal);
        return new Worker(process, process.NextWorker(), turn, isLog, isApply, every);
    }

    public void Queue(IThreadPoolWorkItem work)
    {
        if (process.IsAlive)
        {
            process.World.At(process.World.Now + process.Node.Speed.Completion(), new Completion(process, work));
        }
    }

    private sealed class Completion(SimProcess process, IThreadPoolWorkItem work) : ProcessEvent(process)
    {
        protected override void Execute()
        {
            Process.World.Trace(TraceKind.Completed, Process.NodeSlot, 0);
            work.Execute();
        }
    }

    private sealed class Worker : ProcessEvent, IWorker
    {
        private readonly Action _turn;
        private readonly bool _isLog;
        private readonly bool _isApply;
        private readonly int _number;
        private bool _isWoken;
        private SyncLatencyTracker? _sync;
        private bool _isStopped;

        public Worker(SimProcess process, int number, Action turn, bool isLog, bool isApply, TimeSpan? every)
            : base(process)
        {
            _number = number;
            _turn = turn;
            _isLog = isLog;
            _isApply = isApply;
            if (every is { } interval)
            {
                var ticker = new Ticker(process, this, (long)interval.TotalMicroseconds);
                ticker.Schedule();
            }
        }

        public void Wake()
        {
            if (_isWoken || _isStopped || !Process.IsAlive)
            {
                return;
            }

            _isWoken = true;
            var speed = Process.Node.Speed;
            if (_isLog && speed.HasSlowDisk && Process.IsOpen)
            {
                // The simulator models a slow sync by delaying the log worker's next run. Start the node's sync latency
                // timer now, so that its measurement includes that delay.
                _sync = Process.Kvorum.Syncs;
                _sync.Begin();
            }

            Process.World.At(
                Process.World.Now + (_isLog ? speed.Sync() : _isApply ? speed.Apply() : speed.Wake()), this);
        }

        public void Stop() => _isStopped = true;

        public void Turn()
        {
            if (!_isStopped)
            {
                Process.World.Trace(TraceKind.Turn, Process.NodeSlot, (ulong)_number);
                _turn();
            }
        }

        protected override void Execute()
        {
            var sync = _sync;
            _isWoken = false;
            _sync = null;
            Turn();
            if (sync?.Age > TimeSpan.Zero)
            {
                sync.End();
            }
        }
    }

    /// <summary>Runs a worker at a fixed interval, as measured by the node's own clock.</summary>
    private sealed class Ticker(SimProcess process, Worker worker, long interval) : ProcessEvent(process)
    {
        private long _next = process.Node.Clock.Local;

        public void Schedule()
        {
            var clock = Process.Node.Clock;
            _next = Math.Max(_next + interval, clock.Local + 1);
            Process.World.At(clock.WorldTimeOf(_next), this);
        }

        protected override void Execute()
        {
            var clock = Process.Node.Clock;
            if (clock.Local < _next)
            {
                // The node's clock has fallen behind since this tick was scheduled, so schedule it again.
                Process.World.At(clock.WorldTimeOf(_next), this);
                return;
            }

            worker.Turn();
            Schedule();
        }
    }
}

/// <summary>
/// An event inside a process. It is deferred while the process is paused, and dropped if the process has ended.
/// </summary>
internal abstract class ProcessEvent(SimProcess process) : SimEvent
{
    protected SimProcess Process { get; } = process;

    public sealed override void Run()
    {
        if (!Process.IsAlive)
        {
            return;
        }

        if (Process.Node.PausedUntil > Process.World.Now)
        {
            Process.Node.Park(this);
            return;
        }

        var wait = Process.Node.Speed.Throttle;
        if (wait > 0)
        {
            Process.World.At(Process.World.Now + wait, this);
            return;
        }

        Execute();
        Process.AfterWork();
    }

    protected abstract void Execute();
}

/// <summary>Generates a node's random delays for thread scheduling, disk syncs and applying entries.</summary>
internal sealed class NodeSpeed(SimWorld world, SimSettings settings, int nodeSlot)
{
    private const long SlowSyncMax = 5_000_000;

    private readonly RandomSequence _rng = new(world.Rng, RandomStreamId.Executor, (ulong)nodeSlot);

    /// <summary>The extra time that each sync takes, in microseconds.</summary>
    public long SyncExtra { get; set; }

    /// <summary>
    /// The extra delay before each run of the apply worker, and the virtual time at which that fault ends.
    /// </summary>
    public (long Extra, long Until) SlowApply { get; set; }

    /// <summary>Whether the random slow syncs and apply delays from the settings are active.</summary>
    public bool HasSlowSyncs { get; set; } = true;

    /// <summary>Whether this node is the plan's <see cref="SimSettings.SlowMember"/> and is currently slowed.</summary>
    public bool IsSlowMember { get; set; } = nodeSlot == settings.SlowMember;

    public bool HasSlowDisk => IsSlowMember && settings.SlowPart == 0;

    /// <summary>The extra delay of each message that the node sends.</summary>
    public long LinkExtra => IsSlowMember && settings.SlowPart == 1 ? 50_000 : 0;

    /// <summary>
    /// How long the process must wait before it runs again; 0 unless it is throttled. A throttled process runs only for
    /// the last half tick of every three ticks.
    /// </summary>
    public long Throttle => IsSlowMember && settings.SlowPart == 2
        ? Math.Max(0, (5L * settings.TickMicroseconds / 2) - (world.Now % (3L * settings.TickMicroseconds)))
        : 0;

    public long Wake() => 1 + _rng.Below(20);

    /// <summary>
    /// Returns a random delay before the apply worker's next run. It models slow computation or a stalled storage
    /// engine.
    /// </summary>
    public long Apply() => Wake() + (HasSlowSyncs && settings.ApplyDelayMean > 0
        ? Math.Min(SlowSyncMax, _rng.Exponential(settings.ApplyDelayMean))
        : 0) + Math.Max(0, Math.Min(SlowApply.Extra, SlowApply.Until - world.Now));

    public long Completion() => 1 + _rng.Below(30);

    public long Sync()
    {
        var time = 1 + _rng.Exponential(settings.SyncMean);
        if (HasSlowSyncs && _rng.Hits(settings.SlowSyncPerMillion))
        {
            time = Math.Min(SlowSyncMax, time * _rng.Between(10, 1000));
            world.Injected.Add("disk.sync.slow");
        }

        return time + SyncExtra + (HasSlowDisk ? 6L * settings.ElectionTicks * settings.TickMicroseconds / 10 : 0);
    }
}
