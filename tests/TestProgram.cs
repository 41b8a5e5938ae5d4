using Xunit.MicrosoftTestingPlatform;

namespace Kvorum.TestSupport;

/// <summary>
/// The entry point of every test project. Unless it is given a filter, it leaves out the campaigns, and the tests of
/// seeded bugs in a build that has none.
/// </summary>
internal static class TestProgram
{
    /// <summary>Exit code 8 says that no test ran, and some projects have only campaigns.</summary>
    private static readonly string[] DefaultFilter =
    [
        "--ignore-exit-code", "8", "--filter-not-trait", "Campaign=sample", "Campaign=long",
#if !MUTANTS
        "Needs=mutants",
#endif
    ];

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
        return TestPlatformTestFramework.RunAsync(isChosen ? args : [.. args, .. DefaultFilter], (_, _) => { });
    }
}
