using System.Text.Json;
using Kvorum.Node;
using Kvorum.Server.Features;
using Kvorum.Server.Http;
using Kvorum.Server.Jobs;
using Kvorum.Server.Requests;
using Kvorum.Server.Security;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Logging;

namespace Kvorum.Server.Lab;

/// <summary>
/// Fault injection on one node: tracks the faults of the whole cluster, and applies those that affect this node and its
/// links.
/// </summary>
internal sealed class FaultLab : ILab
{
    private readonly ILogger _logger;
    private readonly TimeProvider _time;
    private readonly LogThrottle _refusals;
    private readonly FaultRecorder _recorder;
    private readonly ITimer _maintenance;
    private readonly Lock _lock = new();
    private volatile FaultyTransport? _transport;
    private volatile ServerContext? _context;
    private volatile LabNode? _node;
    private FaultGossip? _gossip;

    /// <summary>The members' names at the last maintenance.</summary>
    private string[] _members = [];

    public FaultLab(
        LabOptions options, string name, Recording recording, JobRunner jobs, ILogger logger, TimeProvider time)
    {
        Options = options;
        Owner = new ProcessOwner(Options.AskOwner, name);
        Name = name;
        Jobs = jobs;
        Disk = new FaultyDisk(time);
        Clock = new SkewedClock(time);
        _logger = logger;
        _time = time;
        _refusals = new LogThrottle(time);
        _recorder = new FaultRecorder(name, recording);
        Faults = new FaultRegistry(
            name, jobs.ClockFor(Job.LabExpiry), Apply, expired => StartAction(() => OnExpiredAsync(expired)));
        _maintenance = jobs.ClockFor(Job.LabUpkeep).CreateTimer(
            static lab => ((FaultLab)lab!).RunMaintenance(), this, LabLimits.MaintenanceInterval,
            LabLimits.MaintenanceInterval);
        logger.HasLab(Options.IsOpenToRemote ? "anyone who can reach its client port" : "anyone on this machine");
    }

    public LabOptions Options { get; }

    public ProcessOwner Owner { get; }

    /// <summary>This node's name.</summary>
    public string Name { get; }

    public JobRunner Jobs { get; }

    public FaultRegistry Faults { get; }

    public FaultyDisk Disk { get; }

    public SkewedClock Clock { get; }

    public FaultGossip Gossip => _gossip ?? throw new InvalidOperationException("The lab has not started.");

    public LabNode Node => _node ?? throw new InvalidOperationException("The lab has not started.");

    NodeLab ILab.Disk => Disk.Lab;

    TimeProvider ILab.Clock => Clock;

    Task ILab.Stopped => Node.Stopped;

    /// <summary>The sorted names of all nodes, including this one.</summary>
    public IReadOnlyList<string> Names
    {
        get
        {
            var context = Context;
            var members = context.Status.Members;
            return members.Count == 0
                ? [.. context.Members.Initial.Select(member => member.Name).Order(StringComparer.Ordinal)]
                : [.. members.Select(member => context.Members.NameOf(member.Node)).Order(StringComparer.Ordinal)];
        }
    }

    public IEnumerable<string> Others => Names.Where(name => name != Name);

    /// <summary>Whether the active faults allow this node's Raft to run.</summary>
    public bool LetsNodeRun => !OfThisNode().Any(
        fault => fault.Kind == FaultKind.Stop || (fault.Kind == FaultKind.FailingDisk && Disk.HasFailed));

    private ServerContext Context => _context ?? throw new InvalidOperationException("The lab has not started.");

    /// <summary>The names after a quorum has confirmed that this node's membership is current.</summary>
    public async Task<IReadOnlyList<string>> ReadNamesAsync(CancellationToken cancel)
    {
        await Context.Gate.ConfirmCurrentAsync(Context.Gate.Timeout, cancel).ConfigureAwait(false);
        return Names;
    }

    public ITransport Wrap(ITransport transport) =>
        _transport = new FaultyTransport(transport, this, Jobs.ClockFor(Job.LabDelay));

    public RestRoute[] Routes() => new LabRoutes(this, new Origins(Context), Context.NewMemberClient()).Routes();

    public Task<bool> LeaveAsync() => Node.LeaveAsync();

    public void Begin(ServerContext context, INodeHost host)
    {
        _node = new LabNode(this, host, context, _logger);
        _context = context;
        _gossip = new FaultGossip(this, context.NewMemberClient(), _logger, _time);
    }

    /// <summary>Serializes this node's state and all known faults, to send to another node.</summary>
    public byte[] SerializeState() => LabJson.ToBytes(new LabState(
        Name, Environment.ProcessId, IsRunning, _time.GetUtcNow(),
        [.. Faults.All.Select(fault => FaultJson.ReportOf(fault) with { Ended = fault.HasEnded })]));

    /// <summary>
    /// Merges the faults from another node's <see cref="SerializeState"/>. Returns true if anything changed.
    /// </summary>
    /// <exception cref="ProblemException">The JSON is not a valid list of faults.</exception>
    public bool Merge(JsonElement state) => Faults.Merge(FaultJson.ReadState(state, _time.GetUtcNow()));

    public NodeView Self() =>
        new(Name, Context.Members.ClientUrlOf(Context.Members.Self.Node), Environment.ProcessId, IsUp: true, IsRunning);

    /// <summary>The URL at which this node reaches another node's client port; null if unknown.</summary>
    public string? UrlOf(string name) => NodeOf(name) is { } node ? Context.Members.ClientUrlBetweenNodes(node) : null;

    /// <summary>A node's client URL as shown to the user.</summary>
    public string? ShownUrlOf(string name, HttpRequest request) =>
        NodeOf(name) is { } node ? Context.Members.ClientUrlOf(node, request) : null;

    /// <summary>
    /// Ends the matching faults. If they paused or killed any nodes, asks the supervisor of the node processes
    /// (<c>ProcessOwner</c>) to resume or restart those nodes.
    /// </summary>
    public async Task<(IReadOnlyList<Fault> Ended, NodeView[] Others)> EndAsync(Func<Fault, bool> applies)
    {
        var ended = Faults.End(applies);
        UndoPauses(ended); // Resume paused nodes first, so that they receive the update.
        var others = await Gossip.NotifyAllAsync(LabLimits.NotifyTimeout).ConfigureAwait(false);
        UndoKills(ended, others);
        return (ended, others);
    }

    /// <summary>Ends the matching faults for one node, and notifies the other nodes.</summary>
    public Task<NodeView[]> ReleaseAsync(string node, Func<Fault, bool> applies)
    {
        Faults.Release(node, applies);
        return Gossip.NotifyAllAsync(LabLimits.NotifyTimeout);
    }

    /// <summary>Ends all faults, including those that only other nodes know of.</summary>
    public async Task<(IReadOnlyList<Fault> Ended, NodeView[] Others)> HealAsync()
    {
        var (ended, others) = await EndAsync(_ => true).ConfigureAwait(false);
        for (var round = 1; round < LabLimits.HealRoundsMax && Faults.Active.Any(); round++)
        {
            (var more, others) = await EndAsync(_ => true).ConfigureAwait(false);
            ended = [.. ended, .. more];
        }

        return (ended, others);
    }

    /// <summary>Waits briefly until this node's Raft has stopped or started as the faults require.</summary>
    public async Task SettleAsync()
    {
        try
        {
            await Node.ApplyFaultsAsync().WaitAsync(LabLimits.SettleMax, _time).ConfigureAwait(false);
        }
        catch (TimeoutException)
        {
            // Stop waiting: a node with a large data directory can take longer to start. Its status shows when it is
            // ready.
        }
    }

    /// <summary>
    /// Starts an election by making this node's election timer expire. Returns false if the node is the leader or is
    /// stopped; <paramref name="role"/> then describes which of the two applies.
    /// </summary>
    public bool Campaign(bool skipsPreVote, out string role)
    {
        var now = Context.Status.Role;
        role = now is NodeRole.Leader ? "the leader" : "a stopped node";
        if (now is NodeRole.Leader or NodeRole.Stopped)
        {
            return false;
        }

        Node.Campaign(skipsPreVote);
        return true;
    }

    /// <summary>
    /// Whether to log that another node rejected a fault update. False if the same reason was logged recently.
    /// </summary>
    public bool IsWorthLogging(string reason) => _refusals.IsWorthLogging(reason);

    /// <summary>Returns the combined effect of the active faults on messages to and from a peer.</summary>
    public (LinkRule To, LinkRule From) RulesOf(ulong node)
    {
        if (_context is not { } context)
        {
            return (LinkRule.Free, LinkRule.Free); // The lab has not started yet.
        }

        var peer = context.Members.NameOf(node);
        return (LinkRule.Of(Faults.Active, Name, peer), LinkRule.Of(Faults.Active, peer, Name));
    }

    /// <summary>Ends a drop-next fault that has dropped all its messages.</summary>
    public void OnDroppedAll(Fault fault) => StartAction(() => Task.Run(() => EndAsync(fault.IsSame)));

    public void StartAction(Func<Task> action) => _ = Jobs.RunOnceAsync(Job.LabAction, action);

    public void Dispose()
    {
        _maintenance.Dispose();
        _gossip?.Dispose();
        _node?.Dispose();
        Faults.Dispose();
    }

    private bool IsRunning => Context.Status.Role is not NodeRole.Stopped;

    private ulong? NodeOf(string name)
    {
        var context = Context;
        foreach (var member in context.Status.Members)
        {
            if (context.Members.NameOf(member.Node) == name)
            {
                return member.Node;
            }
        }

        return context.Members.Initial.FirstOrDefault(member => member.Name == name)?.Node;
    }

    private IEnumerable<Fault> OfThisNode() => Faults.Active.Where(fault => fault.Nodes.Contains(Name));

    /// <summary>Applies the active faults to this node and its links.</summary>
    private void Apply()
    {
        lock (_lock)
        {
            if (_node is { IsClosed: true })
            {
                return; // The server is stopping, and its final syncs need a healthy disk.
            }

            _transport?.ApplyFaults();
            Clock.Factor = OfThisNode().Where(fault => fault.Kind == FaultKind.Clock)
                .Aggregate(1.0, (factor, fault) => factor * (fault.Amount ?? 1));
            var delays = OfThisNode().Where(fault => fault.Kind == FaultKind.SlowDisk).Sum(fault => fault.Amount) ?? 0;
            Disk.ApplyFaults(
                TimeSpan.FromMilliseconds(LetsNodeRun ? delays : 0), // A stopping node is not delayed.
                OfThisNode().FirstOrDefault(fault => fault.Kind == FaultKind.FailingDisk)?.Id,
                OfThisNode().Any(fault => fault.Kind == FaultKind.FullDisk));
            _recorder.Record(Faults.Active);
        }

        StartAction(() => _node?.ApplyFaultsAsync() ?? Task.CompletedTask);
    }

    private void UndoPauses(IEnumerable<Fault> ended)
    {
        foreach (var fault in ended.Where(fault => fault.Kind == FaultKind.Pause))
        {
            Owner.AskAll("resume", fault.Nodes, fault.Owner);
        }
    }

    /// <summary>
    /// Restarts the nodes that were killed by the faults in <c>ended</c>. Nodes that respond are skipped, because they
    /// have already been restarted.
    /// </summary>
    private void UndoKills(IEnumerable<Fault> ended, NodeView[] others)
    {
        var dead = others.Where(node => !node.IsUp).Select(node => node.Name).ToArray();
        foreach (var fault in ended.Where(fault => fault.Kind == FaultKind.Kill))
        {
            Owner.AskAll("start", fault.Nodes.Intersect(dead), fault.Owner);
        }
    }

    /// <summary>
    /// Resumes or restarts the nodes whose pause or kill faults have expired. Every node sends this request to the
    /// supervisor of the node processes (<c>ProcessOwner</c>), which ignores the duplicates.
    /// </summary>
    private async Task OnExpiredAsync(IReadOnlyList<Fault> expired)
    {
        if (!Owner.IsAvailable || !expired.Any(fault => fault.Kind.NeedsOwner))
        {
            return;
        }

        var others = await Gossip.NotifyAllAsync(LabLimits.QueryTimeout).ConfigureAwait(false);
        UndoPauses(expired);
        UndoKills(expired, others);
    }

    /// <summary>
    /// Ends the faults of a removed member, which would otherwise apply to the next member of that name. Its process is
    /// killed, because those faults may keep it from learning of its removal and exiting.
    /// </summary>
    private async Task OnRemovedAsync(string name)
    {
        Fault[] faults = [.. Faults.Active.Where(fault => fault.Names(name))];
        if (faults is [] || name == Name)
        {
            return;
        }

        if (faults.All(fault => fault.Kind != FaultKind.Kill))
        {
            Owner.Ask("kill", name, faults[0].Owner);
        }

        await ReleaseAsync(name, _ => true).ConfigureAwait(false);
    }

    private void RunMaintenance()
    {
        if (_transport is not { } transport || _context is not { } context || _gossip is null)
        {
            return;
        }

        foreach (var (node, to, from) in transport.TakeLost())
        {
            var peer = context.Members.NameOf(node);
            _recorder.RecordLost(Name, peer, to);
            _recorder.RecordLost(peer, Name, from);
        }

        if (context.Status.Members is { Count: > 0 } members)
        {
            string[] names = [.. members.Select(member => context.Members.NameOf(member.Node))];
            foreach (var removed in Interlocked.Exchange(ref _members, names).Except(names))
            {
                StartAction(() => OnRemovedAsync(removed));
            }
        }

        // This node is evidently running, so end any kill or pause fault for this node that started more than
        // ProcessTime ago.
        var before = _time.GetUtcNow() - LabLimits.ProcessTime;
        if (OfThisNode().Any(IsOver))
        {
            StartAction(() => ReleaseAsync(Name, IsOver));
        }

        bool IsOver(Fault fault) => fault.Kind.NeedsOwner && fault.Started < before;
    }
}
