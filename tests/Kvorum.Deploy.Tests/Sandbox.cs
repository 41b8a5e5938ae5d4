using System.Diagnostics;

namespace Kvorum.Deploy.Tests;

/// <summary>
/// A machine inside of this one, with its own network, processes and mounts: tests use the ports and names that users
/// do, and touch nothing of the machine's. All that was started in it ends with it, also when the test run is killed.
/// </summary>
internal sealed class Sandbox : IDisposable
{
    /// <summary>Generous, because two cores may be busy; a command that is right never needs it.</summary>
    private static readonly TimeSpan CommandLimit = TimeSpan.FromMinutes(3);

    /// <summary>
    /// Its first process ends when nobody holds its input any more, and takes all others along. It is the shell, not
    /// 'cat', because the first process has to take note of the end of orphans.
    /// </summary>
    /// <remarks>
    /// A bridge takes the lowest MAC address of its ports unless it is given one, which Debian 12's netavark omits.
    /// Without arp_notify, containers keep sending to the old address, and lose their gateway and name server.
    /// </remarks>
    private const string FirstProcess =
        "mount -t tmpfs none /run && mount -t tmpfs none /dev/shm && mkdir /run/netns && ip link set lo up "
        + "&& echo 1 > /proc/sys/net/ipv4/conf/all/arp_notify && echo ready && cat; true";

    private readonly Process _outer;
    private readonly string _pid;
    private readonly Dictionary<string, string> _environment;

    private Sandbox(Process outer, IReadOnlyDictionary<string, string> environment, int slowdown)
    {
        Slowdown = slowdown;
        _outer = outer;
        _pid = File.ReadAllText($"/proc/{outer.Id}/task/{outer.Id}/children").Trim();
        _environment = new Dictionary<string, string>(environment);
    }

    /// <summary>The factor by which waits are longer, for commands that reach emulated machines.</summary>
    public int Slowdown { get; }

    /// <summary>The arguments with which nsenter enters it.</summary>
    public string[] Entry => ["--target", _pid, "--net", "--mount", "--pid"];

    /// <summary>Skips the test, with the reason, where no such machine can be made.</summary>
    /// <param name="environment">For all commands.</param>
    public static Sandbox Start(IReadOnlyDictionary<string, string> environment, int slowdown = 1)
    {
        Assert.SkipUnless(Environment.IsPrivilegedProcess, "Only root may make networks and mounts.");
        Tool.Require("ip", "Debian package iproute2");
        string[] arguments =
        [
            "--net", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc", "sh", "-c", FirstProcess,
        ];
        var outer = Process.Start(new ProcessStartInfo("unshare", arguments)
        {
            RedirectStandardInput = true,
            RedirectStandardOutput = true,
            RedirectStandardError = true,
        }) ?? throw new InvalidOperationException("'unshare' did not start.");
        var isReady = outer.StandardOutput.ReadLine() == "ready";
        if (!isReady)
        {
            var reason = outer.StandardError.ReadToEnd().Trim();
            outer.Dispose();
            Assert.Skip($"This machine allows no other inside of it: {reason}");
        }

        return new Sandbox(outer, environment, slowdown);
    }

    /// <summary>Runs a line as a person would type it there, in the root of the repository.</summary>
    public async Task<(int Code, string Output)> RunAsync(string line)
    {
        try
        {
            return await EnterAsync(line);
        }
        catch (TimeoutException e)
        {
            // The ages of the processes tell a slow command from one that hangs.
            var (_, processes) = await EnterAsync("ps -eo etimes,stat,wchan:20,args --columns 120");
            throw new TimeoutException($"{e.Message}\n{processes}");
        }
    }

    /// <summary>Starts a program there. It is the only child of the returned process.</summary>
    public KvorumProcess Start(IEnumerable<string> command) =>
        KvorumProcess.Start("nsenter", [.. Entry, .. command], _environment);

    /// <summary>How this process reaches one of its paths.</summary>
    public string Outside(string path) => $"/proc/{_pid}/root{path}";

    public void Dispose()
    {
        _outer.StandardInput.Close();
        if (!_outer.WaitForExit(CommandLimit))
        {
            _outer.Kill(entireProcessTree: true); // The kernel ends what is inside.
        }

        _outer.Dispose();
    }

    private Task<(int Code, string Output)> EnterAsync(string line) => Tool.TryRunAsync(
        Slowdown * CommandLimit,
        "nsenter",
        [.. Entry, "bash", "-c", $"cd '{Repository.Root}' && {line}"],
        _environment);
}
