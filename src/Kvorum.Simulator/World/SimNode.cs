using Kvorum.Kv;
using Kvorum.Node;
using Kvorum.Raft;
using Kvorum.Storage;

namespace Kvorum.Simulator;

/// <summary>The nodes of a run and their shared environment: network, scheduler, settings and observers.</summary>
internal sealed class SimEnvironment
{
    /// <param name="slots">The number of node slots. At first only the initial voters are in use.</param>
    public SimEnvironment(
        SimWorld world, SimSettings settings, List<WorldObserver> observers, Action<string, string> violate, int slots)
    {
        World = world;
        Settings = settings;
        Observers = observers;
        Violate = violate;
        observers.ForEach(observer => observer.Attach(world, violate));
        Network = new SimNetwork(world, settings, observers, slots) { InUse = settings.Voters };
        Nodes = [.. Enumerable.Range(1, slots).Select(slot => new SimNode(this, slot, settings.Voters))];
        Network.SetNodes(Nodes);
    }

    public SimWorld World { get; }

    public SimSettings Settings { get; }

    public SimNetwork Network { get; }

    public SimNode[] Nodes { get; }

    public List<WorldObserver> Observers { get; }

    /// <summary>Reports a violation, such as a node that stops without an injected cause.</summary>
    public Action<string, string> Violate { get; }
}

/// <summary>A machine: its disk, its clock, and the process that runs on it, if any.</summary>
internal sealed class SimNode
{
    private const ulong Cluster = 0xC1;
    private const string DataPath = "/data";

    private readonly SimEnvironment _environment;
    private readonly RandomSequence _rng;
    private readonly List<SimEvent> _parked = [];
    private long _pausedUntil;
    private int _starts;

    public SimNode(SimEnvironment environment, int slot, int voters)
    {
        _environment = environment;
        NodeSlot = slot;
        Contacts = [.. Enumerable.Range(1, voters).Select(voter => new MemberAddress((ulong)voter, "", "", []))];
        IsInUse = slot <= voters;
        IsOldBuild = slot > environment.Settings.NewBuilds;
        _rng = new RandomSequence(environment.World.Rng, RandomStreamId.Node, (ulong)slot);
        Disk = new SimDisk(environment.World, slot);
        Clock = new SimClock(environment.World);
        Speed = new NodeSpeed(environment.World, environment.Settings, slot);
        var drift = environment.Settings.ClockDriftPerMillion;
        Clock.Drift(slot % 2 == 0 ? drift : -drift);
    }

    /// <summary>The node's slot number, starting at 1, which is also its Raft id.</summary>
    public int NodeSlot { get; }

    public SimWorld World => _environment.World;

    public SimDisk Disk { get; }

    public SimClock Clock { get; }

    public NodeSpeed Speed { get; }

    /// <summary>The initial voters or, for a joining node, the voters at the time it joined.</summary>
    public IReadOnlyList<MemberAddress> Contacts { get; set; }

    /// <summary>
    /// The node's peer address; empty for the initial address, which all nodes know from their settings.
    /// </summary>
    public string Address { get; set; } = "";

    /// <summary>
    /// A predicate that tells whether the node is also reachable at a given address other than <see cref="Address"/>.
    /// It is null until the simulator has healed the injected faults.
    /// </summary>
    public Func<string, bool>? IsAlsoAt { get; set; }

    /// <summary>
    /// False for a spare machine that has not joined yet, and for a removed one that has been shut down.
    /// </summary>
    public bool IsInUse { get; set; }

    /// <summary>Whether the installed build is an old one, which supports only the initial cluster version.</summary>
    public bool IsOldBuild { get; set; }

    /// <summary>Whether the node has accepted an operator's request to finalize the upgrade.</summary>
    public bool HasFinalized { get; set; }

    /// <summary>Whether the node is running on a data directory that old builds cannot open.</summary>
    public bool IsFenced =>
        Process is { IsOpen: true } process && process.Kvorum.Versions.Required > ClusterVersion.Initial;

    /// <summary>The node's current process; null while the node is down.</summary>
    public SimProcess? Process { get; private set; }

    /// <summary>The time until which the process is paused. Setting a past time ends the pause immediately.</summary>
    public long PausedUntil
    {
        get => _pausedUntil;
        set
        {
            _pausedUntil = value;
            World.At(value, EndPause);
        }
    }

    /// <summary>Defers an event until the current pause ends.</summary>
    public void Park(SimEvent happening) => _parked.Add(happening);

    private void EndPause()
    {
        if (_pausedUntil > World.Now)
        {
            return; // The pause was extended.
        }

        foreach (var happening in _parked)
        {
            World.At(World.Now, happening);
        }

        _parked.Clear();
    }

    /// <summary>
    /// Whether a disk operation has failed since the process started, in which case the node may stop itself.
    /// </summary>
    public bool HasDiskFailed { get; set; }

    /// <summary>The time before which the supervisor does not restart the node.</summary>
    public long DownUntil { get; set; }

    /// <summary>How long the node stays down after a crash that is triggered by a disk operation or a send.</summary>
    public long DownAfterCrash { get; set; }

    /// <summary>A pending fault that will kill the process just before a disk sync; null if there is none.</summary>
    public PlannedKill? Kill { get; set; }

    /// <summary>
    /// Whether the disk may have damage that the process has not noticed, so that a restart may lose data.
    /// </summary>
    public bool HasLatentDamage { get; set; }

    /// <summary>
    /// Whether an injected fault may have removed the last entries of the log in a way that the node cannot detect.
    /// </summary>
    public bool IsTailInDoubt { get; set; }

    /// <summary>
    /// The injected fault that may cause the node to lose data at its next start without detecting the loss; null if
    /// there is none.
    /// </summary>
    public FaultKind? UndetectedLoss { get; set; }

    /// <summary>Whether the wiped node must start as a joining node, because the initial voters have changed.</summary>
    public bool JoinsAnew { get; set; }

    /// <summary>Whether a fault has destroyed durable data, so that the node may refuse to start or to vote.</summary>
    public bool IsDamaged { get; set; }

    /// <summary>The error with which the damaged node refused to start; null if it has not refused.</summary>
    public string? Refusal { get; private set; }

    public bool IsRunning => Process is not null;

    /// <summary>
    /// The number of times that the node's data directory has been replaced. The simulated network drops frames that
    /// were sent before the latest replacement.
    /// </summary>
    public int Directory { get; set; }

    /// <summary>Whether dialling this address reaches the node.</summary>
    public bool IsAt(string address) => address == Address || IsAlsoAt?.Invoke(address) == true;

    /// <summary>Starts a process, unless one is running or the machine is not in use.</summary>
    public void Start()
    {
        if (Process is not null || !IsInUse)
        {
            return;
        }

        HasDiskFailed = false;
        _starts++;
        var process = new SimProcess(this, _environment);
        Process = process;
        try
        {
            process.Open(Options(process), _rng.Bits(), _rng.Bits() | 1);
            World.Trace(TraceKind.Started, NodeSlot, (ulong)_starts);
            if (!IsDamaged && !Disk.HasReadFailed && DamageFoundBy(process) is { } damage)
            {
                _environment.Violate(
                    "node", $"node {NodeSlot} finds damage although nothing durable was destroyed: {damage}");
            }
        }
        catch (Exception e) when (e is IOException or InvariantException)
        {
            // Process differs from process if a planned crash occurred during startup. The crash has then already
            // cleaned up.
            if (Process == process)
            {
                Ended(process, losesPower: false);
                Refuse(e);
            }
        }
    }

    /// <summary>Ends the process abruptly, optionally with a power loss.</summary>
    /// <param name="keeps">Which unsynced writes survive the power loss; null if only the process crashes.</param>
    public void Crash(CrashKeeps? keeps)
    {
        if (Process is { } process)
        {
            Ended(process, keeps is not null);
        }

        if (keeps is { } style)
        {
            Disk.LosePower(style);
        }
    }

    /// <summary>
    /// Crashes the node with a power loss. Called from the disk operation at which that fault was planned.
    /// </summary>
    public void CrashHere()
    {
        World.Injected.Add("crash.disk.operation");
        DownUntil = World.Now + DownAfterCrash;
        Crash((CrashKeeps)_environment.Settings.CrashKeeps);
    }

    /// <summary>Kills the process if a kill is planned before this sync.</summary>
    public void BeforeSync(string path)
    {
        if (!HasLatentDamage && Process is { IsOpen: true } && Kill?.StrikesAtSync(path) == true)
        {
            World.Injected.Add("kill.before.sync");
            Crash(keeps: null);
        }
    }

    /// <summary>
    /// If a planned kill has occurred, removes it and returns how many disk operations the restarted process may
    /// perform before the power fails. Returns 0 if no power loss is to occur during this start.
    /// </summary>
    public int TakePowerLoss()
    {
        if (Kill is not { HasTriggered: true } kill)
        {
            return 0;
        }

        Kill = null;
        return HasLatentDamage ? 0 : kill.RecoveryOperations;
    }

    /// <summary>Cancels any crash that is planned at a future disk operation or send.</summary>
    public void Disarm()
    {
        Kill = null;
        if (Process is { DiskHandle: { } disk } process)
        {
            disk.OperationsUntilCrash = 0;
            process.FramesUntilCrash = 0;
        }
    }

    /// <summary>Shuts the node down gracefully.</summary>
    public void StopGracefully()
    {
        if (Process is not { } process)
        {
            return;
        }

        // With a zero timeout, StopAsync does not wait for a leadership transfer, so it must complete synchronously.
        var stop = process.Kvorum.StopAsync(TimeSpan.Zero);
        if (!stop.IsCompleted)
        {
            _environment.Violate("node", $"node {NodeSlot} did not stop at once.");
        }

        if (Process == process)
        {
            Ended(process, losesPower: false);
        }
    }

    /// <summary>Handles a process that stopped itself, which is a violation unless a disk fault explains it.</summary>
    public void StoppedByItself(SimProcess process, Exception? reason)
    {
        if (Process != process)
        {
            return;
        }

        var isExpected = HasDiskFailed || IsDamaged;
        World.TraceText($"node {NodeSlot} stopped by itself: {reason?.Message}");
        Ended(process, losesPower: false);
        World.Injected.Add("node.stopped.itself");
        if (!isExpected || reason is InvariantException)
        {
            _environment.Violate("node", $"node {NodeSlot} stopped by itself: {reason}");
        }
    }

    /// <summary>Reports a request that failed with an unexpected exception.</summary>
    public void Unexpected(Exception? error) =>
        _environment.Violate("node", $"node {NodeSlot} answered with an unexpected failure: {error}");

    /// <summary>
    /// Describes any disk damage that the process found at startup; null if it found none. The node's status does not
    /// always show the damage: if a snapshot covers the damaged part of the log, startup repairs the log at once. So
    /// this also looks for log files that were moved to <c>wal.damaged</c>.
    /// </summary>
    private string? DamageFoundBy(SimProcess process) => process.Kvorum.Status.Damage ?? process.Kvorum.Status.Mending
        ?? Disk.Names.Keys.FirstOrDefault(path => path.Contains("/wal.damaged/", StringComparison.Ordinal));

    private void Ended(SimProcess process, bool losesPower)
    {
        Process = null;
        process.End();
        Disk.EndProcess();
        World.Trace(TraceKind.Stopped, NodeSlot, losesPower ? 1UL : 0);
        _environment.Network.ProcessEnded(NodeSlot);
        foreach (var observer in _environment.Observers)
        {
            observer.Stopped(NodeSlot, losesPower);
        }
    }

    private void Refuse(Exception reason)
    {
        World.TraceText($"node {NodeSlot} does not start: {reason.Message}");
        World.Injected.Add("node.refused.start");
        if (IsOldBuild && reason is DataDirectoryException { NeedsNewerBuild: true })
        {
            World.Injected.Add("upgrade.rollback.refused");
            IsOldBuild = false; // Simulate the operator installing the new build, as the error message advises.
            return;
        }

        if (HasDiskFailed)
        {
            return; // An injected disk error is temporary, so do not treat the failed start as permanent.
        }

        if (IsDamaged && reason is IOException)
        {
            Refusal = reason.Message;
            return;
        }

        _environment.Violate(
            "node", $"node {NodeSlot} does not start although nothing durable was destroyed: {reason}");
    }

    private NodeOptions Options(SimProcess process)
    {
        var settings = _environment.Settings;
        return new NodeOptions
        {
            Name = $"n{NodeSlot}",
            Node = (ulong)NodeSlot,
            ClusterId = Cluster,
            InitialMembers = Contacts,
            IsJoining = JoinsAnew || NodeSlot > settings.Voters,
            DataPath = DataPath,
            OwnerNote = $"process {_starts}",
            OpenEngine = SimEngine.Create,
            TickInterval = TimeSpan.FromMicroseconds(settings.TickMicroseconds),
            HeartbeatTicks = settings.HeartbeatTicks,
            ElectionTicks = settings.ElectionTicks,
            LeaderPriority = settings.PriorityOf(NodeSlot),
            SnapshotLogBytes = settings.SnapshotLogBytes,
            TrailingEntries = (ulong)settings.TrailingEntries,
            MemoryBytesMax = settings.MemoryBytesMax,
            EngineBytesMax = settings.QuotaBytes == 0
                ? long.MaxValue
                : settings.QuotaBytes * (8L + NodeSlot) / 8 * (_starts % 2 == 0 ? 16 : 1),
            WalSegmentBytes = settings.WalSegmentBytes,
            AppendEntriesMax = settings.AppendEntriesMax,
            InflightMessagesMax = settings.InflightMessagesMax,
            SnapshotChunkBytesMax = settings.SnapshotChunkBytesMax,
            SnapshotChunksInflightMax = settings.SnapshotChunksInflightMax,
            SessionIdleMax = TimeSpan.FromMicroseconds(settings.SessionIdle),
            LeaseCheckpointInterval = TimeSpan.FromMicroseconds(settings.LeaseCheckpoint),
            WatchRecentEventsMax = 64,
            WatchQueuedEventsMax = 8,
            DefersCommitNotices = settings.DefersCommitNotices && !IsOldBuild,
            ImpairedAfter = TimeSpan.FromMicroseconds(settings.TickMicroseconds * 3L * settings.ElectionTicks),
            Observer = process,
            SupportedVersion = IsOldBuild ? ClusterVersion.Initial : ClusterVersion.Latest,
        };
    }
}
