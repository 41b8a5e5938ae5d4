using System.Text.Json;
using Kvorum.Node;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Logging;

namespace Kvorum.Server.Lab;

/// <summary>
/// The lab of one node: knows the faults of the whole cluster, and does to this node and its links what they say.
/// </summary>
internal sealed class FaultLab : IDisposable
{
    private readonly ILogger _logger;
    private readonly TimeProvider _time;
    private readonly RepeatedReason _refusals;
    private readonly FaultNotes _notes;
    private readonly ITimer _upkeep;
    private readonly Lock _lock = new();
    private volatile FaultyTransport? _transport;
    private volatile ServerContext? _context;
    private volatile LabNode? _node;
    private LabNews? _news;

    public FaultLab(ServerOptions options, Recording recording, JobRunner jobs, ILogger logger, TimeProvider time)
    {
        Options = options.Lab ?? new LabOptions();
        Owner = new ProcessOwner(Options.AskOwner);
        Name = options.Name;
        Jobs = jobs;
        Disk = new BadDisk(time);
        Clock = new SkewedClock(time);
        _logger = logger;
        _time = time;
        _refusals = new RepeatedReason(time);
        _notes = new FaultNotes(options.Name, recording);
        Faults = new FaultBook(
            options.Name, jobs.ClockFor(Job.LabExpiry), Apply, expired => StartAction(() => OnExpiredAsync(expired)));
        _upkeep = jobs.ClockFor(Job.LabUpkeep).CreateTimer(
            static lab => ((FaultLab)lab!).KeepUp(), this, LabLimits.UpkeepInterval, LabLimits.UpkeepInterval);
        logger.HasLab(Options.IsOpenToRemote ? "anyone who can reach its client port" : "anyone on this machine");
    }

    public LabOptions Options { get; }

    public ProcessOwner Owner { get; }

    /// <summary>This node's.</summary>
    public string Name { get; }

    public JobRunner Jobs { get; }

    public FaultBook Faults { get; }

    public BadDisk Disk { get; }

    public SkewedClock Clock { get; }

    public LabNews News => _news ?? throw new InvalidOperationException("The lab has not started.");

    public LabNode Node => _node ?? throw new InvalidOperationException("The lab has not started.");

    /// <summary>The names of all nodes, this one included, in their order.</summary>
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

    /// <summary>No fault keeps this node's Raft from running.</summary>
    public bool LetsNodeRun => !OfThisNode().Any(
        fault => fault.Kind == FaultKind.Stop || (fault.Kind == FaultKind.FailingDisk && Disk.HasFailed));

    private ServerContext Context => _context ?? throw new InvalidOperationException("The lab has not started.");

    /// <summary>What the node is given in the place of its transport.</summary>
    public ITransport Around(ITransport transport) =>
        _transport = new FaultyTransport(transport, this, Jobs.ClockFor(Job.LabDelay));

    /// <summary>The node is open, and others can be asked.</summary>
    public void Begin(ServerContext context, LabNode node)
    {
        _node = node;
        _context = context;
        _news = new LabNews(this, context.NewMemberClient(), _logger, _time);
    }

    /// <summary>This node's own view of itself, and all faults it knows, for another node.</summary>
    public byte[] Book() => ServerJson.ToBytes(new LabBook(
        Name, Environment.ProcessId, IsRunning, _time.GetUtcNow(),
        [.. Faults.All.Select(fault => FaultJson.ReportOf(fault) with { Ended = fault.HasEnded })]));

    /// <summary>Takes over the faults of another node's <see cref="Book"/>. True when some of it was news.</summary>
    /// <exception cref="Rest.ProblemException">It is none of ours.</exception>
    public bool Merge(JsonElement book) => Faults.Merge(FaultJson.ReadBook(book, _time.GetUtcNow()));

    public NodeView Self() =>
        new(Name, Context.Members.ClientUrlOf(Context.Members.Self.Node), Environment.ProcessId, IsUp: true, IsRunning);

    /// <summary>Where this node reaches the client port of another one; null when nobody has told.</summary>
    public string? UrlOf(string name) => NodeOf(name) is { } node ? Context.Members.ClientUrlBetweenNodes(node) : null;

    /// <summary>Where people reach it.</summary>
    public string? ShownUrlOf(string name, HttpRequest request) =>
        NodeOf(name) is { } node ? Context.Members.ClientUrlOf(node, request) : null;

    /// <summary>
    /// Ends the faults that the condition names, and lets the owner of the processes undo what it did for them.
    /// </summary>
    public async Task<(IReadOnlyList<Fault> Ended, NodeView[] Others)> EndAsync(Func<Fault, bool> isMeant)
    {
        var ended = Faults.End(isMeant);
        UndoPauses(ended); // First, so that they hear of it.
        var others = await News.TellAllAsync(LabLimits.TellMax).ConfigureAwait(false);
        UndoKills(ended, others);
        return (ended, others);
    }

    /// <summary>Ends the faults that the condition names for one of their nodes; for others they go on.</summary>
    public Task<NodeView[]> ReleaseAsync(string node, Func<Fault, bool> isMeant)
    {
        Faults.Release(node, isMeant);
        return News.TellAllAsync(LabLimits.TellMax);
    }

    /// <summary>Ends all faults, those too of which only another node had heard.</summary>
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

    /// <summary>Waits until this node's Raft runs or not, as the faults say, but not for long.</summary>
    public async Task SettleAsync()
    {
        try
        {
            await Node.FollowAsync().WaitAsync(LabLimits.SettleMax, _time).ConfigureAwait(false);
        }
        catch (TimeoutException)
        {
            // A large directory takes longer; the status says when it is there.
        }
    }

    /// <summary>This node's election timer runs out now. False when it has none, with the reason.</summary>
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

    /// <summary>Whether a refusal of another node is news.</summary>
    public bool IsWorthLogging(string reason) => _refusals.IsWorthLogging(reason);

    /// <summary>What the faults make of the way to a peer, and of the way from it.</summary>
    public (LinkRule To, LinkRule From) RulesOf(ulong node)
    {
        if (_context is not { } context)
        {
            return (LinkRule.Free, LinkRule.Free); // Nothing is known yet.
        }

        var peer = context.Members.NameOf(node);
        return (LinkRule.Of(Faults.Active, Name, peer), LinkRule.Of(Faults.Active, peer, Name));
    }

    /// <summary>A fault that drops a number of messages has done so.</summary>
    public void OnDroppedAll(Fault fault) => StartAction(() => Task.Run(() => EndAsync(fault.IsSame)));

    public void StartAction(Func<Task> action) => _ = Jobs.RunOnceAsync(Job.LabAction, action);

    public void Dispose()
    {
        _upkeep.Dispose();
        _news?.Dispose();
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

    /// <summary>Does to this node and its links what the faults of now say.</summary>
    private void Apply()
    {
        lock (_lock)
        {
            if (_node is { IsClosed: true })
            {
                return; // The disk is well again, for the last syncs.
            }

            _transport?.Follow();
            Clock.Factor = OfThisNode().Where(fault => fault.Kind == FaultKind.Clock)
                .Aggregate(1.0, (factor, fault) => factor * (fault.Amount ?? 1));
            var delays = OfThisNode().Where(fault => fault.Kind == FaultKind.SlowDisk).Sum(fault => fault.Amount) ?? 0;
            Disk.Follow(
                TimeSpan.FromMilliseconds(LetsNodeRun ? delays : 0), // Who stops does not wait for a slow disk.
                OfThisNode().FirstOrDefault(fault => fault.Kind == FaultKind.FailingDisk)?.Id,
                OfThisNode().Any(fault => fault.Kind == FaultKind.FullDisk));
            _notes.Tell(Faults.Active);
        }

        StartAction(() => _node?.FollowAsync() ?? Task.CompletedTask);
    }

    private void UndoPauses(IEnumerable<Fault> ended)
    {
        foreach (var fault in ended.Where(fault => fault.Kind == FaultKind.Pause))
        {
            Owner.AskAll("resume", fault.Nodes, fault.Owner);
        }
    }

    /// <summary>Who was killed and answers was started again by somebody else.</summary>
    private void UndoKills(IEnumerable<Fault> ended, NodeView[] others)
    {
        var dead = others.Where(node => !node.IsUp).Select(node => node.Name).ToArray();
        foreach (var fault in ended.Where(fault => fault.Kind == FaultKind.Kill))
        {
            Owner.AskAll("start", fault.Nodes.Intersect(dead), fault.Owner);
        }
    }

    /// <summary>Every node ends a fault by itself and asks the owner, who does once what many ask for.</summary>
    private async Task OnExpiredAsync(IReadOnlyList<Fault> expired)
    {
        if (!Owner.IsThere || !expired.Any(fault => fault.Kind.NeedsOwner))
        {
            return;
        }

        var others = await News.TellAllAsync(LabLimits.AskMax).ConfigureAwait(false);
        UndoPauses(expired);
        UndoKills(expired, others);
    }

    private void KeepUp()
    {
        if (_transport is not { } transport || _context is not { } context || _news is null)
        {
            return;
        }

        foreach (var (node, to, from) in transport.TakeLost())
        {
            var peer = context.Members.NameOf(node);
            _notes.TellLost(Name, peer, to);
            _notes.TellLost(peer, Name, from);
        }

        // Whoever runs is neither killed nor paused any more, however that came about.
        var before = _time.GetUtcNow() - LabLimits.ProcessTime;
        if (OfThisNode().Any(IsOver))
        {
            StartAction(() => ReleaseAsync(Name, IsOver));
        }

        bool IsOver(Fault fault) => fault.Kind.NeedsOwner && fault.Started < before;
    }
}
