using System.Buffers.Binary;
using Kvorum.Server.Backup.Snapshots;

namespace Kvorum.Server.Tests.Etcd.Snapshots;

public class BoltWriterTests
{
    [Theory]
    [InlineData(0, 0, 1)]
    [InlineData(1, 10, 1)]
    [InlineData(2, 10_000, 2)]
    [InlineData(120, 4_000, 2)]
    [InlineData(150, 4_000, 3)]
    [InlineData(200_000, 8, 3)]
    [InlineData(3, 1_600_000, 2)]
    public void What_is_written_is_read_again_whatever_its_size(int rows, int valueBytes, int depth)
    {
        var file = Write(rows, valueBytes);
        Assert.Equal(depth, file.Depth);
        Assert.Equal(["a", "b", "c"], file.Buckets.Keys);
        Assert.Empty(file.Buckets["a"]);
        Assert.Equal("k"u8.ToArray(), Assert.Single(file.Buckets["c"]).Key);
        Assert.Equal(rows, file.Buckets["b"].Count);
        for (var i = 0; i < rows; i++)
        {
            var (key, value) = file.Buckets["b"][i];
            Assert.Equal(Key(i), key);
            Assert.Equal(valueBytes, value.Length);
            Assert.Equal(-1, value.AsSpan().IndexOfAnyExcept((byte)i));
        }
    }

    /// <summary>Around the number of children at which a branch begins its next page, and its next level.</summary>
    [Fact]
    public void No_branch_has_a_single_child()
    {
        for (var rows = 100; rows < 400; rows++)
        {
            Assert.Equal(rows, Write(rows, 4_000).Buckets["b"].Count);
        }
    }

    private static BoltFile Write(int rows, int valueBytes)
    {
        var extent = Write(rows, valueBytes, default, null);
        using var file = new MemoryStream();
        Assert.Equal(extent, Write(rows, valueBytes, extent, file));
        Assert.Equal(extent.Bytes, file.Length);
        return BoltFile.Read(file.ToArray());
    }

    private static BoltExtent Write(int rows, int valueBytes, BoltExtent extent, Stream? output)
    {
        var writer = new BoltWriter(extent);
        writer.EndBucket("a"u8);
        var value = new byte[valueBytes];
        for (var i = 0; i < rows; i++)
        {
            value.AsSpan().Fill((byte)i);
            writer.Put(Key(i), value);
            output?.Write(writer.Output.WrittenSpan);
            writer.Output.ResetWrittenCount();
        }

        writer.EndBucket("b"u8);
        writer.Put("k"u8, default);
        writer.EndBucket("c"u8);
        var written = writer.End();
        output?.Write(writer.Output.WrittenSpan);
        return written;
    }

    private static byte[] Key(int number)
    {
        var key = new byte[17];
        BinaryPrimitives.WriteInt32BigEndian(key, number);
        return key;
    }
}
