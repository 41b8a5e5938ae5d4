namespace Kvorum.TestSupport;

/// <summary>Decides whether a slow node can cause an election in the running test's clusters.</summary>
public static class TestLeadership
{
    /// <summary>True unless the test or its class is marked [Trait("Leadership", "unstable")].</summary>
    public static bool IsStable => !IsMarked("unstable");

    /// <summary>Campaigns test the program as it ships, unless marked [Trait("Leadership", "stable")].</summary>
    internal static bool IsStableInProcesses =>
        IsStable && (IsMarked("stable") || TestContext.Current.Test?.Traits.ContainsKey("Campaign") != true);

    private static bool IsMarked(string value) =>
        TestContext.Current.Test?.Traits.GetValueOrDefault("Leadership")?.Contains(value) == true;
}
