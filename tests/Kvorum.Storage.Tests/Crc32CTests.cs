using System.Numerics;

namespace Kvorum.Storage.Tests;

public sealed class Crc32CTests
{
    [Fact]
    public void The_check_value_is_the_standard_one() => Assert.Equal(0xE306_9283, Crc32C.Of("123456789"u8));

    [Fact]
    public void Every_length_and_alignment_equals_the_checksum_byte_by_byte()
    {
        var random = new Random(1);
        var bytes = new byte[2_500];
        random.NextBytes(bytes);
        for (var length = 0; length < bytes.Length - 8; length++)
        {
            var (part, start) = (new ArraySegment<byte>(bytes, random.Next(8), length), (uint)random.NextInt64());
            Assert.Equal(part.Aggregate(start, BitOperations.Crc32C), Crc32C.Continue(start, part));
        }
    }
}
