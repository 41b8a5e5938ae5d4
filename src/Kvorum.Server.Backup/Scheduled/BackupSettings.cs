using System.Text.RegularExpressions;
using Kvorum.Server.Input;
using Kvorum.Server.Settings;

namespace Kvorum.Server.Backup.Scheduled;

/// <summary>The validated settings of scheduled backups.</summary>
internal sealed partial record BackupSettings(string Directory, TimeSpan Interval, int Kept)
{
    public const int KeptMax = 10_000;

    /// <returns>Null for a node without scheduled backups.</returns>
    /// <exception cref="ArgumentException">A setting is wrong.</exception>
    public static BackupSettings? Of(ServerOptions options)
    {
        var given = BackupOptions.Of(options);
        if (given.Path is null)
        {
            OptionCheck.Require(
                given is { Interval: null, Kept: null }, "backup-dir",
                "a directory, because --backup-interval or --backup-keep is set", "none");
            return null;
        }

        var path = ResolvePath(given.Path);
        var interval = given.Interval ?? TimeSpan.FromHours(1);
        var kept = given.Kept ?? 24;
        var relative = Path.GetRelativePath(options.RootPath, path);
        OptionCheck.Require(
            Path.IsPathRooted(relative) || relative.Split(Path.DirectorySeparatorChar)[0] == "..", "backup-dir",
            "a directory outside of --data-dir, which a recovery replaces", path);
        OptionCheck.Require(
            interval is { TotalSeconds: >= 1, TotalDays: <= 366 }, "backup-interval", "1 second to 366 days",
            $"{interval.TotalSeconds} s");
        OptionCheck.Require(kept is >= 1 and <= KeptMax, "backup-keep", $"1 to {KeptMax}", $"{kept}");
        return new BackupSettings(path, interval, kept);
    }

    public static string ResolvePath(string text, string root = "") => ResolveDirectory("backup-dir", text, root);

    /// <summary>
    /// Returns the full path for a directory setting. It accesses the disk only if the text looks like a mistake, so
    /// that a hung mount does not block the node's start.
    /// </summary>
    /// <exception cref="ArgumentException">
    /// The text looks like something other than a path, such as "off" or a bucket address, and no directory of that
    /// name exists.
    /// </exception>
    public static string ResolveDirectory(string option, string text, string root)
    {
        var path = Path.GetFullPath(text.Length > 0 && UserInputPath.MistakeIn(text) is null
            ? Path.Combine(root, text)
            : UserInputPath.ResolveOption($"--{option}", text, root: root));
        var clean = UserInputText.Clean(text);
        var found = Switch().IsMatch(clean) ? "a switch; omit the setting to turn it off"
            : Remote().IsMatch(clean) ? "the address of a bucket or of another machine"
            : NoSinglePath().IsMatch(clean) ? "a list, a placeholder or the parameters of a URL"
            : null;
        OptionCheck.Require(
            found is null || System.IO.Directory.Exists(path), option,
            option == "archive" ? "a directory or s3://BUCKET/PREFIX" : "a directory",
            $"{found}. If it is a directory's name, create the directory first");
        return path;
    }

    [GeneratedRegex(
        @"\A(none|null|nil|no|off|false|disabled?|undefined|yes|on|true|enabled?|0|1|-)\z",
        RegexOptions.IgnoreCase | RegexOptions.CultureInvariant)]
    private static partial Regex Switch();

    /// <summary>
    /// Matches remote locations: an ARN, HOST:PATH, a mistyped s3 scheme, or an S3 host. A drive letter does not match.
    /// </summary>
    [GeneratedRegex(
        @"\A([^/\\:]{2,}:|s3;?//|[^/\\]*\.amazonaws\.com(/|\z))",
        RegexOptions.IgnoreCase | RegexOptions.CultureInvariant)]
    private static partial Regex Remote();

    [GeneratedRegex(@"[,;] ?/|<[^/]*>|[?&](endpoint|region)=")]
    private static partial Regex NoSinglePath();
}
