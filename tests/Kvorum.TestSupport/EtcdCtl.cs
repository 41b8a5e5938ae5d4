using System.Diagnostics;

namespace Kvorum.TestSupport;

/// <summary>The command line of etcd 3.4, where it is installed.</summary>
public static class EtcdCtl
{
    private const string Program = "etcdctl";

    /// <summary>Skips the test, with the reason, where there is none.</summary>
    public static void Require() => Tool.Require(Program, "Debian package etcd-client");

    /// <summary>Starts a command that knows all nodes; the caller ends it.</summary>
    public static KvorumProcess Start(Cluster cluster, params string[] arguments) =>
        Start([.. cluster.Nodes.Select(node => node.ClientUrl)], arguments);

    /// <summary>Starts a command that knows some nodes; the caller ends it.</summary>
    public static KvorumProcess Start(string[] endpoints, params string[] arguments) =>
        KvorumProcess.Start(Program, arguments, Variables(string.Join(',', endpoints)));

    /// <summary>Starts a command whose streams the caller reads and writes; the caller ends it.</summary>
    public static Process StartInteractive(string endpoints, params string[] arguments) =>
        Tool.Start(Program, "", arguments, Variables(endpoints));

    /// <summary>Runs a command to any end. The output is stdout followed by stderr, unaltered.</summary>
    public static async Task<(int Exit, string Output)> TryRunAsync(
        string endpoints, string input, params string[] arguments)
    {
        using var process = StartInteractive(endpoints, arguments);
        await process.StandardInput.WriteAsync(input);
        return await Tool.FinishAsync(process, 2 * Wait.Usual);
    }

    /// <summary>Runs a command to its good end.</summary>
    public static Task<string> RunAsync(Cluster cluster, params string[] arguments) =>
        RunAsync([.. cluster.Nodes.Select(node => node.ClientUrl)], arguments);

    /// <summary>The same, for some nodes.</summary>
    public static async Task<string> RunAsync(string[] endpoints, params string[] arguments)
    {
        var isSnapshot = arguments is ["snapshot", ..];
        using var process = Start(endpoints, isSnapshot ? arguments : ["--command-timeout=20s", .. arguments]);
        var exit = await process.WaitForExitAsync(isSnapshot ? 2 * Wait.Usual : Wait.Usual);
        Assert.True(exit == 0, $"etcdctl {string.Join(' ', arguments)}: {exit}\n{process.Errors}");
        return process.Output;
    }

    /// <summary>
    /// Waits until the cluster takes writes again. What is asked in the moment a leader dies may have an unknown
    /// outcome, with Kvorum as with etcd, and the command does not try again by itself.
    /// </summary>
    public static Task WritesAgainAsync(Cluster cluster) =>
        Wait.UntilAsync("a write after the leader's end", Wait.Usual, async () =>
        {
            using var process = Start(cluster, "--command-timeout=20s", "put", "written-again", "x");
            return await process.WaitForExitAsync(Wait.Usual) == 0;
        });

    /// <summary>Waits until a command that goes on has written what is looked for.</summary>
    public static Task WritesAsync(this KvorumProcess process, string text) => process.WritesAsync(text, 1);

    /// <summary>The same, for a text that it writes again and again.</summary>
    public static Task WritesAsync(this KvorumProcess process, string text, int times) =>
        Wait.UntilAsync($"'{text}' {times} times from etcdctl", Wait.Usual, () =>
        {
            var isWritten = process.Output.Split(text).Length > times;
            Assert.False(
                !isWritten && process is { HasExited: true, ExitCode: not 0 },
                $"etcdctl failed before it wrote '{text}': {process.Errors}");
            return isWritten;
        });

    private static Dictionary<string, string> Variables(string endpoints) =>
        new() { ["ETCDCTL_API"] = "3", ["ETCDCTL_ENDPOINTS"] = endpoints };
}
