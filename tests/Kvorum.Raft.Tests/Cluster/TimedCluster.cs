namespace Kvorum.Raft.Tests;

/// <summary>Voters with default timers, on links and disks that take virtual time. Times are in milliseconds.</summary>
internal sealed class TimedCluster
{
    private const double TickTime = 10;
    private const double WaitMax = 60_000;

    private readonly PriorityQueue<Action, (double Time, long Order)> _events = new();
    private readonly Dictionary<(Machine From, Machine To), double> _lastArrivals = [];
    private readonly Random _random;
    private readonly double _roundTrip;
    private readonly double _sync;
    private double _now;
    private long _order;
    private Term _committedTerm;

    /// <summary>Returns once a leader has been in office for a second.</summary>
    /// <param name="lastCampaignsLate">Whether the node with the largest id, which wins ties, has priority 0.</param>
    public TimedCluster(int seed, int voters, double roundTrip, double sync, bool lastCampaignsLate = false)
    {
        (_random, _roundTrip, _sync) = (new Random(seed), roundTrip, sync);
        var ids = Enumerable.Range(1, voters).Select(id => new NodeId((ulong)id)).ToList();
        var empty = new RecoveredState(
            new(Term.Zero, null), EntryId.Start, null, LogIndex.Zero, new Membership(ids, []), [], true, []);
        Machines = ids.ConvertAll(id => new Machine(new RaftNode(OptionsOf(id), empty)));
        foreach (var machine in Machines)
        {
            ids.ForEach(id => Step(machine, new ConnectionMade(id)));
            At(_random.NextDouble() * TickTime, () => TickForever(machine));
        }

        RunUntilNewLeaderCommits();
        Run(1_000 + _random.Next(100));

        RaftOptions OptionsOf(NodeId id) => new()
        {
            Node = id,
            Group = new GroupId(1),
            Seed = (ulong)_random.NextInt64(),
            CampaignsLate = lastCampaignsLate && id == ids[^1],
        };
    }

    public List<Machine> Machines { get; }

    public Machine Leader => Machines.Where(one => one.Raft.Role is Role.Leader).MaxBy(one => one.Raft.Term.Value)!;

    /// <summary>The follower that wins ties.</summary>
    public Machine LastFollower => Machines.FindLast(one => one != Leader)!;

    /// <summary>Stops a machine and closes its connections.</summary>
    public void Kill(Machine machine)
    {
        Machines.ForEach(other => Deliver(machine, other, new ConnectionLost(machine.Raft.Node)));
        machine.IsFrozen = true;
    }

    public double RunUntilNewLeaderCommits()
    {
        var before = _committedTerm;
        return RunUntil(() => _committedTerm > before);
    }

    public void Run(double time)
    {
        var end = _now + time;
        RunUntil(() => _now >= end);
    }

    /// <returns>The time that it took.</returns>
    public double RunUntil(Func<bool> holds)
    {
        var start = _now;
        while (!holds() && _events.TryDequeue(out var action, out var due))
        {
            Assert.True(due.Time - start < WaitMax, "The condition did not hold within a minute.");
            _now = due.Time;
            action();
        }

        return _now - start;
    }

    private void At(double time, Action action) => _events.Enqueue(action, (Math.Max(time, _now), _order++));

    private double Vary(double time, double share) => time * (1 + (share * ((2 * _random.NextDouble()) - 1)));

    private void TickForever(Machine machine)
    {
        Step(machine, Tick.Instance);
        At(_now + TickTime, () => TickForever(machine));
    }

    private void Send(Machine from, Message message) =>
        Deliver(from, Machines[(int)message.To.Value - 1], new Receive(message));

    private void Deliver(Machine from, Machine to, Input input)
    {
        if (from is { IsFrozen: false, Sends: true } && to.Receives)
        {
            var arrival = Math.Max(_lastArrivals.GetValueOrDefault((from, to)), _now + Vary(_roundTrip / 2, 0.1));
            _lastArrivals[(from, to)] = arrival;
            At(arrival, () => Step(to, input));
        }
    }

    private void Step(Machine machine, Input input)
    {
        if (machine.IsFrozen)
        {
            return;
        }

        var effects = machine.Raft.Step(input);
        if (effects.Write is var write && write != WriteId.None)
        {
            // A write joins a sync that has not begun yet.
            if (machine.Sync.Start <= _now)
            {
                var start = Math.Max(_now, machine.Sync.End);
                machine.Sync = (start, start + Vary(_sync, 0.5));
            }

            At(machine.Sync.End, () => Step(machine, new Persisted(write)));
        }

        foreach (var message in effects.Send)
        {
            Send(machine, message);
        }

        foreach (var message in effects.SendAfterSync)
        {
            At(machine.Sync.End, () => Send(machine, message));
        }

        if (effects.Apply is [.., { Id: var last }])
        {
            _committedTerm = last.Term > _committedTerm ? last.Term : _committedTerm;
            At(_now, () => Step(machine, new Applied(last.Index)));
        }
    }

    internal sealed class Machine(RaftNode raft)
    {
        public RaftNode Raft => raft;

        public bool IsFrozen { get; set; }

        public bool Sends { get; set; } = true;

        public bool Receives { get; set; } = true;

        public (double Start, double End) Sync { get; set; }
    }
}
