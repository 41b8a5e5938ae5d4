using Kvorum.Storage;

namespace Kvorum.Server.Input;

/// <summary>Resolves symbolic links in paths.</summary>
internal static class RealPath
{
    /// <summary>The maximum number of links to follow, as in Linux. It breaks cycles.</summary>
    private const int LinksMax = 40;

    /// <summary>Returns the full path with all links resolved. The path need not exist.</summary>
    public static string Of(string path)
    {
        var links = 0;
        return Resolve(Path.GetFullPath(path));

        string Resolve(string full)
        {
            full = Path.TrimEndingDirectorySeparator(full);
            if (Path.GetDirectoryName(full) is not { } parent)
            {
                return full;
            }

            parent = Resolve(parent);
            var entry = new FileInfo(Path.Combine(parent, Path.GetFileName(full)));
            if (Path.Exists(entry.FullName) && entry.LinkTarget is { } target && links < LinksMax)
            {
                links++;
                return Resolve(Path.GetFullPath(target, parent));
            }

            return entry.FullName;
        }
    }

    /// <summary>Whether both paths lead to one file, through links or, on Linux, through two mounts.</summary>
    public static bool IsSame(string path, string other) => Of(path) == Of(other) || FileIdentity.IsSame(path, other);

    /// <summary>Whether a path is the directory, or below it.</summary>
    public static bool IsWithin(string path, string directory)
    {
        var relative = Path.GetRelativePath(Of(directory), Of(path));
        return !Path.IsPathRooted(relative) && relative.Split(Path.DirectorySeparatorChar)[0] != "..";
    }
}
