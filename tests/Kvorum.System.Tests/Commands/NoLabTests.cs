using Kvorum.SystemTests.Running;

namespace Kvorum.SystemTests.Commands;

/// <summary>'kvorum lab' on a cluster that nobody wants to see broken.</summary>
[Collection(CommandCollection.Name)]
[Trait("Campaign", "sample")]
public sealed class NoLabTests(CommandFixture node)
{
    [Fact]
    public async Task A_cluster_without_a_lab_is_left_alone_and_the_way_to_one_is_told()
    {
        var (code, _, errors) = await node.TryAsync(["lab", "isolate", "n1"]);
        Assert.Equal(1, code);
        Assert.Contains("'kvorum up --lab'", errors, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_report_needs_nodes_that_can_be_spared()
    {
        var (code, _, errors) = await node.TryAsync(["lab", "report", "not-made"]);
        Assert.Equal(1, code);
        Assert.Contains("Expected a cluster of 3 nodes or more, found 1", errors, StringComparison.Ordinal);
        Assert.False(Directory.Exists("not-made"));
    }
}
