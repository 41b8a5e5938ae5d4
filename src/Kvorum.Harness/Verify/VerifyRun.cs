using System.Net;
using Kvorum.Client;
using Kvorum.Simulator;

namespace Kvorum.Harness.Verify;

/// <summary>
/// Runs a verification in rounds. Each round applies load, injects one fault, lets the cluster recover and checks the
/// results. Only the current round's history is kept.
/// </summary>
internal sealed class VerifyRun(
    VerifySettings settings, ProcessCluster cluster, RunStatistics statistics, CancellationTokenSource abort)
{
    /// <summary>
    /// How many further test rounds run before a round's keys are deleted. This checks that the keys survive the faults
    /// of those rounds.
    /// </summary>
    private const int RoundsKept = 4;

    private readonly CancellationToken _cancel = abort.Token;
    private readonly Random _random = new(settings.Seed);
    private readonly ReplicaCheck _replicas = new(cluster);
    private readonly LeaseWorkload _leases = new(cluster.Client, statistics, abort.Token);
    private readonly DiagnosisCheck _diagnosis = new(cluster, statistics, abort.Token);
    private readonly List<Task> _background = [];
    private KeyWorkload? _workload;
    private (IReadOnlyList<Operation> History, Verdict Verdict)? _violation;
    private Exception? _failure;
    private long _checkedRevision = 1;

    /// <returns>The first anomaly or error; null if the run completed or was interrupted.</returns>
    public async Task<Exception?> RunAsync(Action<string> report)
    {
        await GuardAsync(RunRoundsAsync(report));
        await abort.CancelAsync();
        await Task.WhenAll(_background);
        return _failure;
    }

    /// <summary>Renders the last round's operations as an HTML page.</summary>
    public string RenderHistory()
    {
        var (history, verdict) = _violation ?? (
            _workload?.History ?? [], new("the cluster", VerdictKind.Violation, "anomaly", $"{_failure?.Message}", []));
        return HistoryPage.Write(history, [], verdict, settings.CommandLine);
    }

    private static string PrefixOf(int round) => $"r{Math.Max(round, 0):D5}/";

    private async Task GuardAsync(Task task)
    {
        try
        {
            await task;
        }
        catch (Exception e)
        {
            if (!_cancel.IsCancellationRequested)
            {
                Interlocked.CompareExchange(ref _failure, e, null);
                await abort.CancelAsync();
            }
        }
    }

    private async Task RunRoundsAsync(Action<string> report)
    {
        foreach (var node in cluster.Nodes)
        {
            cluster.Start(node, settings.OldProgram);
        }

        _background.Add(GuardAsync(MonitorAsync()));
        await cluster.WaitUntilServingAsync(_cancel);
        _background.AddRange(_replicas.StartWatches(_cancel).Concat(_leases.Start()).Select(GuardAsync));
        await new SizeCheck(cluster, new Random(settings.Seed), _cancel).RunAsync();
        await _leases.KeepLongLockAsync(statistics.Elapsed);
        foreach (var fault in FaultSchedule.Of(settings, () => statistics.Elapsed))
        {
            var number = statistics.Rounds.Count + 1;
            var start = statistics.Elapsed;
            _workload = new KeyWorkload(cluster, statistics, PrefixOf(number), settings.Rate);
            await InjectUnderLoadAsync(fault, _workload);
            var result = await CheckAsync(number, _workload);
            if (await _leases.KeepLongLockAsync(start) && fault is "upgrade" or "rollback")
            {
                statistics.Count(fault is "upgrade" ? Coverage.Upgrades : Coverage.Rollbacks);
            }

            var diagnosed = _diagnosis.Delay is { } delay ? $"; diagnosed after {delay.TotalSeconds:0.0} s" : "";
            await _diagnosis.RequireHealthyAsync();
            report($@"{statistics.Elapsed:h\:mm\:ss} round {number}, {fault}: {result}{diagnosed}");
            var old = KeyRange.Between(PrefixOf(0), PrefixOf(number + 1 - RoundsKept));
            await Eventually.GetAsync("a delete", () => cluster.Client.DeleteAsync(old, null, _cancel), _cancel);
            await CompactAsync();
        }

        await Task.WhenAll(new[] { Coverage.LeaseExpiries, Coverage.LockAcquisitions }.Select(item =>
        {
            var count = statistics[item];
            return Eventually.TrueAsync($"{item.Name} after the last fault", () => statistics[item] > count, _cancel);
        }));
        cluster.ThrowIfCrashed();
    }

    private async Task MonitorAsync()
    {
        while (true)
        {
            await Task.Delay(TimeSpan.FromSeconds(1), _cancel);
            cluster.ThrowIfCrashed();
            statistics.Sample(cluster.Nodes);
        }
    }

    private async Task InjectUnderLoadAsync(string fault, KeyWorkload workload)
    {
        using var finish = CancellationTokenSource.CreateLinkedTokenSource(_cancel);
        var clients = Task.WhenAll(workload.Start(_random, finish.Token, _cancel).Select(GuardAsync));
        try
        {
            await Task.Delay(settings.Interval, _cancel);
            var any = cluster.Nodes[_random.Next(ProcessCluster.Size)];
            var status = await Eventually.GetAsync("a status", () => cluster.StatusAsync(any, _cancel), _cancel);
            var leader = cluster.Nodes.FirstOrDefault(node => node.Name == status.Leader, any);
            statistics.Rounds.Add(new Round(fault, statistics.Elapsed));
            var target = _random.Next(3) == 0 ? leader : any;
            await new FaultInjector(cluster, settings, _diagnosis, target, _random, _cancel)
                .RunAsync(fault, workload, CompactAsync);
            await cluster.WaitUntilServingAsync(_cancel);
            statistics.Rounds[^1] = statistics.Rounds[^1] with { End = statistics.Elapsed };
            await Eventually.TrueAsync(
                "responses to both protocols", () => workload.Responses is ( > 0, > 0), _cancel);
        }
        finally
        {
            await finish.CancelAsync();
            await clients;
        }
    }

    private async Task<string> CheckAsync(int number, KeyWorkload workload)
    {
        var revision = await Eventually.GetAsync(
            "a write", () => cluster.Client.PutAsync("probe", "end", null, _cancel), _cancel);
        var events = await _replicas.TakeEventsAsync(revision, _cancel);
        var history = HistoryCheck.WithEvents(workload.History, events, PrefixOf(number));
        var verdict = HistoryCheck.Run(history, _checkedRevision);
        if (verdict.Kind is VerdictKind.Violation)
        {
            _violation = (history, verdict);
            throw new AnomalyException("history", $"{verdict.Anomaly}: {verdict.Explanation}");
        }

        _checkedRevision = revision;
        await _replicas.CompareContentsAsync(events, revision, _cancel);
        await _replicas.CompareHashesAsync(_cancel);
        if (verdict.Kind is VerdictKind.Undecided)
        {
            return $"not verified, a checker reached its search limit. {verdict.Explanation}";
        }

        var (grpc, rest) = workload.Responses;
        statistics.Count(Coverage.GrpcOperations, grpc);
        statistics.Count(Coverage.RestOperations, rest);
        statistics.Count(Coverage.WatchEvents, events.Count);
        statistics.Rounds[^1] = statistics.Rounds[^1] with { IsVerified = true };
        var failed = history.Count(operation => operation.Outcome is not OperationOutcome.Done);
        return $"ok, {grpc + rest:N0} operations succeeded and {failed:N0} did not";
    }

    private Task CompactAsync() => cluster.SendAsync(
        cluster.Nodes[0], HttpMethod.Post, "/v1/compact", $$"""{"revision":{{_replicas.WatchedRevision}}}""", _cancel,
        HttpStatusCode.Gone);
}
