namespace Kvorum.Benchmarks;

/// <summary><c>summary [rounds]</c>: prints the summary's tables of three nodes, and rewrites no page.</summary>
internal static class SummaryScenario
{
    public static async Task<int> RunAsync(Arguments arguments)
    {
        var rounds = arguments.Count(0, 3);
        Store.RequireGenerator();
        Console.WriteLine($"{EtcdComparison.Conditions(rounds)}\n{ResultsPage.Machine}\n");
        Console.WriteLine($"{SmallRequests.MeasureCluster(rounds, new LatencyChart()).ToStringWithSpread()}\n");
        Console.WriteLine(await Failover.CompareAsync(rounds));
        return 0;
    }
}
