using Kvorum.Kv;
using Kvorum.Node;
using Kvorum.Raft;
using Kvorum.Storage;

namespace Kvorum.Simulator;

/// <summary>The nodes of a run, their network, and what else they need of the world around them.</summary>
internal sealed class SimSurroundings
{
    /// <param name="places">How many nodes there can be; the first voters are in use.</param>
    public SimSurroundings(
        SimWorld world, SimSettings settings, List<WorldObserver> observers, Action<string, string> violate, int places)
    {
        (World, Settings, Observers, Violate) = (world, settings, observers, violate);
        observers.ForEach(observer => observer.Attach(world, violate));
        Network = new SimNetwork(world, settings, observers, places) { InUse = settings.Voters };
        Nodes = [.. Enumerable.Range(1, places).Select(place => new SimNode(this, place, settings.Voters))];
        Network.Place(Nodes);
    }

    public SimWorld World { get; }

    public SimSettings Settings { get; }

    public SimNetwork Network { get; }

    public SimNode[] Nodes { get; }

    public List<WorldObserver> Observers { get; }

    /// <summary>A node ended in a way nothing accounts for.</summary>
    public Action<string, string> Violate { get; }
}

/// <summary>A machine: its disk, its clock, and the process that runs on it, if any.</summary>
internal sealed class SimNode
{
    private const ulong Cluster = 0xC1;
    private const string DataPath = "/data";

    private readonly SimSurroundings _around;
    private readonly ChanceSource _chance;
    private readonly List<SimEvent> _parked = [];
    private long _pausedUntil;
    private int _starts;

    public SimNode(SimSurroundings around, int place, int voters)
    {
        _around = around;
        Place = place;
        Contacts = [.. Enumerable.Range(1, voters).Select(voter => new MemberAddress((ulong)voter, "", "", []))];
        IsInUse = place <= voters;
        IsOldBuild = place > around.Settings.NewBuilds;
        _chance = new ChanceSource(around.World.Chance, ChanceStream.Node, (ulong)place);
        Disk = new SimDisk(around.World, place);
        Clock = new SimClock(around.World);
        Speed = new NodeSpeed(around.World, around.Settings, place);
        var drift = around.Settings.ClockDriftPerMillion;
        Clock.Drift(place % 2 == 0 ? drift : -drift);
    }

    /// <summary>From 1; its Raft id too.</summary>
    public int Place { get; }

    public SimWorld World => _around.World;

    public SimDisk Disk { get; }

    public SimClock Clock { get; }

    public NodeSpeed Speed { get; }

    /// <summary>The voters of the initial cluster; for a node that joins, those when it came.</summary>
    public IReadOnlyList<MemberAddress> Contacts { get; set; }

    /// <summary>Where it listens for its peers; empty: where the settings of all say.</summary>
    public string Address { get; set; } = "";

    /// <summary>Where else it listens, when an operator made sure that it is found.</summary>
    public Func<string, bool>? IsAlsoAt { get; set; }

    /// <summary>Else it waits for the day it is needed, or was removed and taken away.</summary>
    public bool IsInUse { get; set; }

    /// <summary>The installed build supports only the initial cluster version.</summary>
    public bool IsOldBuild { get; set; }

    /// <summary>It accepted an operator's request to finalize the upgrade.</summary>
    public bool HasFinalized { get; set; }

    /// <summary>It is running, on a directory that old builds cannot open.</summary>
    public bool IsFenced =>
        Process is { IsOpen: true } process && process.Kvorum.Versions.Required > ClusterVersion.Initial;

    /// <summary>Null while no process runs.</summary>
    public SimProcess? Process { get; private set; }

    /// <summary>Nothing happens in the process before this moment; a past one ends a pause at once.</summary>
    public long PausedUntil
    {
        get => _pausedUntil;
        set
        {
            _pausedUntil = value;
            World.At(value, EndPause);
        }
    }

    /// <summary>What would happen now, happens when the pause ends, whenever that is.</summary>
    public void Park(SimEvent happening) => _parked.Add(happening);

    private void EndPause()
    {
        if (_pausedUntil > World.Now)
        {
            return; // It was made longer.
        }

        foreach (var happening in _parked)
        {
            World.At(World.Now, happening);
        }

        _parked.Clear();
    }

    /// <summary>The disk failed an operation since the process started, so that its end is no surprise.</summary>
    public bool HasDiskFailed { get; set; }

    /// <summary>Nobody starts it before this moment.</summary>
    public long DownUntil { get; set; }

    /// <summary>How long it stays down after a crash that is armed.</summary>
    public long DownAfterCrash { get; set; }

    /// <summary>Null when none is planned.</summary>
    public PlannedKill? Kill { get; set; }

    /// <summary>Its disk is not what the process believes: its end must be chosen with care.</summary>
    public bool IsPoisoned { get; set; }

    /// <summary>A fault may take the end of its log away in a way that nobody can see.</summary>
    public bool IsTailInDoubt { get; set; }

    /// <summary>The kind of such a fault, while its next start may find less than it had.</summary>
    public FaultKind? UndetectedLoss { get; set; }

    /// <summary>A new directory is for a node that joins: the initial cluster is not what it was.</summary>
    public bool JoinsAnew { get; set; }

    /// <summary>A fault destroyed something durable: refusing to start, or not voting, is right.</summary>
    public bool IsDamaged { get; set; }

    /// <summary>It refused to start because of what was destroyed, and said so.</summary>
    public string? Refusal { get; private set; }

    /// <summary>Its clients' requests reach it.</summary>
    public bool IsRunning => Process is not null;

    /// <summary>Rises when the data directory is another one: what was sent to the one before is for nobody.</summary>
    public int Directory { get; set; }

    /// <summary>Whether it is found by who dials this address.</summary>
    public bool IsAt(string address) => address == Address || IsAlsoAt?.Invoke(address) == true;

    /// <summary>Starts a process. Without effect while one runs, and while the machine is not in use.</summary>
    public void Start()
    {
        if (Process is not null || !IsInUse)
        {
            return;
        }

        HasDiskFailed = false;
        _starts++;
        var process = new SimProcess(this, _around);
        Process = process;
        try
        {
            process.Open(Options(process), _chance.Bits(), _chance.Bits() | 1);
            World.Trace(TraceKind.Started, Place, (ulong)_starts);
            if (!IsDamaged && !Disk.HasReadFailed && DamageFoundBy(process) is { } damage)
            {
                _around.Violate("node", $"node {Place} finds damage although nothing durable was destroyed: {damage}");
            }
        }
        catch (Exception e) when (e is IOException or InvariantException)
        {
            // A process that ended within its own start has been dealt with.
            if (Process == process)
            {
                Ended(process, losesPower: false);
                Refuse(e);
            }
        }
    }

    /// <summary>The process is gone, without a word.</summary>
    /// <param name="keeps">What the medium keeps of unsynced writes; null: the operating system lives on.</param>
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

    /// <summary>The planned end within an operation of the disk: the power fails.</summary>
    public void CrashHere()
    {
        World.Injected.Add("crash.disk.operation");
        DownUntil = World.Now + DownAfterCrash;
        Crash((CrashKeeps)_around.Settings.CrashKeeps);
    }

    /// <summary>A sync is about to begin: the planned kill may come first.</summary>
    public void BeforeSync(string path)
    {
        if (!IsPoisoned && Process is { IsOpen: true } && Kill?.StrikesAtSync(path) == true)
        {
            World.Injected.Add("kill.before.sync");
            Crash(keeps: null);
        }
    }

    /// <summary>The disk operation of a starting process at which the power fails; 0 for none.</summary>
    public int TakePowerLoss()
    {
        if (Kill is not { HasStruck: true } kill)
        {
            return 0;
        }

        Kill = null;
        return IsPoisoned ? 0 : kill.RecoveryOperations;
    }

    /// <summary>A planned end within an operation does not come any more.</summary>
    public void Disarm()
    {
        Kill = null;
        if (Process is { DiskHandle: { } disk } process)
        {
            disk.OperationsUntilCrash = 0;
            process.FramesUntilCrash = 0;
        }
    }

    /// <summary>Stops as an operator would: everything closed in order.</summary>
    public void StopInOrder()
    {
        if (Process is not { } process)
        {
            return;
        }

        // Nothing in it waits: without a hand-over every part is done when the call returns.
        var stop = process.Kvorum.StopAsync(TimeSpan.Zero);
        if (!stop.IsCompleted)
        {
            _around.Violate("node", $"node {Place} did not stop at once.");
        }

        if (Process == process)
        {
            Ended(process, losesPower: false);
        }
    }

    /// <summary>The process stopped by itself.</summary>
    public void StoppedByItself(SimProcess process, Exception? reason)
    {
        if (Process != process)
        {
            return;
        }

        var isExpected = HasDiskFailed || IsDamaged;
        World.Say($"node {Place} stopped by itself: {reason?.Message}");
        Ended(process, losesPower: false);
        World.Injected.Add("node.stopped.itself");
        if (!isExpected || reason is InvariantException)
        {
            _around.Violate("node", $"node {Place} stopped by itself: {reason}");
        }
    }

    /// <summary>The node answered with what is neither a result nor an expected failure.</summary>
    public void Unexpected(Exception? error) =>
        _around.Violate("node", $"node {Place} answered with an unexpected failure: {error}");

    /// <summary>A log that a snapshot covers is mended within the start, and only its old files tell.</summary>
    private string? DamageFoundBy(SimProcess process) => process.Kvorum.Status.Damage ?? process.Kvorum.Status.Mending
        ?? Disk.Names.Keys.FirstOrDefault(path => path.Contains("/wal.damaged/", StringComparison.Ordinal));

    private void Ended(SimProcess process, bool losesPower)
    {
        Process = null;
        process.End();
        Disk.EndProcess();
        World.Trace(TraceKind.Stopped, Place, losesPower ? 1UL : 0);
        _around.Network.ProcessEnded(Place);
        foreach (var observer in _around.Observers)
        {
            observer.Stopped(Place, losesPower);
        }
    }

    private void Refuse(Exception reason)
    {
        World.Say($"node {Place} does not start: {reason.Message}");
        World.Injected.Add("node.refused.start");
        if (IsOldBuild && reason is DataDirectoryException { NeedsNewerBuild: true })
        {
            World.Injected.Add("upgrade.rollback.refused");
            IsOldBuild = false; // The operator follows the message.
            return;
        }

        if (HasDiskFailed)
        {
            return; // For the moment: the disk may do better later.
        }

        if (IsDamaged && reason is IOException)
        {
            Refusal = reason.Message;
            return;
        }

        _around.Violate("node", $"node {Place} does not start although nothing durable was destroyed: {reason}");
    }

    private NodeOptions Options(SimProcess process)
    {
        var settings = _around.Settings;
        return new NodeOptions
        {
            Name = $"n{Place}",
            Node = (ulong)Place,
            ClusterId = Cluster,
            InitialMembers = Contacts,
            IsJoining = JoinsAnew || Place > settings.Voters,
            DataPath = DataPath,
            OwnerNote = $"process {_starts}",
            OpenEngine = SimEngine.Create,
            TickInterval = TimeSpan.FromMicroseconds(settings.TickMicroseconds),
            HeartbeatTicks = settings.HeartbeatTicks,
            ElectionTicks = settings.ElectionTicks,
            LeaderPriority = settings.PriorityOf(Place),
            SnapshotLogBytes = settings.SnapshotLogBytes,
            TrailingEntries = (ulong)settings.TrailingEntries,
            MemoryBytesMax = settings.MemoryBytesMax,
            EngineBytesMax = settings.QuotaBytes == 0
                ? long.MaxValue
                : settings.QuotaBytes * (8L + Place) / 8 * (_starts % 2 == 0 ? 16 : 1),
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
