namespace Kvorum.Server;

/// <summary>The validated settings of scheduled backups.</summary>
internal sealed record BackupSettings(string Directory, TimeSpan Interval, int Kept)
{
    public const int KeptMax = 10_000;

    /// <returns>Null for a node without scheduled backups.</returns>
    /// <exception cref="ArgumentException">A setting is wrong.</exception>
    public static BackupSettings? Of(ServerOptions options)
    {
        if (options.BackupPath is null)
        {
            OptionCheck.Require(
                options is { BackupInterval: null, BackupsKept: null }, "backup-dir",
                "a directory, because --backup-interval or --backup-keep is set", "none");
            return null;
        }

        var path = ResolvePath(options.BackupPath);
        var (interval, kept) = (options.BackupInterval ?? TimeSpan.FromHours(1), options.BackupsKept ?? 24);
        var relative = Path.GetRelativePath(options.DataPath, path);
        OptionCheck.Require(
            Path.IsPathRooted(relative) || relative.Split(Path.DirectorySeparatorChar)[0] == "..", "backup-dir",
            "a directory outside of --data-dir, which a recovery replaces", path);
        OptionCheck.Require(
            interval is { TotalSeconds: >= 1, TotalDays: <= 366 }, "backup-interval", "1 second to 366 days",
            $"{interval.TotalSeconds} s");
        OptionCheck.Require(kept is >= 1 and <= KeptMax, "backup-keep", $"1 to {KeptMax}", $"{kept}");
        return new BackupSettings(path, interval, kept);
    }

    /// <summary>A plain path is not looked up, so that a hung mount does not block the node's start.</summary>
    public static string ResolvePath(string text, string root = "") => Path.GetFullPath(
        text.Length > 0 && TypedPath.MistakeIn(text) is null
            ? Path.Combine(root, text)
            : TypedPath.ResolveOption("--backup-dir", text, root: root));
}
