namespace Kvorum.Harness.Bench;

/// <summary>What the callers do.</summary>
internal enum LoadOperation
{
    Put = 0,

    /// <summary>Reads one key, linearizably.</summary>
    Range = 1,

    /// <summary>Reads what the asked node has.</summary>
    RangeLocal = 2,

    /// <summary>Writes a key if it exists, else reads it.</summary>
    Txn = 3,

    /// <summary>One writer; the others watch.</summary>
    Watch = 4,

    /// <summary>One put in five, the rest linearizable ranges.</summary>
    Mixed = 5,

    /// <summary>Writes every key once, in their order.</summary>
    Fill = 6,
}

/// <summary>What 'kvorum bench' was asked for.</summary>
/// <param name="Clients">Numbers of callers that wait at the same time; one measurement each.</param>
/// <param name="Seconds">Length of one measurement, after a warm-up.</param>
/// <param name="Keys">How many different keys the callers choose from.</param>
internal sealed record BenchSettings(
    LoadOperation Operation, IReadOnlyList<int> Clients, TimeSpan Seconds, int Keys, int ValueBytes)
{
    public const int ClientsMax = 100_000;

    public const int ConnectionsMax = 1_000;

    public const int SecondsMax = 3_600;

    public const int KeysMax = 50_000_000;

    public const int ValueBytesMax = 1_048_576;

    public const int RangeKeysMax = 10_000;

    public const int TotalMax = 1_000_000_000;

    /// <summary>Measure this many calls, from the first one on, instead of a time; null: a time.</summary>
    public int? Total { get; init; }

    /// <summary>All callers go to the leader; otherwise they are spread over the nodes.</summary>
    public bool ViaLeader { get; init; }

    /// <summary>Over how many connections the callers are spread; null: chosen by the number of callers.</summary>
    public int? Connections { get; init; }

    /// <summary>Processes whose processor time counts as the servers'.</summary>
    public IReadOnlyList<int> Pids { get; init; } = [];

    /// <summary>The keys are there already, from an earlier run.</summary>
    public bool IsFilled { get; init; }

    /// <summary>How many keys a range reads, from the chosen one on.</summary>
    public int RangeKeys { get; init; } = 1;

    /// <summary>All keys, and what ends the last range.</summary>
    public int KeysNamed => Keys + RangeKeys;

    /// <summary>Until code is compiled and sockets have grown; not measured.</summary>
    public TimeSpan WarmUp { get; init; } = TimeSpan.FromSeconds(1);

    /// <summary>How long a single call may take before it counts as failed.</summary>
    public TimeSpan CallTimeout { get; init; } = TimeSpan.FromSeconds(10);
}
