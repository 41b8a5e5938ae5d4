using System.Text.Json.Nodes;
using System.Text.RegularExpressions;

namespace Kvorum.SystemTests.Procedures;

/// <summary>Runs <c>kvorum doctor</c> until it says what is expected, for up to a minute.</summary>
internal static class DoctorCheck
{
    /// <summary>These describe the test machine and the workload's appetite.</summary>
    private static readonly string[] AboutTheMachine = ["slow-disk", "high-latency", "disk-filling", "quota-filling"];

    public static Task ExpectSilenceAsync(Deployment deployment) =>
        ExpectAsync(deployment, "to find nothing", findings => findings.Count == 0);

    /// <param name="pattern">Matches "CODE: WHAT WHAT-TO-DO" of one finding.</param>
    public static Task ExpectFindingAsync(Deployment deployment, string pattern, params string[] flags) => ExpectAsync(
        deployment, $"to find /{pattern}/", findings => findings.Exists(new Regex(pattern).IsMatch), flags);

    private static Task ExpectAsync(
        Deployment deployment, string what, Predicate<List<string>> holds, params string[] flags)
    {
        List<string> findings = [];
        return Deployment.EventuallyAsync(
            () => $"doctor {what}; it found [{string.Join('\n', findings)}]",
            async () => holds(findings = await FindAsync(deployment, flags)));
    }

    private static async Task<List<string>> FindAsync(Deployment deployment, string[] flags)
    {
        using var doctor = KvorumProcess.Start(deployment.AsRoot(["doctor", "--output=json", .. flags]));
        await doctor.WaitForExitAsync(2 * Wait.Usual);
        return doctor.Output.Length == 0
            ? [$"failed: {doctor.Errors}"]
            : [
                .. JsonNode.Parse(doctor.Output)!["findings"]!.AsArray()
                    .Where(finding => !IsAboutTheSetup(deployment, $"{finding!["code"]}"))
                    .Select(finding => $"{finding!["code"]}: {finding["what"]} {finding["to_do"]}"),
            ];
    }

    /// <summary>Advice that a new cluster of the same size and settings gets too.</summary>
    private static bool IsAboutTheSetup(Deployment deployment, string code) => code switch
    {
        "peer-port-open" => deployment.Setup is { HasUsers: true, Tls: not TlsKind.Mutual },
        "even-voters" => deployment.Running.Count % 2 == 0,
        _ => AboutTheMachine.Contains(code),
    };
}
