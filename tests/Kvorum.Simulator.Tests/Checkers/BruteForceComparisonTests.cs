namespace Kvorum.Simulator.Tests;

/// <summary>Every judge says of 20,000 small histories of each workload what trying every order says.</summary>
public class BruteForceComparisonTests
{
    [Fact]
    public void The_total_order_judge_says_what_brute_force_says() =>
        Agree(new TotalOrderChecker(), Differential.TotalOrder);

    [Fact]
    [Trait("Campaign", "sample")]
    public void The_linearizability_judge_says_what_brute_force_says() =>
        Agree(new LinearizabilityChecker(), Differential.Linearizability);

    [Fact]
    public void The_append_judge_says_what_brute_force_says() =>
        Agree(new AppendChecker(), Differential.Append);

    [Fact]
    public void The_list_append_judge_says_what_brute_force_says() =>
        Agree(new ListAppendChecker(), Differential.ListAppend);

    private static void Agree(IHistoryChecker judge, Differential differential)
    {
        var tally = new Tally();

        var disagreement = differential.FindDisagreement(
            judge, tally, Differential.Histories * differential.Workloads.Length);
        Assert.True(disagreement is null, disagreement);

        Assert.True(tally.Possible > 10_000, $"{tally.Possible} possible histories");
        Assert.True(tally.Impossible > 2_000, $"{tally.Impossible} impossible histories");
        TestContext.Current.SendDiagnosticMessage(string.Join(", ", tally.Anomalies));
    }
}
