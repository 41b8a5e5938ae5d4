using System.IO.Compression;
using System.Text.Json;

namespace Kvorum.Client.Tests;

/// <summary>What a release stored for a case of <see cref="ReleasedValueTests"/>, as a value and as a member.</summary>
internal sealed record ReleasedValue(string Release, string Case, string Value, string Member);

/// <summary>The recorded values, oldest release first. The file is a compressed JSON array.</summary>
internal static class ReleasedValues
{
    private static readonly string Path = Repository.At("tests/Kvorum.Client.Tests/ReleasedValues.json.br");

    public static List<ReleasedValue> Read()
    {
        using var file = new BrotliStream(File.OpenRead(Path), CompressionMode.Decompress);
        return JsonSerializer.Deserialize<List<ReleasedValue>>(file) ?? [];
    }

    public static void Write(List<ReleasedValue> rows)
    {
        using var file = new BrotliStream(File.Create(Path), new BrotliCompressionOptions { Quality = 9 });
        JsonSerializer.Serialize(file, rows);
    }
}
