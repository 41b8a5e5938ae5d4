using System.Formats.Tar;
using System.IO.Compression;

namespace Kvorum.SystemTests.Released;

/// <summary>
/// What a released build wrote on each engine: the data directories n1 and n2 (stopped) and n3 (killed), a backup
/// (snapshot.db), and etcdctl's listing of all keys (all-keys.json). From 0.3 there is also an encrypted archive with
/// archive.key, and the listing at revision 700 (at700.json). The files are never regenerated.
/// </summary>
/// <param name="Users">Each has the password NAME-password. Authentication is enabled if there are any.</param>
internal sealed record ReleasedData(
    string Release, long Revision, long CompactedRevision, int KeyCount, string LeasedKey, string[] Users)
{
    public static ReleasedData First => Of("0.1");

    /// <summary>The limits, and the use, that the release reported.</summary>
    public string[] Quotas { get; init; } = [];

    public static ReleasedData Of(string release) => release switch
    {
        "0.1" => new(release, 9012, 5000, 371, "leased", []),
        "0.2" => new(release, 925, 100, 184, "app/leased", ["app", "root"]),
        "0.3" or "0.4" or "0.5" or "0.6" => new(release, 925, 100, 184, "app/leased", ["app", "root"])
        {
            Quotas = ["app/: 920280 of 67108864 bytes, 182 of 100000 keys", "app: 100 leases"],
        },
        "0.7" => new(release, 807, 100, 193, "app/leased", ["app", "root"])
        {
            Quotas = ["app/: 508894 of 67108864 bytes, 191 of 100000 keys", "app: 100 leases"],
        },
        "0.8" => new(release, 807, 100, 193, "app/leased", ["app", "root"])
        {
            Quotas = ["app/: 508894 of 67108864 bytes, 191 of 100000 keys", "app: 100 leases"],
        },
        "0.9" => new(release, 807, 100, 193, "app/leased", ["app", "root"])
        {
            Quotas = ["app/: 508894 of 67108864 bytes, 191 of 100000 keys", "app: 100 leases"],
        },
        _ => throw new ArgumentException($"Release {release} has no stored data.", nameof(release)),
    };

    public void Extract(string engine, string directory)
    {
        var commit = ReleasedBuild.CommitOf(Release);
        using var file = File.OpenRead(Path.Combine(AppContext.BaseDirectory, $"Released/{commit}/{engine}.tar.br"));
        using var archive = new BrotliStream(file, CompressionMode.Decompress);
        TarFile.ExtractToDirectory(archive, directory, overwriteFiles: false);
    }
}
