using Kvorum.Kv;

namespace Kvorum.RocksDb.Tests;

/// <summary>A place for engines, gone with the test.</summary>
internal sealed class TestDirectory : IDisposable
{
    private int _engines;

    public TestDirectory()
    {
        Assert.SkipWhen(RocksLibrary.Missing is not null, RocksLibrary.Missing ?? "");
        Path = Directory.CreateTempSubdirectory("kvorum-rocks-").FullName;
    }

    /// <summary>Small buffers, so that tests reach files, too.</summary>
    public static RocksOptions Options { get; } = new() { WriteBufferBytes = 1 << 20, BlockCacheBytes = 8 << 20 };

    public string Path { get; }

    /// <summary>As a node opens it.</summary>
    public IEngine OpenNew() =>
        RocksDirectory.Open(System.IO.Path.Combine(Path, $"{++_engines}"), Options, new EngineIdentity(1, 1));

    /// <summary>The rows of some tables of the closed engine in <see cref="Path"/>, in hexadecimal.</summary>
    public List<string> Stored(params Table[] tables)
    {
        var rows = new List<string>();
        var database = new Database(Path, Options);
        using (var cursor = database.Iterate(Keys.Generation(1), Keys.Generation(uint.MaxValue)))
        {
            for (var isAtKey = cursor.Seek(Keys.Generation(1)); isAtKey; isAtKey = cursor.MoveNext())
            {
                if (tables.Contains((Table)cursor.Key[4]))
                {
                    rows.Add($"{Convert.ToHexString(cursor.Key)}={Convert.ToHexString(cursor.Value)}");
                }
            }
        }

        database.Release();
        return rows;
    }

    public void Dispose() => Directory.Delete(Path, recursive: true);
}
