using System.Buffers;
using System.IO.Pipelines;
using Kvorum.Server.Load;

namespace Kvorum.Server.Tests.Budget;

public sealed class BlockPoolsTests
{
    private const int Large = BlockPools.StockBlockBytes;
    private const int Small = BlockPools.BlockBytes;

    [Theory]
    [InlineData(Large, 0)]
    [InlineData(8 * Large, 4)]
    [InlineData(1 << 30, 256)]
    public void All_sockets_share_one_bounded_stock_and_then_get_small_blocks(long pooledBytes, int stock)
    {
        var pools = new BlockPools(pooledBytes, () => { });
        using MemoryPool<byte> one = pools.Create(), other = pools.Create();

        for (var round = 0; round < 2; round++)
        {
            var blocks = Enumerable.Range(0, stock + 3).Select(n => (n % 2 == 0 ? one : other).Rent(Small)).ToList();

            var sizes = blocks.Select(block => block.Memory.Length);
            Assert.Equal([.. Enumerable.Repeat(Large, stock), Small, Small, Small], sizes);
            Assert.Equal(3 * Small, pools.RentedBytes);
            blocks.ForEach(block => block.Dispose());
        }
    }

    [Fact]
    public void Streams_take_nothing_from_the_stock()
    {
        using var sockets = new BlockPools(1 << 30, () => { }).Create();
        using var block = BlockPools.ForStreams(sockets).Rent(Small);

        Assert.Equal(Small, block.Memory.Length);
    }

    [Fact]
    public void Unread_responses_use_up_the_room_but_close_no_connection()
    {
        var (counted, pools) = (0L, new BlockPools(2 * Large, () => { }));
        using var sockets = pools.Create();
        using var buffers = new ConnectionBuffers(BlockPools.ForStreams(sockets), change => counted += change);
        var pipe = new Pipe(new PipeOptions(buffers));

        for (var i = 0; i < 2; i++)
        {
            Assert.True(buffers.HasSpace);
            pipe.Writer.GetSpan(30_000);
            pipe.Writer.Advance(30_000);
        }

        Assert.Equal((false, 0, 0), (buffers.HasSpace, counted, pools.RentedBytes));
        pipe.Writer.Complete();
        pipe.Reader.Complete();
        Assert.True(buffers.HasSpace);
    }

    [Fact]
    public async Task A_pipe_that_has_been_read_returns_its_block()
    {
        using var sockets = new BlockPools(2 * Large, () => { }).Create();
        var pipe = new Pipe(new PipeOptions(sockets));

        await pipe.Writer.WriteAsync(new byte[15_000], TestContext.Current.CancellationToken);
        Assert.True(pipe.Reader.TryRead(out var read) && read.Buffer.IsSingleSegment);
        pipe.Reader.AdvanceTo(read.Buffer.End);

        using var block = sockets.Rent(Small);
        Assert.Equal(Large, block.Memory.Length);
    }
}
