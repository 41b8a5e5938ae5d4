#nullable enable
#pragma warning disable IDE0005 // MSBuild compiles this file without implicit usings.
using System;
using System.IO;
using System.Linq;

namespace Kvorum.Mutants;

/// <summary>
/// Applies a patch without line numbers: hunks begin with a line "@@", and their lines with ' ', '-' or '+'.
/// </summary>
public static class MutantPatch
{
    /// <exception cref="InvalidDataException">A hunk does not match exactly once.</exception>
    public static string Apply(string source, string patch)
    {
        source = "\n" + source;
        foreach (var hunk in ("\n" + patch.Remove(patch.Length - 1)).Split(["\n@@\n"], StringSplitOptions.None).Skip(1))
        {
            var before = Without(hunk, '+');
            var at = source.IndexOf(before, StringComparison.Ordinal);
            if (at < 0 || at != source.LastIndexOf(before, StringComparison.Ordinal))
            {
                throw new InvalidDataException($"Expected these lines exactly once in the source:{before}");
            }

            source = source.Remove(at, before.Length).Insert(at, Without(hunk, '-'));
        }

        return source.Remove(0, 1);
    }

    private static string Without(string hunk, char mark) => "\n" + string.Concat(hunk.Split('\n')
        .Where(line => line.FirstOrDefault() != mark)
        .Select(line => string.Concat(line.Skip(1)) + "\n"));
}

#if !NET
/// <summary>The build's task: writes a patched copy of a source file, unless it is there already.</summary>
public sealed class PatchSource : Microsoft.Build.Utilities.Task
{
    public string Source { get; set; } = "";

    public string Patch { get; set; } = "";

    public string Copy { get; set; } = "";

    public override bool Execute()
    {
        var text = MutantPatch.Apply(File.ReadAllText(Source), File.ReadAllText(Patch));
        if (!File.Exists(Copy) || File.ReadAllText(Copy) != text)
        {
            File.WriteAllText(Copy, text);
        }

        return true;
    }
}
#endif
