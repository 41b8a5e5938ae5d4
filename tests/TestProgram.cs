using Xunit.MicrosoftTestingPlatform;

namespace Kvorum.TestSupport;

/// <summary>The entry point of every test project. It leaves out the campaigns, unless it is given a filter.</summary>
internal static class TestProgram
{
    /// <summary>Exit code 8 says that no test ran, and some projects have only campaigns.</summary>
    private static readonly string[] WithoutCampaigns =
        ["--filter-not-trait", "Campaign=sample", "Campaign=long", "--ignore-exit-code", "8"];

    public static Task<int> Main(string[] args)
    {
        if (Environment.GetEnvironmentVariable("KVORUM_TEST_SEED") is [_, ..] seed)
        {
            foreach (var name in (string[])["KVORUM_FUZZ_SEED", "KVORUM_ETCD_SEED", "KVORUM_PROCEDURE_SEED"])
            {
                Environment.SetEnvironmentVariable(name, Environment.GetEnvironmentVariable(name) ?? seed);
            }
        }

        // An editor starts a project as a server, and then names the tests itself.
        var isEditor = args.Contains("--server") && !args.Contains("dotnettestcli");
        var isChosen = isEditor || args.Any(argument => argument.StartsWith("--filter", StringComparison.Ordinal));
        return TestPlatformTestFramework.RunAsync(isChosen ? args : [.. args, .. WithoutCampaigns], (_, _) => { });
    }
}
