// An MSBuild task, which Directory.Build.targets compiles against .NET Standard 2.0.
using System;
using System.Collections.Generic;
using System.ComponentModel;
using System.Diagnostics;
using System.Globalization;
using System.IO;
using System.Linq;
using System.Text.RegularExpressions;
using Microsoft.Build.Framework;

/// <summary>The version of a source tree. Different contents get different versions, later ones higher.</summary>
/// <remarks>
/// 0.5.0                               the commit tagged v0.5.0
/// 0.5.0-rc.1                          the commit tagged v0.5.0-rc.1; it is above every 0.5.0-dev, also a later one
/// 0.5.0-dev.20261225181955.g1a2b3c4   any other commit, by its time in UTC; tags and history are not needed
/// 0.5.0-dev.20261225183010.local1234  changes, or no git data: the newest source file's time, all names' sum
/// </remarks>
public sealed class SourceVersion : Microsoft.Build.Utilities.Task
{
    /// <summary>'git archive' fills this in, and gives every file the commit's time.</summary>
    private const string Archived = "$Format:%ct %H %D$";

    private const string Sources =
        "src proto docs README.md Directory.Build.props Directory.Build.targets Directory.Packages.props";

    [Required]
    public string Root { get; set; }

    [Required]
    public string Prefix { get; set; }

    [Output]
    public string Version { get; set; }

    public override bool Execute()
    {
        var git = Path.Combine(Root, ".git");
        var head = Directory.Exists(git) || File.Exists(git)
            ? Git("log -1 --no-show-signature --decorate=short \"--format=%ct %H %D\"")
            : null;
        var commit = (head ?? Archived).Split(new[] { ' ' }, 3);
        var isKnown = long.TryParse(commit[0], NumberStyles.None, CultureInfo.InvariantCulture, out var seconds);
        var files = Sources.Split(' ').SelectMany(FilesAt).OrderBy(name => name, StringComparer.Ordinal).ToList();
        var newest = files.Max(
            name => new DateTimeOffset(File.GetLastWriteTimeUtc(Path.Combine(Root, name))).ToUnixTimeSeconds());
        var isChanged = head == null
            ? !isKnown || newest > seconds
            : Git("--no-optional-locks status --porcelain --untracked-files=normal -- " + Sources) != "";
        var sum = string.Join("\n", files).Aggregate(2166136261, (hash, letter) => (hash ^ letter) * 16777619); // FNV
        Version = isChanged ? $"{Prefix}-dev.{Stamp(newest)}.local{sum}"
            : Tagged(commit.Last()) ?? $"{Prefix}-dev.{Stamp(seconds)}.g{commit[1].Substring(0, 7)}";
        return true;
    }

    /// <summary>The highest version among a commit's references, or null if none is a tag for the prefix.</summary>
    private string Tagged(string references) =>
        Regex.Matches(references, $"tag: v({Regex.Escape(Prefix)}(?:-rc\\.([1-9][0-9]{{0,8}}))?)(?:,|$)").Cast<Match>()
            .OrderBy(tag => tag.Groups[2].Success ? int.Parse(tag.Groups[2].Value) : int.MaxValue)
            .LastOrDefault()?.Groups[1].Value;

    private static string Stamp(long seconds) =>
        DateTimeOffset.FromUnixTimeSeconds(seconds).ToString("yyyyMMddHHmmss", CultureInfo.InvariantCulture);

    private IEnumerable<string> FilesAt(string name)
    {
        var path = Path.Combine(Root, name);
        return File.Exists(path) ? new[] { name }
            : !Directory.Exists(path) ? Enumerable.Empty<string>()
            : Directory.GetFileSystemEntries(path).Select(Path.GetFileName)
                .Where(entry => entry != "bin" && entry != "obj")
                .SelectMany(entry => FilesAt(name + "/" + entry));
    }

    /// <summary>Null if git fails or is not installed.</summary>
    private string Git(string arguments)
    {
        try
        {
            using (var git = Process.Start(new ProcessStartInfo("git", arguments)
            {
                WorkingDirectory = Root,
                UseShellExecute = false,
                CreateNoWindow = true,
                RedirectStandardOutput = true,
                RedirectStandardError = true,
            }))
            {
                git.BeginErrorReadLine();
                var output = git.StandardOutput.ReadToEnd().Trim();
                git.WaitForExit();
                return git.ExitCode == 0 ? output : null;
            }
        }
        catch (Win32Exception)
        {
            return null;
        }
    }
}
