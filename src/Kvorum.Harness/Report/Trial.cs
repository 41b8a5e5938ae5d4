using System.Diagnostics;
using System.Globalization;
using Kvorum.Server.Documents;

namespace Kvorum.Harness.Report;

/// <summary>An experiment's expectation, and the actual observation.</summary>
internal sealed record Expectation(string Expected, string Seen, bool IsMet);

/// <summary>A step that an experiment performed, with its time.</summary>
internal sealed record ExperimentAction(TimeSpan At, string Text);

/// <summary>A period in which the network was partitioned.</summary>
/// <param name="To">The end; null while the partition lasts.</param>
internal sealed record Split(TimeSpan From, TimeSpan? To, IReadOnlyList<IReadOnlyList<string>> Groups);

/// <summary>
/// One run of an experiment. It injects the faults, and records steps, expectations and measurements.
/// </summary>
internal sealed class Trial : IAsyncDisposable
{
    /// <summary>The name of the measurement that counts an experiment's writes by outcome.</summary>
    public const string WritesFigure = "Writes";

    /// <summary>
    /// The time limit for an election. An election takes a second or two, but the machine may be busy.
    /// </summary>
    public static readonly TimeSpan LeaderMax = TimeSpan.FromSeconds(15);

    /// <summary>The time limit for all nodes to converge after the faults have ended.</summary>
    public static readonly TimeSpan HealedMax = TimeSpan.FromSeconds(30);

    /// <summary>An observation period that is long enough to reveal an unwanted election.</summary>
    public static readonly TimeSpan QuietTime = TimeSpan.FromSeconds(2.5);

    private readonly IFaultDriver _faults;
    private readonly Stopwatch _clock = Stopwatch.StartNew();
    private readonly List<ExperimentAction> _actions = [];
    private readonly List<Expectation> _expectations = [];
    private readonly List<(string Name, string Value)> _figures = [];
    private readonly List<Split> _splits = [];
    private readonly HashSet<string> _stopped = new(StringComparer.Ordinal);
    private readonly HashSet<string> _killed = new(StringComparer.Ordinal);
    private TestWriter? _writer;

    /// <param name="prefix">The prefix of all keys that the experiment writes.</param>
    public Trial(TestCluster cluster, IFaultDriver faults, string prefix, CancellationToken cancel)
    {
        Cluster = cluster;
        _faults = faults;
        Prefix = prefix;
        Cancel = cancel;
        Watch = new RoleMonitor(cluster, _clock);
    }

    public TestCluster Cluster { get; }

    public IReadOnlyList<string> Nodes => Cluster.Names;

    public string Prefix { get; }

    public CancellationToken Cancel { get; }

    public RoleMonitor Watch { get; }

    /// <summary>The time since the experiment began.</summary>
    public TimeSpan Now => _clock.Elapsed;

    public IReadOnlyList<ExperimentAction> Actions => _actions;

    public IReadOnlyList<Expectation> Expectations => _expectations;

    public IReadOnlyList<(string Name, string Value)> Figures => _figures;

    public IReadOnlyList<Split> Splits => _splits;

    public IReadOnlyList<TestWrite> Writes => _writer?.Writes ?? [];

    public static string Seconds(TimeSpan time) =>
        string.Create(CultureInfo.InvariantCulture, $"{time.TotalSeconds:0.0} s");

    /// <summary>Formats node names as a sorted, comma-separated list.</summary>
    public static string Names(IEnumerable<string> nodes) => string.Join(", ", nodes.Order(StringComparer.Ordinal));

    /// <summary>Formats text with the invariant culture.</summary>
    public static string Text(FormattableString text) => text.ToString(CultureInfo.InvariantCulture);

    public void RecordAction(string text) => _actions.Add(new ExperimentAction(Now, text));

    public void Expect(string expected, string seen, bool isMet) =>
        _expectations.Add(new Expectation(expected, seen, isMet));

    public void Figure(string name, string value) => _figures.Add((name, value));

    /// <summary>Starts a client for each node; see <see cref="TestWriter"/>.</summary>
    public TestWriter StartWriting(bool keepsTrying = false) =>
        _writer = TestWriter.Start(Cluster, _clock, $"{Prefix}writes/", keepsTrying, Cancel);

    public async Task PartitionAsync(params IReadOnlyList<string>[] groups)
    {
        // Record the partition before injecting it, so that it is healed even if the injection fails halfway.
        _splits.Add(new Split(Now, null, groups));
        await _faults.PartitionAsync(groups, Cancel).ConfigureAwait(false);
        RecordAction($"The network is partitioned: {string.Join(" | ", groups.Select(Names))}.");
    }

    public async Task ReconnectAsync()
    {
        await _faults.ReconnectAsync(Cancel).ConfigureAwait(false);
        _splits[^1] = _splits[^1] with { To = Now };
        RecordAction("The partition is healed.");
    }

    public async Task StopAsync(params string[] nodes)
    {
        RecordAction($"{Names(nodes)} {(nodes.Length == 1 ? "is" : "are")} stopped.");
        _stopped.UnionWith(nodes);
        await _faults.StopAsync(nodes, Cancel).ConfigureAwait(false);
    }

    public async Task StartAsync(params string[] nodes)
    {
        RecordAction($"{Names(nodes)} {(nodes.Length == 1 ? "is" : "are")} started again.");
        await _faults.StartAsync(nodes, Cancel).ConfigureAwait(false);
        _stopped.ExceptWith(nodes);
    }

    public async Task KillAsync(params string[] nodes)
    {
        RecordAction($"The processes of {Names(nodes)} are killed.");
        _killed.UnionWith(nodes);
        await _faults.KillAsync(nodes, Cancel).ConfigureAwait(false);
    }

    public async Task ReviveAsync(params string[] nodes)
    {
        RecordAction($"{Names(nodes)} are started again.");
        await _faults.ReviveAsync(nodes, Cancel).ConfigureAwait(false);
        _killed.ExceptWith(nodes);
    }

    /// <summary>Waits until the nodes agree on one leader and term, and returns the leader's status.</summary>
    /// <param name="among">The nodes that must agree; null for all.</param>
    /// <param name="above">The term that the leader's term must exceed.</param>
    /// <exception cref="TrialEndedException">The nodes did not agree in time.</exception>
    public async Task<NodeReport> LeaderAsync(IReadOnlyCollection<string>? among = null, ulong above = 0)
    {
        var nodes = among ?? Nodes;
        NodeReport? leader = null;
        _ = await Watch.UntilAsync(
            reports =>
            {
                var asked = nodes.Select(node => reports[node]).ToArray();
                leader = Array.Find(asked, report => report.IsLeader && report.Term > above);
                return leader is not null
                    && asked.All(report => report.Leader == leader.Name && report.Term == leader.Term);
            },
            LeaderMax,
            Cancel).ConfigureAwait(false)
            ?? throw await EndedAsync($"one leader for {Names(nodes)} within {Seconds(LeaderMax)}")
                .ConfigureAwait(false);
        return leader ?? throw new InvalidOperationException("The condition holds only with a leader.");
    }

    /// <summary>Waits until all nodes have the same commit index, applied index and state hash.</summary>
    /// <exception cref="TrialEndedException">The nodes did not converge in time.</exception>
    public async Task<IReadOnlyDictionary<string, NodeReport>> SettledAsync()
    {
        return await Watch.UntilAsync(
            reports => reports.Values.All(report => report.Problem is null && report.Leader is not null)
                && reports.Values.Select(report => (report.CommitIndex, report.AppliedIndex, report.StateHash))
                    .Distinct().Count() == 1,
            HealedMax,
            Cancel).ConfigureAwait(false)
            ?? throw await EndedAsync($"the same state on all nodes within {Seconds(HealedMax)}").ConfigureAwait(false);
    }

    /// <summary>Creates the exception for a wait that timed out, with the nodes' current states.</summary>
    public async Task<TrialEndedException> EndedAsync(string expected) =>
        new(expected, await DescribeNodesAsync().ConfigureAwait(false));

    /// <summary>Describes the current role, term, leader and commit index of every node.</summary>
    public async Task<string> DescribeNodesAsync()
    {
        var reports = await Task.WhenAll(Nodes.Select(node => Cluster.SeeAsync(node, Cancel))).ConfigureAwait(false);
        return string.Join("; ", Nodes.Zip(reports, (node, report) => report.Problem is not null
            ? $"{node} {RoleMonitor.Unreachable}"
            : $"{node} {report.State.ToLowerInvariant()} in term {report.Term}, leader {report.Leader ?? "none"}, "
                + $"committed {report.CommitIndex}"));
    }

    /// <summary>Stops the writers, checks that no term had two leaders, and heals any remaining faults.</summary>
    public async Task FinishAsync()
    {
        if (_writer is { } writer)
        {
            await writer.StopAsync().ConfigureAwait(false);
        }

        var twice = Watch.Leaders.Where(term => term.Leaders.Length > 1).ToArray();
        Expect(
            "No term has two leaders.",
            twice.Length == 0
                ? string.Join("; ", Watch.Leaders.Select(term => $"term {term.Term}: {term.Leaders[0]}"))
                : string.Join("; ", twice.Select(term => $"term {term.Term}: {Names(term.Leaders)}")),
            twice.Length == 0);
        await HealAsync().ConfigureAwait(false);
    }

    /// <summary>
    /// Heals all remaining faults. It ignores cancellation, so an interrupted experiment leaves a healthy cluster too.
    /// </summary>
    public async Task HealAsync()
    {
        if (_splits is [.., { To: null } last])
        {
            await _faults.ReconnectAsync(CancellationToken.None).ConfigureAwait(false);
            _splits[^1] = last with { To = Now };
        }

        if (_stopped.Count > 0)
        {
            await _faults.StartAsync([.. _stopped], CancellationToken.None).ConfigureAwait(false);
            _stopped.Clear();
        }

        if (_killed.Count > 0)
        {
            await _faults.ReviveAsync([.. _killed], CancellationToken.None).ConfigureAwait(false);
            _killed.Clear();
        }
    }

    public ValueTask DisposeAsync() => Watch.DisposeAsync();
}
