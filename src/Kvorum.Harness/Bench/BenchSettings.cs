namespace Kvorum.Harness.Bench;

/// <summary>The kind of request that a benchmark sends.</summary>
internal enum LoadOperation
{
    Put = 0,

    /// <summary>A linearizable read of one key, or of several with --range-keys.</summary>
    Range = 1,

    /// <summary>Reads from the contacted node's local, possibly stale state.</summary>
    RangeLocal = 2,

    /// <summary>A transaction that writes a key if it exists, and otherwise reads it.</summary>
    Txn = 3,

    /// <summary>One writer updates a key that all clients watch.</summary>
    Watch = 4,

    /// <summary>A mix of 20% puts and 80% linearizable reads.</summary>
    Mixed = 5,

    /// <summary>Writes every key once, in key order.</summary>
    Fill = 6,
}

/// <summary>The options of 'kvorum bench'.</summary>
/// <param name="Clients">The numbers of concurrent callers, with one measurement for each.</param>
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

    /// <summary>The number of calls to measure, without a warm-up; null to measure for a fixed time.</summary>
    public int? Total { get; init; }

    /// <summary>Whether all callers use the leader, instead of being spread over the nodes.</summary>
    public bool ViaLeader { get; init; }

    /// <summary>
    /// The number of connections that the callers share; null to derive it from the number of callers.
    /// </summary>
    public int? Connections { get; init; }

    /// <summary>The ids of the server processes whose CPU time is measured.</summary>
    public IReadOnlyList<int> Pids { get; init; } = [];

    /// <summary>Whether the keys already exist from an earlier run.</summary>
    public bool IsFilled { get; init; }

    /// <summary>The number of consecutive keys that a range request reads, starting at a randomly chosen key.</summary>
    public int RangeKeys { get; init; } = 1;

    /// <summary>The number of key names to generate, including those that serve only as range ends.</summary>
    public int KeysNamed => Keys + RangeKeys;

    /// <summary>The unmeasured time at the start, in which code is JIT-compiled and socket buffers grow.</summary>
    public TimeSpan WarmUp { get; init; } = TimeSpan.FromSeconds(1);

    /// <summary>How long a single call may take before it counts as failed.</summary>
    public TimeSpan CallTimeout { get; init; } = TimeSpan.FromSeconds(10);
}
