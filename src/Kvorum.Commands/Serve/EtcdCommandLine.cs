using System.Text;
using Kvorum.Server.Settings;
using Kvorum.Server.Status;

namespace Kvorum.Commands.Serve;

/// <summary>Translates a command line that was written for etcd into one of 'kvorum serve'.</summary>
internal static class EtcdCommandLine
{
    /// <summary>
    /// The name of a hidden flag that marks the program as a replacement for etcd, so that it uses some of etcd's
    /// defaults.
    /// </summary>
    public const string AsEtcd = "as-etcd";

    /// <summary>The output of 'etcd --version'. Deployment tools parse its first line.</summary>
    public static string Version =>
        $"etcd Version: {EtcdVersion.Server}\nKvorum Version: {ServerVersion.Text}";

    /// <summary>Whether the program was started through a link or a copy named etcd.</summary>
    public static bool IsProgramNamedEtcd()
    {
        // Read argv[0] from /proc, because Environment.ProcessPath resolves a symbolic link and loses its name.
        const string Arguments = "/proc/self/cmdline";
        var path = File.Exists(Arguments)
            ? Encoding.UTF8.GetString(File.ReadAllBytes(Arguments)).Split('\0')[0]
            : Environment.ProcessPath;
        return Path.GetFileName(path) is "etcd" or "etcd.exe";
    }

    /// <summary>
    /// Normalizes the flags of 'serve', 'config' and etcd-style command lines. Other commands are returned unchanged.
    /// </summary>
    public static string[] Translate(string[] args, bool isNamedEtcd, Func<string, string?> variable)
    {
        if (args is ["serve", .. var rest])
        {
            return ["serve", .. Normalize(rest).SelectMany(flag => flag.Words)];
        }

        if (args is ["config", .. var settings])
        {
            string[] start = isNamedEtcd ? ["config", $"--{AsEtcd}"] : ["config"];
            return [.. start, .. Normalize(settings).SelectMany(flag => flag.Words)];
        }

        // Treat the command line as etcd's if the program is named etcd, or if the first argument is a server flag. If
        // there are no arguments, treat it as etcd's when running under systemd with ETCD_* variables set, because
        // etcd's systemd units pass no arguments.
        var isEtcd = isNamedEtcd || (args is [var first, ..]
            ? NameOf(first) is { } name && !IsObsolete(name)
            : variable(SystemdNotifier.Variable) is not null
                && EtcdFlagTable.All.Any(flag => variable(flag.Variable) is not null));

        // As in Go's flag package, the last occurrence of a repeated flag wins.
        var words = Normalize(args).GroupBy(flag => flag.Name).SelectMany(same => same.Last().Words);
        return isEtcd ? ["serve", $"--{AsEtcd}", .. words] : args;
    }

    /// <summary>
    /// Converts Go-style flags, which may have one dash or two, and where "--flag=" means an empty value.
    /// </summary>
    private static IEnumerable<(string Name, string[] Words)> Normalize(string[] args)
    {
        for (var i = 0; i < args.Length; i++)
        {
            if (NameOf(args[i]) is not { } name)
            {
                yield return (args[i], [args[i] == "-help" ? "--help" : args[i]]);
                continue;
            }

            var value = args[i].Split('=', 2).ElementAtOrDefault(1) ?? (IsObsolete(name) ? "true" : null);
            if (value is null && i + 1 < args.Length
                && !(EtcdFlagTable.IsSwitch(name) ? args[i + 1].StartsWith('-') : NameOf(args[i + 1]) is not null))
            {
                value = args[++i];
            }

            yield return (name, value switch
            {
                null => [$"--{name}"],
                "" or ['-', ..] => [$"--{name}", value],
                _ => [$"--{name}={value}"],
            });
        }
    }

    /// <summary>
    /// Whether this is one of etcd's obsolete flags, such as -v. Such a flag never takes the next argument as its
    /// value. Nor does it cause the command line to be treated as etcd's, so 'kvorum -v' does not start a node.
    /// </summary>
    private static bool IsObsolete(string name) => EtcdFlagTable.Find(name)?.Row == EtcdFlagTable.Obsolete;

    private static string? NameOf(string word)
    {
        var name = (word is ['-', '-', .. var two] ? two : word is ['-', .. var one] ? one : "").Split('=')[0];
        return EtcdFlagTable.KeyOf(name) is null ? null : name;
    }
}
