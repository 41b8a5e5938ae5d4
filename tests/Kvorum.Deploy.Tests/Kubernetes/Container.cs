using System.Runtime.InteropServices;

namespace Kvorum.Deploy.Tests.Kubernetes;

/// <summary>
/// A root directory with this machine's /usr, a program and volumes. Its commands run there as the pod's user, in the
/// pod's network, and can write only to volumes.
/// </summary>
internal sealed class Container
{
    /// <summary>The last three make a Debug build start faster.</summary>
    private static readonly string[] RuntimeVariables =
    [
        "PATH=/opt/first:/opt/kvorum:/usr/bin", "HOME=/home/app", "DOTNET_ROOT=/opt/dotnet",
        "AWS_EC2_METADATA_DISABLED=true",
        "DOTNET_TC_CallCounting=0", "DOTNET_TieredPGO=0", "DOTNET_EnableWriteXorExecute=0",
    ];

    public required Sandbox Sandbox { get; init; }

    public required string Pod { get; init; }

    /// <summary>An empty directory.</summary>
    public required string Root { get; init; }

    /// <summary>As USER:GROUP.</summary>
    public required string User { get; init; }

    public required string WorkingDirectory { get; init; }

    public required ContainerCommand Command { get; init; }

    /// <summary>Runs the command that follows it in this container, for a shell outside of the sandbox.</summary>
    public string[] ExecCommand => ["nsenter", .. Sandbox.Entry, .. Entry];

    private string MountTable => $"{Root}.fstab";

    private string[] Entry =>
    [
        "nsenter", $"--net={PodNetwork.PathOf(Pod)}", "unshare", "--mount",
        "sh", "-c", "mount --all --fstab \"$0\" && exec \"$@\"", MountTable,
        Tool.Require("chroot", "Debian package coreutils"), $"--userspec={User}", "--groups=", Root,
        "/usr/bin/env", "--ignore-environment", $"--chdir={WorkingDirectory}", .. RuntimeVariables,
        .. Command.Variables.Select(variable => $"{variable.Key}={variable.Value}"),
    ];

    /// <summary>Signals the command that <see cref="Start"/> began, unless it has ended.</summary>
    public static Task SignalAsync(KvorumProcess started, string signal) => Wait.UntilAsync(
        "a process to signal", Wait.Usual, async () => started.HasExited || await Tool.TryRunAsync(
            Wait.Usual, "sh", ["-c", $"kill -{signal} $(cat /proc/$0/task/$0/children)", $"{started.Pid}"]) is (0, _));

    /// <param name="program">The folder of the image's program.</param>
    public void Create(string program, string hosts, IEnumerable<(string Source, string Path, bool IsReadOnly)> volumes)
    {
        Directory.CreateDirectory($"{Root}/etc");
        Directory.CreateDirectory($"{Root}/tmp");
        File.WriteAllText($"{Root}/etc/hosts", hosts);
        File.WriteAllText($"{Root}/etc/nsswitch.conf", "hosts: files\n");
        foreach (var name in (string[])["bin", "lib", "lib64"])
        {
            File.CreateSymbolicLink($"{Root}/{name}", $"usr/{name}");
        }

        var dotnet = Path.GetFullPath("../../..", RuntimeEnvironment.GetRuntimeDirectory());
        (string Source, string Path, bool IsReadOnly)[] mounts =
        [
            ("/usr", "/usr", true), ("/dev", "/dev", false), ("/proc", "/proc", false), (dotnet, "/opt/dotnet", true),
            (program, "/opt/kvorum", true), .. volumes,
        ];
        File.WriteAllLines(MountTable, mounts.Select(mount =>
            $"{mount.Source.Replace(" ", @"\040")} {Directory.CreateDirectory(Root + mount.Path).FullName} none "
            + (mount.IsReadOnly ? "bind,ro" : "bind")));
    }

    /// <param name="arguments">Another command, as with 'kubectl exec'.</param>
    public KvorumProcess Start(IEnumerable<string>? arguments = null) =>
        Sandbox.Start([.. Entry, .. arguments ?? Command.Arguments]);

    public async Task<(int Code, string Output)> ExecAsync(IEnumerable<string> arguments)
    {
        using var process = Start(arguments);
        await process.FeedAsync([]);
        return (await process.WaitForExitAsync(4 * Wait.Usual), $"{process.Output}\n{process.Errors}".Trim());
    }
}
