using System.IO.Compression;
using Kvorum.Server.Backup.Snapshots;

namespace Kvorum.Server.Tests.Etcd.Snapshots;

/// <summary>How much of a compressed file is unpacked.</summary>
public sealed class SnapshotSourceTests : IDisposable
{
    private const int ContentBytes = 4 << 20;

    private readonly TemporaryDirectory _directory = new();

    public void Dispose() => _directory.Dispose();

    [Fact]
    public void A_wrong_file_is_refused_after_its_first_bytes()
    {
        var path = Gzip([(byte)'<', .. new byte[ContentBytes]]);

        Assert.Equal(BoltReader.MetaEndMax, UnpackedBytesOf(path));
        var refusal = Assert.Throws<InvalidDataException>(() => new SnapshotContent(path, mayLackHash: true));
        Assert.Contains("found HTML or XML", refusal.Message, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    public void A_database_with_one_intact_meta_page_is_unpacked_whole(int page)
    {
        var content = new byte[ContentBytes];
        BoltFormat.WriteMeta(content.AsSpan(page * BoltFormat.PageBytes), (ulong)page, new(3, 1_024), freelistPage: 2);

        Assert.Equal(ContentBytes, UnpackedBytesOf(Gzip(content)));
    }

    private long UnpackedBytesOf(string path)
    {
        using var file = new SnapshotSource(path, _directory.Path, TestContext.Current.CancellationToken).Open();
        return file.Length;
    }

    private string Gzip(byte[] content)
    {
        var path = _directory.At("snapshot.gz");
        using var packed = new GZipStream(File.Create(path), CompressionLevel.Fastest);
        packed.Write(content);
        return path;
    }
}
