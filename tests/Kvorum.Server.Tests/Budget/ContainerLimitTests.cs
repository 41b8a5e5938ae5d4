using Kvorum.Server.Load;

namespace Kvorum.Server.Tests.Budget;

/// <summary>When a node collects for its container. Sizes are in MiB, for a container of 256.</summary>
public sealed class ContainerLimitTests
{
    private readonly ContainerLimit _limit;
    private long _size;
    private int _collections;

    public ContainerLimitTests() => _limit = new(() => (_size, 230), () => _collections++);

    [Theory]
    [InlineData(229, 40)]
    [InlineData(255, 0)]
    public void It_does_nothing_with_room_or_with_few_connections(long size, long lent) =>
        Assert.False(Collects(size, lent));

    [Theory]
    [InlineData(250, 40, false)]
    [InlineData(251, 38, false)]
    [InlineData(229, 0, false)]
    [InlineData(257, 40, true)]
    [InlineData(250, 20, true)]
    [InlineData(250, 0, true)]
    public void It_collects_once_more_after_growth_or_closed_connections(long size, long lent, bool collects)
    {
        Assert.True(Collects(250, lent: 40));

        Assert.Equal(collects, Collects(size, lent));
        Assert.False(Collects(size, lent));
    }

    [Fact]
    public void The_memory_of_closed_connections_is_returned_when_the_container_fills_later()
    {
        Assert.True(Collects(240, lent: 40));
        Assert.False(Collects(210, lent: 0));

        Assert.True(Collects(230, lent: 0));
        Assert.False(Collects(255, lent: 0));
    }

    [Theory]
    [InlineData(180, 0)]
    [InlineData(190, 0)]
    [InlineData(240, 50)]
    public void Connections_must_free_only_what_the_collection_did_not(long sizeAfter, long toFree)
    {
        _size = 250;
        var limit = new ContainerLimit(() => (_size, 230), () => _size = sizeAfter);

        Assert.Equal(toFree, limit.ReclaimMemory(lentBytes: 60));
        Assert.Equal(0, limit.ReclaimMemory(lentBytes: 60));
    }

    private bool Collects(long size, long lent)
    {
        (_size, _collections) = (size, 0);
        _limit.ReclaimMemory(lent);
        return _collections > 0;
    }
}
