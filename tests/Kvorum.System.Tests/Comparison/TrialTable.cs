namespace Kvorum.SystemTests.Comparison;

/// <summary>Generates a scene's trials from the dimensions.</summary>
internal static class TrialTable
{
    public const int PatientSeconds = 30;

    /// <summary>How many trials with a pause or a large result the seed chooses, unless the scene has all.</summary>
    private const int HinderedChosen = 120;

    private static readonly string[] SizedCalls = ["Range", "LocalRange", "Txn", "PastWatch"];

    /// <summary>These are crossed with every dimension, and the other calls with endpoints and deadlines.</summary>
    private static readonly string[] CommonCalls =
        [.. SizedCalls, "Put", "Watch", "LeaseGrant", "LeaseKeepAlive", "Mutex"];

    private static readonly int[] Deadlines = [0, 2, PatientSeconds];

    private static readonly Pause?[] Pauses = [null, new(1, false), new(1, true), new(4, false), new(4, true)];

    public static TimeSpan PauseMax { get; } = TimeSpan.FromSeconds(Pauses.Max(pause => pause?.Seconds ?? 0));

    /// <param name="calls">The calls that each kind of client can make.</param>
    /// <returns>The trials in a random order.</returns>
    public static Trial[] Of(Scene scene, IReadOnlyDictionary<ClientKind, string[]> calls, Random random)
    {
        Trial[] all =
        [
            .. from client in calls.Keys.Order()
               from route in Enum.GetValues<Route>()
               from call in calls[client]
               from deadline in Deadlines
               from trial in VariantsOf(new Trial(client, route, call, deadline))
               where IsPossible(scene, trial)
               select trial,
        ];
        random.Shuffle(all);
        var hindered = all.ToLookup(trial => trial is not { Pause: null, Size: ResultSize.Small });
        Trial[] chosen = scene.HasEveryPause ? all : [.. hindered[false], .. hindered[true].Take(HinderedChosen)];
        random.Shuffle(chosen);
        return [.. chosen.Select(trial => trial with { StartsAfter = StartOf(scene, random) })];
    }

    /// <summary>Half of the trials start before the state has settled, and half after that.</summary>
    private static TimeSpan StartOf(Scene scene, Random random) => scene.IsHealthy || random.Next(2) == 0
        ? scene.SettledAfter + (random.NextDouble() * scene.Spread)
        : random.NextDouble() * scene.SettledAfter;

    private static IEnumerable<Trial> VariantsOf(Trial plain) => !CommonCalls.Contains(plain.Call) ? [plain] :
        from past in Enum.GetValues<ClientPast>()
        from size in SizedCalls.Contains(plain.Call) ? Enum.GetValues<ResultSize>() : [ResultSize.Small]
        from pause in plain.Client is ClientKind.Go or ClientKind.Library ? Pauses : [null]
        select plain with { Past = past, Size = size, Pause = pause };

    private static bool IsPossible(Scene scene, Trial trial) => trial switch
    {
        // python3-etcd3 takes one endpoint, and resumes no watch.
        { Client: ClientKind.Python } => trial is { Route: not Route.ThreeEndpoints, Past: ClientPast.New },

        // What a client holds costs much in a fault, and depends only on whether a read or a write goes on beside it.
        { Past: ClientPast.Holding } =>
            trial is { Call: "Range" or "Put", Size: ResultSize.Small, DeadlineSeconds: 0 },
        { Past: ClientPast.Connected, Client: not (ClientKind.Go or ClientKind.Library) } => false,
        { Call: "AuthDisable" } when scene.HasUsers => false,
        _ => CommonCalls.Contains(trial.Call)
            || (scene.HasEveryCall && trial.Client is ClientKind.Go or ClientKind.Library),
    };
}
