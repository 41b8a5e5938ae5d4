using System.Formats.Tar;
using System.IO.Compression;

namespace Kvorum.SystemTests.Released;

/// <summary>
/// What the released build wrote on each engine: the data directories n1 and n2 (stopped) and n3 (killed), a backup
/// (snapshot.db), and etcdctl's listing of all keys (all-keys.json). The archives are never regenerated.
/// </summary>
internal static class ReleasedData
{
    public const long Revision = 9012;
    public const long CompactedRevision = 5000;
    public const int KeyCount = 371;

    public static void Extract(string engine, string directory)
    {
        using var file = File.OpenRead(Path.Combine(AppContext.BaseDirectory, $"Released/8ebd899/{engine}.tar.br"));
        using var archive = new BrotliStream(file, CompressionMode.Decompress);
        TarFile.ExtractToDirectory(archive, directory, overwriteFiles: false);
    }
}
