using System.Buffers;

namespace Kvorum.Kv.Tests;

public sealed class InitialStateTests
{
    /// <summary>Members that different builds restored from one backup must start with the same state hash.</summary>
    [Theory]
    [InlineData(0, 100)]
    [InlineData(5, 100)]
    [InlineData(6, KvLimits.ValueBytesMax + 1)]
    public void References_give_the_same_snapshot_as_values(long compacted, int largestBytes)
    {
        byte[][] values = [[1], [], [2, 3], new byte[largestBytes]];
        using var plain = new InitialState();
        using var referring = new InitialState { Resolver = reference => values[reference[0]] };
        for (byte i = 0; i < values.Length; i++)
        {
            var header = new RowHeader(new Revision(2 + i, 0), 2 + (i % 2), 1 + (i / 2), 0, IsTombstone: false);
            plain.Put([(byte)(i % 2)], values[i], header);
            referring.PutReference([(byte)(i % 2)], [i], values[i].Length, header);
        }

        plain.Delete([0], new Revision(6, 0));
        referring.Delete([0], new Revision(6, 0));

        Assert.Equal(SnapshotOf(plain, compacted), SnapshotOf(referring, compacted));
    }

    private static byte[] SnapshotOf(InitialState state, long compacted)
    {
        using var capture = state.Capture(revision: 6, compacted);
        var output = new ArrayBufferWriter<byte>();
        capture.WriteTo(bytes => output.Write(bytes));
        return output.WrittenSpan.ToArray();
    }
}
