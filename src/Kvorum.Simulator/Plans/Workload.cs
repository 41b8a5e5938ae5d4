namespace Kvorum.Simulator;

/// <summary>
/// Generates the client operations. Even-numbered keys are registers, and odd-numbered keys are lists.
/// </summary>
internal static class Workload
{
    /// <summary>
    /// The mean number of operations on a key before the workload moves on to fresh keys. The time to check a key's
    /// history grows faster than linearly with this number.
    /// </summary>
    private const int OperationsPerKey = 40;

    private const long Begins = 100_000;

    /// <summary>
    /// The virtual time at which client 1 goes idle, so that its session expires. It is late enough for the client to
    /// have used its session.
    /// </summary>
    private const long RestBegins = 3_000_000;

    public static IReadOnlyList<PlannedOperation> Draw(ulong seed, SimSettings settings)
    {
        var operations = new List<PlannedOperation>();
        var random = new KeyedRandom(seed);
        var gap = Gap(settings);
        for (var at = Begins; at < End(settings); at += gap)
        {
            var number = operations.Count;
            var rng = new RandomSequence(random, RandomStreamId.Workload, 0x1000000UL + (ulong)number);
            var client = Client(settings, rng, at);
            operations.Add(Draw(number, client, at + rng.Below(gap), settings, rng));
        }

        LeaseWorkload.Draw(random, settings, operations);
        CompactionWorkload.Draw(random, settings, operations);
        return operations;
    }

    /// <summary>The time at which the planned workload ends.</summary>
    public static long End(SimSettings settings) => settings.SafetyPhase + settings.LivenessPhase / 2;

    /// <summary>Picks a random client, avoiding client 1 while it idles to let its session expire.</summary>
    public static int Client(SimSettings settings, RandomSequence rng, long at)
    {
        var client = 1 + rng.Below(settings.Clients);
        return client == 1 && Rests(settings, at) ? 2 : client;
    }

    /// <summary>
    /// Picks one of the register keys (keys that hold a single value, not a list) that the workload uses at the given
    /// time.
    /// </summary>
    public static string Register(SimSettings settings, RandomSequence rng, long at) =>
        Register(settings, rng, Turn(settings, (int)((at - Begins) / Gap(settings))));

    private static int Gap(SimSettings settings) => 1_000_000 / Math.Max(1, settings.OperationsPerSecond);

    private static int Turn(SimSettings settings, int number) =>
        number / (OperationsPerKey * Math.Max(2, settings.Keys));

    /// <summary>
    /// Whether client 1 is idle at this time. It idles long enough for its session to expire even on a slow clock.
    /// </summary>
    private static bool Rests(SimSettings settings, long at)
    {
        var restEnds = RestBegins + settings.SessionIdle + (settings.SessionIdle / 2);
        return settings.Clients > 1 && restEnds < End(settings) && at >= RestBegins && at < restEnds;
    }

    private static PlannedOperation Draw(int number, int client, long at, SimSettings settings, RandomSequence rng)
    {
        var hasSession = rng.Below(5) != 0;
        var turn = Turn(settings, number);
        var kind = rng.Below(100);
        if (kind < 35)
        {
            var isLocal = rng.Below(10) == 0;
            var read = new Step(StepKind.Read, AnyKey(settings, rng, turn), null, null);
            return new PlannedOperation(number, client, at, [read], isLocal, false);
        }

        IReadOnlyList<Step> steps = kind switch
        {
            < 50 => [new Step(StepKind.Write, Register(settings, rng, turn), Value(number, settings), null)],
            < 70 => [new Step(StepKind.Append, List(settings, rng, turn), $"a{number}", null)],
            < 75 => [new Step(StepKind.Delete, Register(settings, rng, turn), null, null)],
            < 85 => CompareAndSwap(number, settings, rng, turn),
            _ => Several(number, settings, rng, turn),
        };

        // A delete always gets a session id and sequence number. Unlike a write, it has no unique value by which it
        // could be found in the log.
        return new PlannedOperation(number, client, at, steps, false, hasSession || steps[0].Kind is StepKind.Delete);
    }

    private static IReadOnlyList<Step> CompareAndSwap(int number, SimSettings settings, RandomSequence rng, int turn)
    {
        var key = Register(settings, rng, turn);
        var expected = rng.Below(3) == 0 ? null : Value(Math.Max(0, number - 1 - rng.Below(10)), settings);
        return
        [
            new Step(StepKind.CompareValue, key, expected, null),
            new Step(StepKind.Write, key, Value(number, settings), null),
        ];
    }

    /// <summary>Generates a transaction that reads and appends to several lists, writing each at most once.</summary>
    private static List<Step> Several(int number, SimSettings settings, RandomSequence rng, int turn)
    {
        var steps = new List<Step>();
        var count = 2 + rng.Below(3);
        var lists = Math.Max(1, settings.Keys / 2);
        for (var i = 0; i < count; i++)
        {
            var key = $"k{2 * rng.Below(lists) + 1}.{turn}";
            var isAppend = rng.Below(2) == 0 && !steps.Any(step => step.Kind is StepKind.Append && step.Key == key);
            steps.Add(isAppend
                ? new Step(StepKind.Append, key, $"a{number}.{i}", null)
                : new Step(StepKind.Read, key, null, null));
        }

        return steps;
    }

    private static string Value(int number, SimSettings settings) =>
        $"v{number}".PadRight(number % 2 == 0 ? settings.ValueBytes : 0, 'x');

    private static string AnyKey(SimSettings settings, RandomSequence rng, int turn) =>
        $"k{rng.Below(Math.Max(2, settings.Keys))}.{turn}";

    private static string Register(SimSettings settings, RandomSequence rng, int turn) =>
        $"k{2 * rng.Below(Math.Max(1, settings.Keys / 2))}.{turn}";

    private static string List(SimSettings settings, RandomSequence rng, int turn) =>
        $"k{2 * rng.Below(Math.Max(1, settings.Keys / 2)) + 1}.{turn}";
}
