using Kvorum.Node;
using Kvorum.Raft;

namespace Kvorum.Simulator;

/// <summary>
/// Simulates the links between nodes, their connections, and the delay, loss and corruption of frames. As in the real
/// transport, each direction has its own connection, which the sender dials.
/// </summary>
internal sealed class SimNetwork
{
    /// <summary>The initial back-off between connection attempts, in microseconds.</summary>
    private const long DialPauseMin = 20_000;
    private const long DialPauseMax = 1_000_000;

    /// <summary>The minimum time before a node notices that a silent connection is dead.</summary>
    private const long SilenceMin = 1_000_000;
    private const long SilenceMax = 8_000_000;

    /// <summary>The cap on a heavy-tail delay. Later frames on the link wait behind the delayed one.</summary>
    private const long DelayMax = 5_000_000;

    private const long LateMin = 2_000_000;
    private const long LateMax = 60_000_000;

    private readonly SimWorld _world;
    private readonly SimSettings _settings;
    private readonly IReadOnlyList<WorldObserver> _observers;
    private readonly Link[,] _links;
    private readonly bool[,] _haveMet;
    private readonly bool _seesFrames;
    private readonly RandomSequence _clientRng;
    private SimNode[] _nodes = [];

    public SimNetwork(SimWorld world, SimSettings settings, IReadOnlyList<WorldObserver> observers, int nodes)
    {
        _world = world;
        _settings = settings;
        _observers = observers;
        _links = new Link[nodes + 1, nodes + 1];
        _haveMet = new bool[nodes + 1, nodes + 1];
        _clientRng = new RandomSequence(world.Rng, RandomStreamId.Network, 1);
        for (var from = 1; from <= nodes; from++)
        {
            for (var to = 1; to <= nodes; to++)
            {
                var entity = ((ulong)from << 32) | (uint)to;
                _links[from, to] = new Link(new RandomSequence(world.Rng, RandomStreamId.Network, entity))
                {
                    Distance = from % settings.Sites == to % settings.Sites ? 0 : settings.SiteDelay,
                };
            }
        }

        foreach (var observer in observers)
        {
            _seesFrames |= observer.SeesFrames;
        }

        ClientBlocked = new bool[nodes + 1];
    }

    /// <summary>For each node slot, whether clients are cut off from that node.</summary>
    public bool[] ClientBlocked { get; }

    /// <summary>The number of node slots used so far. Higher slots are reserved for nodes that join later.</summary>
    public int InUse { get; set; }

    /// <summary>
    /// Whether the settings' random message loss, reordering, duplication and heavy-tail delays are active.
    /// </summary>
    public bool HasNoise { get; set; } = true;

    public void SetNodes(SimNode[] nodes) => _nodes = nodes;

    /// <summary>
    /// Blocks or unblocks one direction of a link. Blocks are counted, because several faults may block the same link
    /// at once.
    /// </summary>
    /// <param name="isNoticed">
    /// Whether the connections over the blocked link may time out. If false, they stay half-open.
    /// </param>
    public void Block(int from, int to, bool isBlocked, bool isNoticed = true)
    {
        var link = _links[from, to];
        link.Blocks = Math.Max(0, link.Blocks + (isBlocked ? 1 : -1));
        if (!isBlocked || !isNoticed)
        {
            return;
        }

        // Blocking one direction silences both connections between the nodes. They time out after a random delay, or
        // sometimes stay half-open.
        if (link.Rng.Below(4) != 0)
        {
            var after = _world.Now + link.Rng.Between(SilenceMin, SilenceMax);
            _world.At(after, () => BreakSilent(from, to));
            _world.At(after + link.Rng.Between(0, 100_000), () => BreakSilent(to, from));
        }
    }

    public void HealAll()
    {
        foreach (var link in _links)
        {
            if (link is not null)
            {
                link.Blocks = 0;
                link.SlowUntil = 0;
                link.CorruptUntil = 0;
                link.LastArrival = 0;
            }
        }

        Array.Clear(ClientBlocked);
    }

    /// <summary>Whether two nodes have ever connected, and so have recorded each other's data directory.</summary>
    public bool HaveMet(int one, int other) => _haveMet[one, other] || _haveMet[other, one];

    public bool IsBlocked(int from, int to) => _links[from, to].Blocks > 0;

    /// <summary>Adds a random delay to the frames on a link, until the given time.</summary>
    public void Slow(int from, int to, long until, long extra)
    {
        _links[from, to].SlowUntil = until;
        _links[from, to].SlowExtra = extra;
    }

    /// <summary>Adds a fixed delay to one direction, in microseconds.</summary>
    public void SetDistance(int from, int to, int distance) => _links[from, to].Distance = distance;

    /// <summary>Corrupts some of the frames on a link, until the given time.</summary>
    public void Corrupt(int from, int to, long until) => _links[from, to].CorruptUntil = until;

    /// <summary>Starts dialling each of the given peers that the process is not dialling yet.</summary>
    public void ProcessBegan(SimProcess process, PeerGate gate, IReadOnlyList<ulong> peers)
    {
        foreach (var peer in peers)
        {
            var isNew = process.Transport is not { } transport || transport.Dialled.Add((int)peer);
            if ((int)peer != process.NodeSlot && (int)peer < _links.GetLength(0) && isNew)
            {
                var dial = new Dial(this, process, gate, (int)peer);
                _world.At(_world.Now + 100 + dial.Link.Rng.Below(2_000), dial);
            }
        }
    }

    /// <summary>Closes both connections between a process and a former peer.</summary>
    public void Close(SimProcess process, int peer)
    {
        foreach (var (from, to) in new[] { (process.NodeSlot, peer), (peer, process.NodeSlot) })
        {
            if (_links[from, to].Connection is { } connection
                && (connection.Dialler == process || connection.Listener == process))
            {
                Break(from, to, connection);
            }
        }
    }

    /// <summary>
    /// Breaks the outgoing connection to a peer whose address has changed. The incoming connection stays open.
    /// </summary>
    public void DialAnew(SimProcess process, int peer)
    {
        if (_links[process.NodeSlot, peer].Connection is { } connection && connection.Dialler == process)
        {
            Break(process.NodeSlot, peer, connection);
        }
    }

    /// <summary>
    /// Breaks the connections of a process that has ended. Peers notice quickly unless the link to them is blocked.
    /// </summary>
    public void ProcessEnded(int slot)
    {
        for (var other = 1; other < _nodes.Length + 1; other++)
        {
            if (other == slot)
            {
                continue;
            }

            var isHeard = !IsBlocked(slot, other);
            foreach (var (from, to) in new[] { (slot, other), (other, slot) })
            {
                var link = _links[from, to];
                if (link.Connection is not { } connection)
                {
                    continue;
                }

                Cut(connection, link);
                var after = isHeard ? 50 + link.Rng.Below(1_000) : link.Rng.Between(SilenceMin, SilenceMax);
                _world.At(_world.Now + link.Distance + after, () => Break(from, to, connection));
            }
        }
    }

    /// <summary>
    /// Sends a frame to a peer. The frame is dropped if there is no connection or the link is blocked.
    /// </summary>
    public void Send(SimProcess process, ulong peer, ReadOnlySpan<byte> frame)
    {
        var from = process.NodeSlot;
        var to = (int)peer;
        _world.Trace(TraceKind.Sent, from, peer, (ulong)frame.Length, Fingerprint(frame));
        var bytes = frame.ToArray();
        if (_seesFrames && MessageCodec.TryDecode(bytes, out var message, out _) && message is not null)
        {
            foreach (var observer in _observers)
            {
                observer.FrameSent(from, to, message, bytes);
            }
        }

        var link = _links[from, to];
        if (link.Connection is not { IsDead: false } connection || connection.Dialler != process)
        {
            return;
        }

        if (link.Blocks > 0)
        {
            _world.Injected.Add("net.blocked");
            foreach (var observer in _observers)
            {
                observer.Blocked(from, to);
            }

            return;
        }

        Carry(link, connection, bytes, process.Node.Speed.LinkExtra);
    }

    /// <summary>
    /// Returns a random network delay for a client's request or response; null if the message is lost.
    /// </summary>
    public long? ClientDelay(int node)
    {
        if (ClientBlocked[node] || (HasNoise && _clientRng.Hits(_settings.DropPerMillion / 4)))
        {
            return null;
        }

        return _settings.DelayMin + _clientRng.Exponential(_settings.DelayMean);
    }

    private static ulong Fingerprint(ReadOnlySpan<byte> frame)
    {
        ulong sum = 0;
        foreach (var value in frame.Length > 64 ? frame[..64] : frame)
        {
            sum = sum * 31 + value;
        }

        return sum;
    }

    private void Carry(Link link, Connection connection, byte[] frame, long extra)
    {
        var rng = link.Rng;
        var settings = _settings;
        if (link.CorruptUntil > _world.Now && rng.Below(20) == 0)
        {
            Damage(link, connection, frame);
            return;
        }

        var delay = settings.DelayMin + rng.Exponential(settings.DelayMean);
        if (link.SlowUntil > _world.Now)
        {
            delay += rng.Exponential(link.SlowExtra);
        }

        var isReordered = false;
        if (HasNoise)
        {
            if (rng.Hits(settings.DropPerMillion))
            {
                _world.Injected.Add("net.dropped");
                return;
            }

            if (rng.Hits(settings.HeavyTailPerMillion))
            {
                delay = Math.Min(DelayMax, delay * rng.Between(10, 1000));
                _world.Injected.Add("net.heavy.tail");
            }

            isReordered = rng.Hits(settings.ReorderPerMillion);
            if (isReordered)
            {
                delay += rng.Exponential(20 * settings.DelayMean);
                _world.Injected.Add("net.reordered");
            }

            Duplicate(connection, rng, frame, link.Distance + delay);
        }

        var at = Transmit(link, connection, frame.Length, link.Distance + extra + delay);
        if (!isReordered)
        {
            at = Math.Max(at, link.LastArrival);
            link.LastArrival = at;
        }

        _world.At(at, new Delivery(this, connection, frame, isLate: false));
    }

    /// <summary>
    /// Queues a frame on a link of limited bandwidth. The receiver is notified of partial progress, as on a real link.
    /// </summary>
    /// <returns>The time at which the frame's last byte arrives.</returns>
    private long Transmit(Link link, Connection connection, int bytes, long delay)
    {
        var rate = _settings.LinkBytesPerSecond;
        if (rate <= 0)
        {
            return _world.Now + delay;
        }

        var start = Math.Max(_world.Now, connection.BusyUntil);
        for (var sent = PeerGate.ProgressBytes; sent < bytes; sent += PeerGate.ProgressBytes)
        {
            var at = Math.Max(link.LastArrival, start + (sent * 1_000_000L / rate) + delay);
            _world.At(at, new Delivery(this, connection, frame: null, isLate: false));
        }

        connection.BusyUntil = start + (bytes * 1_000_000L / rate);
        return connection.BusyUntil + delay;
    }

    private void Duplicate(Connection connection, RandomSequence rng, byte[] frame, long delay)
    {
        if (rng.Hits(_settings.DuplicatePerMillion))
        {
            _world.Injected.Add("net.duplicated");
            _world.At(
                _world.Now + delay + rng.Exponential(2 * _settings.DelayMean),
                new Delivery(this, connection, frame, isLate: false));
        }

        if (rng.Hits(_settings.LateDuplicatePerMillion))
        {
            _world.Injected.Add("net.duplicated.late");
            _world.At(
                _world.Now + rng.Between(LateMin, LateMax), new Delivery(this, connection, frame, isLate: true));
        }
    }

    /// <summary>
    /// Simulates a corrupt frame, which the checksum or the decoder rejects. The connection then closes.
    /// </summary>
    private void Damage(Link link, Connection connection, byte[] frame)
    {
        _world.Injected.Add("net.corrupted");
        var at = _world.Now + link.Distance + _settings.DelayMin;
        if (link.Rng.Below(2) == 0)
        {
            var cut = frame.AsSpan(0, link.Rng.Below(frame.Length)).ToArray();
            _world.At(at, new Delivery(this, connection, cut, isLate: false));
        }

        _world.At(at + 1, () => Break(connection.Dialler.NodeSlot, connection.Listener.NodeSlot, connection));
    }

    private void BreakSilent(int from, int to)
    {
        if ((IsBlocked(from, to) || IsBlocked(to, from)) && _links[from, to].Connection is { } connection)
        {
            Break(from, to, connection);
        }
    }

    private void Break(int from, int to, Connection connection)
    {
        var link = _links[from, to];
        if (link.Connection != connection)
        {
            return;
        }

        Cut(connection, link);
        link.Connection = null;
        _world.Trace(TraceKind.Connection, from, (ulong)to, 0);
        NotifyChange(from, to);
        NotifyChange(to, from);
    }

    /// <summary>Marks a connection as dead, and schedules a reconnect by the node that dialled it.</summary>
    private void Cut(Connection connection, Link link)
    {
        if (!connection.IsDead)
        {
            connection.IsDead = true;
            _world.At(_world.Now + link.Rng.Below((int)DialPauseMin), connection.Dial);
        }
    }

    /// <summary>
    /// Notifies a node if a peer has become connected or disconnected. Connected means that both directions work.
    /// </summary>
    private void NotifyChange(int node, int peer)
    {
        if (_nodes[node - 1].Process is not { IsOpen: true, IsAlive: true } process)
        {
            return;
        }

        var speaks = _links[node, peer].Connection is { IsDead: false } outgoing && outgoing.Dialler == process;
        var hears = _links[peer, node].Connection is { IsDead: false } incoming && incoming.Listener == process;
        var link = _links[node, peer];
        var isUp = speaks && hears;
        var wasUp = link.NotifiedProcess == process && link.IsReportedUp;
        if (isUp != wasUp)
        {
            link.NotifiedProcess = process;
            link.IsReportedUp = isUp;
            _world.At(_world.Now, new ConnectionChange(process, (ulong)peer, isUp));
        }
    }

    /// <summary>One direction between two nodes.</summary>
    private sealed class Link(RandomSequence rng)
    {
        public RandomSequence Rng => rng;

        public int Distance;
        public int Blocks;
        public long LastArrival;
        public long SlowUntil;
        public long SlowExtra;
        public long CorruptUntil;
        public Connection? Connection;
        public SimProcess? NotifiedProcess;
        public bool IsReportedUp;
    }

    /// <summary>A connection that one process has dialled to send frames to another.</summary>
    private sealed class Connection(Dial dial, SimProcess dialler, SimProcess listener)
    {
        /// <summary>
        /// The event that reconnects after a failure. It is not scheduled while the connection works.
        /// </summary>
        public Dial Dial => dial;

        public SimProcess Dialler => dialler;

        public SimProcess Listener => listener;

        public int DiallerDirectory { get; } = dialler.Node.Directory;

        public int ListenerDirectory { get; } = listener.Node.Directory;

        public bool IsDead;
        public long BusyUntil;
    }

    private sealed class ConnectionChange(SimProcess process, ulong peer, bool isUp) : ProcessEvent(process)
    {
        protected override void Execute()
        {
            Process.World.Trace(TraceKind.Connection, Process.NodeSlot, peer, isUp ? 2UL : 1);
            if (isUp)
            {
                Process.Transport?.Gate.Connected(peer);
            }
            else
            {
                Process.Transport?.Gate.Lost(peer);
            }
        }
    }

    /// <summary>
    /// Delivers a frame to the process it was sent to. A late duplicate may reach a restarted process instead.
    /// </summary>
    /// <param name="frame">The frame; null to report only that another part of a frame has arrived.</param>
    private sealed class Delivery(SimNetwork network, Connection connection, byte[]? frame, bool isLate) : SimEvent
    {
        public override void Run()
        {
            var node = connection.Listener.Node;
            var process = node.Process;
            if (process is not { IsOpen: true } || (process != connection.Listener && !isLate))
            {
                return;
            }

            if (node.Directory != connection.ListenerDirectory
                || connection.Dialler.Node.Directory != connection.DiallerDirectory)
            {
                return; // Drop the frame, because the sender's or the receiver's data directory has been replaced.
            }

            var from = connection.Dialler.NodeSlot;
            if (isLate && (!network.HasNoise || network.IsBlocked(from, node.NodeSlot)))
            {
                // Drop a delayed duplicate of a frame if the link is blocked or the network faults have been healed.
                // Otherwise old heartbeats from an isolated or dead leader would keep delaying elections.
                return;
            }

            if (node.PausedUntil > network._world.Now)
            {
                node.Park(this);
                return;
            }

            if (frame is null)
            {
                process.Transport?.Gate.Progress((ulong)from);
                return;
            }

            network._world.Trace(TraceKind.Delivered, node.NodeSlot, (ulong)from, (ulong)frame.Length);
            if (process.Transport is { IsStopped: false } transport && !transport.Gate.Receive((ulong)from, frame))
            {
                network.Break(from, node.NodeSlot, connection);
            }

            process.AfterWork();
        }
    }

    /// <summary>
    /// Dials a peer with back-off until it connects, and again after each disconnect while the process lives.
    /// </summary>
    private sealed class Dial(SimNetwork network, SimProcess process, PeerGate gate, int peer) : ProcessEvent(process)
    {
        private long _pause = DialPauseMin;

        public Link Link => network._links[Process.NodeSlot, peer];

        protected override void Execute()
        {
            if (Process.Transport is not { IsStopped: false } transport || !transport.IsPeer(peer))
            {
                Process.Transport?.Dialled.Remove(peer);
                return;
            }

            if (TryConnect())
            {
                _pause = DialPauseMin;
                return;
            }

            _pause = Math.Min(_pause * 2, DialPauseMax);
            var world = network._world;
            world.At(world.Now + _pause / 2 + Link.Rng.Below((int)_pause / 2), this);
        }

        private bool TryConnect()
        {
            var from = Process.NodeSlot;
            if (network.IsBlocked(from, peer) || network.IsBlocked(peer, from))
            {
                return false;
            }

            var node = network._nodes[peer - 1];
            if (!node.IsAt(Process.Transport!.AddressOf(peer))) // Execute has checked that Transport is not null.
            {
                network._world.Injected.Add("net.peer.is.elsewhere");
                return false;
            }

            if (node.PausedUntil > network._world.Now || node.Process is not { IsOpen: true } listener
                || listener.Transport is not { IsStopped: false } transport)
            {
                return false;
            }

            // Each side checks the other's handshake message. The check may write to disk, which can trigger a crash
            // that the simulation has planned. So also verify afterwards that the checking process is still alive.
            if (transport.Gate.Judge(gate.HelloTo((ulong)peer)) is not null || !listener.IsAlive
                || gate.Judge(transport.Gate.HelloTo((ulong)from)) is not null || !Process.IsAlive)
            {
                network._world.Injected.Add("net.refused");
                listener.AfterWork();
                return false;
            }

            network._haveMet[from, peer] = true;
            Link.Connection = new Connection(this, Process, listener);
            network._world.Trace(TraceKind.Connection, from, (ulong)peer, 3);
            network.NotifyChange(from, peer);
            network.NotifyChange(peer, from);
            listener.AfterWork();
            return true;
        }
    }
}
