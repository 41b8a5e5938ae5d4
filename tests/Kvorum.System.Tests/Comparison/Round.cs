using System.Diagnostics;
using Kvorum.Client;
using Kvorum.SystemTests.BadMembers;
using Kvorum.SystemTests.Procedures;

namespace Kvorum.SystemTests.Comparison;

/// <summary>
/// Takes a healthy cluster through a scene's fault once, while trials run. The times are counted from the fault's
/// start and not from what the server says, so they are the same for every version.
/// </summary>
internal sealed class Round(
    Scene scene, Trio trio, IReadOnlyList<(Trial Trial, ClientProgram By)> trials, ControlCalls controls) : IDisposable
{
    /// <summary>More than a node keeps of a write's result for a retry. A thin link carries it in a second.</summary>
    private const int LargeBytes = 100_000;

    private const string LargeKey = "large";

    private static readonly TimeSpan BusyInterval = TimeSpan.FromMilliseconds(700);
    private static readonly ParallelOptions SetUp = new() { MaxDegreeOfParallelism = 16 };

    private readonly CancellationTokenSource _end = new();
    private readonly List<Run> _runs = [];
    private Task? _pausesEnded;
    private long _lastWrittenAt = long.MaxValue;
    private long _faultEndedAt = long.MaxValue;

    /// <summary>How long calls may go on after the fault.</summary>
    public static TimeSpan RecoveryTime { get; } = TimeSpan.FromSeconds(12);

    public async Task<Dictionary<string, Outcome>[]> RunAsync()
    {
        var shared = await StoreSharedDataAsync();
        _runs.AddRange(trials.Select(one => NewRun(one.Trial, one.By, shared)));
        await Parallel.ForEachAsync(_runs, SetUp, async (run, _) => await PrepareAsync(run));
        await WriteBusyKeyAsync(shared, "first");
        await WriteBusyKeyAsync(shared, "second"); // A compaction has now passed the revisions of all idle watches.
        var writing = KeepWritingAsync(shared);
        await scene.State.Make(trio);
        await controls.AccompanyAsync(scene.RunningMemberOf(trio), RunTrialsAsync());

        Dictionary<string, Outcome>[] outcomes =
            [.. _runs.Select(run => run.Trial.Parts.ToDictionary(part => part, part => OutcomeOf(run, part)))];
        await _end.CancelAsync();
        await writing;
        return outcomes;
    }

    public void Dispose()
    {
        _end.Cancel();
        _runs.ForEach(run => Array.ForEach(run.Links, link => link.Dispose()));
        _end.Dispose();
    }

    private async Task RunTrialsAsync()
    {
        Volatile.Write(ref _pausesEnded, Task.Delay(scene.SettledAfter + scene.Spread + TrialTable.PauseMax));
        var starts = Task.WhenAll(_runs.Select(StartAsync));
        await WaitForReportsAsync(scene.FaultTime);
        await starts;
        if (scene.State.End is { } end)
        {
            _faultEndedAt = scene.IsHealthy ? long.MaxValue : Stopwatch.GetTimestamp();
            await end(trio);
            await WaitForReportsAsync(RecoveryTime);
        }
    }

    private async Task<SharedData> StoreSharedDataAsync()
    {
        var lease = await trio.Healthy.GrantFixedLeaseAsync(TimeSpan.FromHours(1));
        var revision = await trio.Healthy.PutAsync(Trio.HistoryKey, Trio.History);
        var shared = new SharedData(trio.All[1].PeerUrl, lease, revision);
        await trio.Healthy.PutAsync(LargeKey, new string('x', LargeBytes));
        await trio.Healthy.PutAsync($"{shared.Election}/{lease:x}", "leader", new PutOptions { LeaseId = lease });
        await trio.Healthy.DeleteAsync(KeyRange.Prefix("trial/"));
        return shared;
    }

    private Run NewRun(Trial trial, ClientProgram program, SharedData shared)
    {
        string[] urls = [.. trio.All.Select(member => member.ClientUrl)];
        var direct = trial.Route is Route.ThreeEndpoints ? urls : urls[..1];
        FrozenLink[] links = trial.Route is Route.Balancer ? [new(urls)]
            : trial is { Pause: null, Size: not ResultSize.LargeOnThinLink } ? []
            : [.. direct.Select(url => new FrozenLink(url))];
        var id = Order.NextId();

        // A node treats a call that names it differently from one that names a balancer or a forwarded port.
        var hidesLinks = links is [] || trial is { IsGo: true, Route: not Route.Balancer };
        return new Run(trial, program, links, new Order(Order.MakeCall)
        {
            Id = id,
            Endpoints = hidesLinks ? direct : [.. links.Select(link => link.Url.OriginalString)],
            Links = direct.Zip(hidesLinks ? links : [])
                .ToDictionary(pair => new Uri(pair.First).Authority, pair => pair.Second.Url.Authority),
            User = scene.HasUsers ? Credentials.Root : null,
            Password = trio.Deployment.Credentials.PasswordOf(Credentials.Root),
            Attempts = trial.Client is ClientKind.GoWithOneAttempt ? 1 : 0,
            RequiresLeader = trial.Client is ClientKind.GoRequiringLeader,
            Holds = trial.Past is ClientPast.Holding,
            Call = trial.Call,
            DeadlineMs = 1000 * trial.DeadlineSeconds,
            Key = $"trial/{id}",
            Copies = trial.IsGo ? direct.Length : 1,
            Value = trial.Size is ResultSize.Small
                ? new(Trio.HistoryKey, Trio.History.Length)
                : new(LargeKey, LargeBytes),
            Shared = shared,
        });
    }

    private async Task PrepareAsync(Run run)
    {
        for (var copy = 0; copy < run.Order.Copies && run.Trial.Call is "Txn"; copy++)
        {
            await trio.Healthy.PutAsync($"{run.Order.Key}/{copy}", new string('x', run.Order.Value.Length));
        }

        if (run.Trial.Past is not ClientPast.New)
        {
            run.By.Send(run.Order with { Action = Order.Establish });
            await Wait.UntilAsync($"{run.Trial}", 4 * Wait.Usual, () => run.HasReported(Report.Established));
        }
    }

    private async Task StartAsync(Run run)
    {
        await Task.Delay(new TimeSpan(Math.Max(0, (run.Trial.StartsAfter + run.Trial.Shift).Ticks)));
        if (run.Trial.Size is ResultSize.LargeOnThinLink)
        {
            Array.ForEach(run.Links, link => link.BytesPerSecond = LargeBytes);
        }

        if (run.Trial.Pause is { } pause)
        {
            run.Links[0].Pause(TimeSpan.FromSeconds(pause.Seconds), pause.OfResponses);
        }

        run.StartedAt = Stopwatch.GetTimestamp();
        run.By.Send(run.Order);
    }

    private async Task WriteBusyKeyAsync(SharedData shared, string value)
    {
        var revision = await trio.Healthy.PutAsync(shared.BusyKey, value, cancellationToken: _end.Token);
        await (scene.IsCompacted ? trio.Healthy.CompactAsync(revision, _end.Token) : Task.CompletedTask);
    }

    private async Task KeepWritingAsync(SharedData shared)
    {
        while (!_end.IsCancellationRequested)
        {
            try
            {
                await Task.Delay(BusyInterval, _end.Token);
                var isLast = Volatile.Read(ref _pausesEnded) is { IsCompleted: true };
                if (isLast && _lastWrittenAt == long.MaxValue)
                {
                    await trio.Healthy.PutAsync(shared.IdleKey, shared.LastValue, cancellationToken: _end.Token);
                    Volatile.Write(ref _lastWrittenAt, Stopwatch.GetTimestamp());
                }

                await WriteBusyKeyAsync(shared, isLast ? shared.LastValue : "next");
            }
            catch (Exception e) when (e is KvorumClientException or OperationCanceledException)
            {
                // The cluster has no quorum, or the round has ended.
            }
        }
    }

    /// <summary>Waits until every call and watch has ended, or for the given time.</summary>
    private async Task WaitForReportsAsync(TimeSpan limit)
    {
        var clock = Stopwatch.StartNew();
        await Wait.UntilAsync(
            "the end of the trials", limit + Wait.Usual,
            () => Task.FromResult(clock.Elapsed >= limit
                || _runs.All(run => run.Trial.Parts.All(part => part is Report.Lock || run.HasReported(part)))),
            TimeSpan.FromMilliseconds(100));
        Assert.All(trials.Select(one => one.By).Distinct(), program => program.AssertRunning());
    }

    private Outcome OutcomeOf(Run run, string part)
    {
        if (!run.By.Reports.TryGetValue((run.Order.Id, part), out var found))
        {
            return part is Report.Lock
                ? new(OutcomeClass.Right, TimeSpan.Zero, EndedInFault: false)
                : new(OutcomeClass.Unknown, Stopwatch.GetElapsedTime(run.StartedAt), false, Outcome.NoEnd);
        }

        // When something held is lost depends on its last renewal or event, so only its success has a time.
        var start = part is Report.Call ? run.StartedAt
            : found.Report.Class is OutcomeClass.Right ? Math.Min(Volatile.Read(ref _lastWrittenAt), found.At)
            : found.At;
        var time = Stopwatch.GetElapsedTime(start, found.At);
        return new(found.Report.Class, time, EndedInFault: found.At < _faultEndedAt, found.Report.Error);
    }

    private sealed record Run(Trial Trial, ClientProgram By, FrozenLink[] Links, Order Order)
    {
        public long StartedAt { get; set; }

        public bool HasReported(string part) => By.Reports.ContainsKey((Order.Id, part));
    }
}
