using System.Globalization;

namespace Kvorum.Server.Load;

/// <summary>
/// The lowest memory limits of this process's cgroup and its parents; <see cref="long.MaxValue"/> for none. The runtime
/// does not read memory.high, and misses memory.max if a part of the hierarchy is mounted a second time.
/// </summary>
/// <param name="BytesMax">Above it, the kernel kills the process.</param>
/// <param name="HighBytes">Above it, the kernel stalls the process.</param>
internal sealed record CgroupMemory(long BytesMax, long HighBytes)
{
    public long LowestBytes => Math.Min(BytesMax, HighBytes);

    /// <param name="root">The root of the file system. A file that is missing or unreadable sets no limit.</param>
    public static CgroupMemory Read(string root)
    {
        var groups = LinesOf(Path.Join(root, "proc/self/cgroup")).Select(line => line.Split(':', 3)).ToArray();
        return new(
            Math.Min(Lowest("", "memory.max"), Lowest("memory", "memory.limit_in_bytes")), Lowest("", "memory.high"));

        // The hierarchy of cgroup v2 names no controller. A path with ".." is outside of the visible hierarchy.
        long Lowest(string controller, string file) => (
            from fields in groups
            where fields.Length == 3 && fields[1].Split(',').Contains(controller)
            let names = fields[2].Split('/', StringSplitOptions.RemoveEmptyEntries)
            where !names.Contains("..")
            from depth in Enumerable.Range(0, names.Length + 1)
            from line in LinesOf(Path.Join([root, "sys/fs/cgroup", fields[1], .. names[..depth], file]))
            select BytesOf(line)).Append(long.MaxValue).Min();
    }

    private static long BytesOf(string line) =>
        long.TryParse(line, NumberStyles.None, CultureInfo.InvariantCulture, out var bytes) ? bytes : long.MaxValue;

    private static string[] LinesOf(string path)
    {
        try
        {
            return File.Exists(path) ? File.ReadAllLines(path) : [];
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return [];
        }
    }
}
