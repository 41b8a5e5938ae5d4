using System.Runtime.CompilerServices;

namespace Kvorum.TestSupport;

/// <summary>Keeps 'dotnet test' short and free of other tools.</summary>
public static class Campaign
{
    /// <summary>Three nodes and one restart.</summary>
    private const int ProcessesMax = 4;

    private static readonly ConditionalWeakTable<object, StrongBox<int>> ProcessesByTest = [];

    /// <summary>Whether tests run at full size, instead of a sample.</summary>
    public static bool IsLong { get; } = Environment.GetEnvironmentVariable("KVORUM_LONG") == "1";

    /// <summary>The run's seed, which chooses the samples.</summary>
    public static int Seed { get; } =
        int.Parse(Environment.GetEnvironmentVariable("KVORUM_PROCEDURE_SEED") ?? "0", provider: null);

    /// <summary>The number of seeds or rounds in this run.</summary>
    public static int Size(int sample, int full) => IsLong ? full : sample;

    /// <summary>Fails a test that is no campaign.</summary>
    internal static void Require(string because) => Assert.True(
        TestContext.Current.Test?.Traits.ContainsKey("Campaign") ?? true,
        $"This test {because}. Mark it with [Trait(\"Campaign\", \"sample\")].");

    internal static void CountProcess()
    {
        if (TestContext.Current.Test is { } test
            && Interlocked.Increment(ref ProcessesByTest.GetOrCreateValue(test).Value) > ProcessesMax)
        {
            Require($"starts more than {ProcessesMax} processes");
        }
    }
}
