namespace Kvorum.SystemTests.Comparison;

/// <summary>
/// Runs a scene's trials on three sides: the old server and the new server under the same clients, and the new server
/// under the new library. On etcd only the libraries differ.
/// </summary>
internal sealed class SceneComparison : IAsyncDisposable
{
    /// <summary>The most trials that run at once on a side. It limits the load of a round.</summary>
    public const int RoundTrials = 250;

    /// <summary>A suspected difference runs again in so many rounds.</summary>
    private const int Repeats = 3;

    /// <summary>How many clients of a watching crowd also run with the new library.</summary>
    private const int NewLibraryClients = 5;

    /// <summary>
    /// In each of those rounds, it starts at these distances from its own time. The two sides never reach a state at
    /// quite the same moment, so a difference at one moment alone shows nothing.
    /// </summary>
    private static readonly TimeSpan[] Shifts = [TimeSpan.FromSeconds(-1), TimeSpan.Zero, TimeSpan.FromSeconds(1)];

    private readonly Scene _scene;
    private readonly string _release;
    private readonly Stage _oldStage;
    private readonly Stage _newStage;
    private readonly ClientProgram _oldLibrary;
    private readonly ClientProgram _newLibrary;
    private readonly Dictionary<ClientKind, ClientProgram> _clients = [];

    public SceneComparison(Scene scene, Build old, Build @new, string goProgram)
    {
        _scene = scene;
        _release = old.Name;
        _oldStage = new Stage(scene, old);
        _newStage = new Stage(scene, @new);
        _oldLibrary = ClientProgram.OfLibrary(old.Libraries);
        _newLibrary = ClientProgram.OfLibrary(@new.Libraries);
        _clients[ClientKind.Library] = _oldLibrary;
        if (!scene.IsEtcd)
        {
            var go = ClientProgram.OfGo(goProgram);
            _clients[ClientKind.Go] = go;
            _clients[ClientKind.GoWithOneAttempt] = go;
            _clients[ClientKind.GoRequiringLeader] = go;
        }

        // python3-etcd3 sends no token without TLS.
        if (scene is { IsEtcd: false, HasUsers: false })
        {
            _clients[ClientKind.Python] = ClientProgram.OfPython();
        }
    }

    /// <summary>The differences that <see cref="AcceptedDifference"/> lists. They are not repeated.</summary>
    public List<Difference> Accepted { get; } = [];

    /// <summary>How many calls of the first rounds ended in each class with the new version.</summary>
    public int[] CallsByClass { get; } = new int[Enum.GetValues<OutcomeClass>().Length];

    public int Suspected { get; private set; }

    public NoiseLog Noise { get; } = new(repeatsMax: Campaign.Size(sample: 0, full: 2));

    private List<ClientProgram> Programs => [.. _clients.Values.Append(_newLibrary).Distinct()];

    /// <returns>The differences that showed in every repetition.</returns>
    public async Task<List<Difference>> RunAsync(int trialsMax, Random random)
    {
        var calls = new Dictionary<ClientKind, string[]>();
        foreach (var (kind, program) in _clients)
        {
            calls[kind] = await program.CallsAsync();
        }

        await _newLibrary.CallsAsync();
        if (!_scene.HasTrials)
        {
            return [];
        }

        if (_scene is { IsHealthy: true, IsEtcd: false })
        {
            var methods = (await _newStage.MethodsAsync()).ToHashSet();
            Assert.Contains("Put", methods);
            Assert.Superset(methods, calls[ClientKind.Go].ToHashSet());
        }

        List<Difference> suspects = [];
        var mute = calls.Keys.ToHashSet();
        foreach (var trials in TrialTable.Of(_scene, calls, random).Take(trialsMax).Chunk(RoundTrials))
        {
            var pairs = await CompareAsync(trials);
            pairs.FindAll(pair => pair is { Part: Report.Call }).ForEach(pair => CallsByClass[(int)pair.New.Class]++);
            mute.ExceptWith(pairs.Where(HasEnded).Select(pair => pair.Trial.Client));
            var worse = pairs.Where(pair => pair.New.IsWorseThan(pair.Old)).ToLookup(AcceptedDifference.Covers);
            Accepted.AddRange(worse[true]);
            suspects.AddRange(worse[false]);
        }

        Assert.True(CallsByClass[(int)OutcomeClass.Right] > 0, $"No call succeeded in {_scene}.");
        Assert.True(mute.Count == 0, $"No call of {string.Join(", ", mute)} ended in {_scene}.");
        Suspected = suspects.Count;
        for (var repeat = 0; repeat < Repeats; repeat++)
        {
            suspects = await KeepRepeatedAsync(suspects);
        }

        return suspects;

        static bool HasEnded(Difference pair) => pair is { Part: Report.Call, New.Error: not Outcome.NoEnd };
    }

    /// <returns>The shares of each crowd, whether or not the new one is worse.</returns>
    public async Task<ShareDifference[]> RunCrowdsAsync()
    {
        var crowds = Crowd.Of(_scene);
        ShareDifference[] shares =
        [
            .. from subject in Enum.GetValues<Subject>()
               from crowd in crowds
               where subject is Subject.Server || crowd.Activity is Activity.Watching
               select new ShareDifference(_release, _scene, subject, crowd, Rounds: []),
        ];
        while (shares.Any(one => one.Rounds is [] || one.NeedsAnotherRound))
        {
            shares = await AddRoundAsync(crowds, shares);
        }

        // Some clients must succeed on the new side, even if the old one fails completely and so shows no difference.
        Assert.All(shares, one => Assert.True(
            Noise.IsInconclusive || one.Rounds.Any(round => round.New.Failed < round.New.Total), $"{one}"));
        return shares;
    }

    public async ValueTask DisposeAsync()
    {
        Programs.ForEach(program => program.Dispose());
        await Task.WhenAll(_oldStage.DisposeAsync().AsTask(), _newStage.DisposeAsync().AsTask());
    }

    private async Task<ShareDifference[]> AddRoundAsync(Crowd[] crowds, ShareDifference[] shares)
    {
        (Crowd Crowd, ClientProgram By)[] common = [.. crowds.Select(crowd =>
            (crowd, _clients[crowd.Activity is Activity.Series ? ClientKind.Go : ClientKind.Library]))];
        var ofNewLibrary = shares.Where(one => one.Subject is Subject.Library)
            .Select(one => (one.Crowd with { Clients = NewLibraryClients }, _newLibrary));
        var (olds, news) = await RunRoundAsync(
            controls => _oldStage.RunAsync(common, controls),
            controls => _newStage.RunAsync([.. common, .. ofNewLibrary], controls));
        return [.. shares.Select((one, index) => one with
        {
            Rounds =
            [
                .. one.Rounds,
                (one.Subject is Subject.Server ? olds[index] : news[Array.IndexOf(crowds, one.Crowd)], news[index]),
            ],
        })];
    }

    /// <summary>Runs a round on both sides at once, and again while <see cref="Noise"/> asks for that.</summary>
    private async Task<(T[] Old, T[] New)> RunRoundAsync<T>(
        Func<ControlCalls, Task<T[]>> runOld, Func<ControlCalls, Task<T[]>> runNew)
    {
        T[][] sides;
        do
        {
            sides = await RunOnceAsync();
        }
        while (Noise.NeedsRepeat);
        return (sides[0], sides[1]);

        async Task<T[][]> RunOnceAsync()
        {
            var controls = new ControlCalls([_clients.GetValueOrDefault(ClientKind.Go, _newLibrary), _oldLibrary]);
            try
            {
                var onOld = _scene.IsEtcd ? Task.FromResult<T[]>([]) : runOld(controls);
                var results = await Task.WhenAll(onOld, runNew(controls));
                Noise.Add(controls.Noise);
                return results;
            }
            finally
            {
                Programs.ForEach(program => program.Send(new(Order.Close)));
            }
        }
    }

    /// <summary>Keeps a difference if each of its new outcomes is worse than each of its old ones.</summary>
    private async Task<List<Difference>> KeepRepeatedAsync(List<Difference> suspects)
    {
        List<Difference> pairs = [];
        foreach (var trials in suspects.Select(one => one.Trial).Distinct().Chunk(RoundTrials / Shifts.Length))
        {
            var shifted = trials.SelectMany(trial => Shifts.Select(shift => trial with { Shift = shift }));
            pairs.AddRange(await CompareAsync([.. shifted]));
        }

        var repeats = pairs.ToLookup(pair => (pair.Subject, Trial: pair.Trial with { Shift = default }, pair.Part));
        return suspects.FindAll(suspect => repeats[(suspect.Subject, suspect.Trial, suspect.Part)] is var same
            && same.All(one => same.All(other => one.New.IsWorseThan(other.Old)) && !AcceptedDifference.Covers(one)));
    }

    /// <returns>Every pair of outcomes, whether or not the new one is worse.</returns>
    private async Task<List<Difference>> CompareAsync(Trial[] trials)
    {
        (Trial Trial, ClientProgram By)[] common = [.. trials.Select(trial => (trial, _clients[trial.Client]))];

        // A trial of the library runs with both libraries, one right after the other.
        var withBoth = common.SelectMany(one =>
            one.Trial.Client is ClientKind.Library ? [one, (one.Trial, _newLibrary)] : new[] { one });
        var (olds, onNew) = await RunRoundAsync(
            controls => _oldStage.RunAsync(common, controls), controls => _newStage.RunAsync([.. withBoth], controls));
        var news = new Queue<Dictionary<string, Outcome>>(onNew);
        List<Difference> pairs = [];
        foreach (var (index, trial) in trials.Index())
        {
            var shared = news.Dequeue();
            pairs.AddRange(_scene.IsEtcd ? [] : PairsOf(Subject.Server, trial, olds[index], shared));
            if (trial.Client is ClientKind.Library)
            {
                pairs.AddRange(PairsOf(Subject.Library, trial, shared, news.Dequeue()));
            }
        }

        return pairs;
    }

    /// <summary>A patient call or a watch on a healthy cluster must succeed, even if the old side fails too.</summary>
    private IEnumerable<Difference> PairsOf(
        Subject subject, Trial trial, Dictionary<string, Outcome> old, Dictionary<string, Outcome> @new)
    {
        return from part in trial.Parts
               let mustSucceed = _scene.IsHealthy && trial.Pause is null
                   && (part is Report.IdleWatch || trial.DeadlineSeconds == TrialTable.PatientSeconds)
               let expected = mustSucceed ? old[part] with { Class = OutcomeClass.Right } : old[part]
               select new Difference(_release, _scene, subject, trial, part, expected, @new[part]);
    }
}
