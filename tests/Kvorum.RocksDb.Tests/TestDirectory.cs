using Kvorum.Kv;

namespace Kvorum.RocksDb.Tests;

/// <summary>A place for engines, gone with the test.</summary>
internal sealed class TestDirectory : IDisposable
{
    public const long RoomyBytes = 1L << 40;

    private int _engines;

    public TestDirectory()
    {
        Assert.SkipWhen(RocksLibrary.Missing is not null, RocksLibrary.Missing ?? "");
        Path = Directory.CreateTempSubdirectory("kvorum-rocks-").FullName;
    }

    /// <summary>Small buffers, so that tests reach files, too. Even a small store compresses its values.</summary>
    public static RocksOptions Options { get; } =
        new() { WriteBufferBytes = 1 << 20, BlockCacheBytes = 8 << 20, CachedDataBytesMax = 0 };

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

        database.LetGo();
        return rows;
    }

    /// <summary>An engine that compresses large values once the version allows it and its sizes are counted.</summary>
    public static IEngine OpenRoomy(string path)
    {
        var engine = RocksDirectory.Open(path, Options, new EngineIdentity(1, 1));
        engine.LimitWaste(RoomyBytes);
        return engine;
    }

    public void Dispose() => Directory.Delete(Path, recursive: true);
}
