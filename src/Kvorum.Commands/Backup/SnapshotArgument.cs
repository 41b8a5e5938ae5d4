using System.CommandLine;

namespace Kvorum.Commands.Backup;

/// <summary>The FILE argument of 'snapshot inspect', 'snapshot restore' and 'import'.</summary>
internal static class SnapshotArgument
{
    public static Argument<string> Create() => new("FILE")
    {
        Description =
            "A Kvorum or etcd snapshot (plain, gzip, zip or tar), '-' for stdin, or a stopped etcd's data directory.",
    };

    public static Option<bool> SkipHashCheck() => new("--skip-hash-check")
    {
        Description = "Accept a file without a trailing hash, such as etcd's member/snap/db.",
    };

    public static string Read(ParseResult parsed, Argument<string> file)
    {
        var path = PathArgument.Read(file.Name, parsed.GetRequiredValue(file), Path.Exists);
        return path != "-" || Console.IsInputRedirected
            ? path
            : throw new UsageException("FILE: expected stdin to be a file or a pipe for '-', found a terminal.");
    }
}
