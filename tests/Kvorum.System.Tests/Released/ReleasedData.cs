using System.Formats.Tar;
using System.IO.Compression;

namespace Kvorum.SystemTests.Released;

/// <summary>
/// What a released build wrote on each engine: the data directories n1 and n2 (stopped) and n3 (killed), a backup
/// (snapshot.db), and etcdctl's listing of all keys (all-keys.json). The archives are never regenerated.
/// </summary>
/// <param name="Users">Each has the password NAME-password. Authentication is enabled if there are any.</param>
internal sealed record ReleasedData(
    string Commit, long Revision, long CompactedRevision, int KeyCount, string LeasedKey, string[] Users)
{
    public static ReleasedData First { get; } = new(ReleasedBuild.First, 9012, 5000, 371, "leased", []);

    public static ReleasedData Second { get; } =
        new(ReleasedBuild.Second, 925, 100, 184, "app/leased", ["app", "root"]);

    public void Extract(string engine, string directory)
    {
        using var file = File.OpenRead(Path.Combine(AppContext.BaseDirectory, $"Released/{Commit}/{engine}.tar.br"));
        using var archive = new BrotliStream(file, CompressionMode.Decompress);
        TarFile.ExtractToDirectory(archive, directory, overwriteFiles: false);
    }
}
