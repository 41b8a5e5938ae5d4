namespace Kvorum.Server.Tests.Budget;

/// <summary>All sizes are in MiB.</summary>
public sealed class HeapHeadroomTests
{
    private long _size;
    private int _collections;

    [Theory]
    [InlineData(192, 176, 176, 176, 0, 0)]
    [InlineData(8_192, 8_000, 8_000, 8_000, 0, 0)]
    [InlineData(192, 177, 172, 172, 1, 0)]
    [InlineData(192, 181, 180, 164, 2, 0)]
    [InlineData(192, 181, 180, 165, 2, 21)]
    public void Connections_are_closed_only_if_live_objects_nearly_fill_the_heap(
        long heap, long size, long afterYoung, long live, int collections, long freed)
    {
        _size = size;

        Assert.Equal(freed << 20, Create(heap, afterYoung, live).MakeRoom());
        Assert.Equal(collections, _collections);
    }

    [Fact]
    public void A_collection_that_did_not_help_is_repeated_only_after_growth()
    {
        var headroom = Create(192, afterYoung: 182, live: 182);
        _size = 182;
        headroom.MakeRoom();

        _size = 186;
        Assert.Equal(0, headroom.MakeRoom());
        Assert.Equal(2, _collections);

        _size = 187;
        Assert.Equal(38 << 20, headroom.MakeRoom());
    }

    private HeapHeadroom Create(long heap, long afterYoung, long live) => new(heap << 20, () => _size << 20, age =>
    {
        _collections++;
        _size = age == 1 ? afterYoung : live;
    });
}
