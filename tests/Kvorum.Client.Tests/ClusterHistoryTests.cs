using Microsoft.Extensions.Logging.Abstractions;

namespace Kvorum.Client.Tests;

public sealed class ClusterHistoryTests
{
    private readonly ClusterHistory _history = new(NullLogger.Instance);

    [Theory]
    [InlineData(1, 10, "a=1,b=2", true, false)]
    [InlineData(1, 9, "a=1,b=2", false, false)] // A node that lags.
    [InlineData(1, 11, "a=1,b=7", true, false)] // A wiped disk.
    [InlineData(1, 11, "c=3", true, false)] // All members were replaced, one by one.
    [InlineData(1, 11, null, true, false)] // An earlier release, or etcd.
    [InlineData(2, 11, "a=1", false, true)] // A forced new cluster.
    [InlineData(1, 9, null, true, true)]
    [InlineData(1, 11, "a=6,b=7", false, true)]
    public void Only_another_cluster_ends_the_history(
        ulong cluster, long revision, string? incarnations, bool isLinearizable, bool ends)
    {
        Observe(_history.Now, 1, 10, "a=1,b=2");
        var before = _history.Now;

        Observe(before, cluster, revision, incarnations, isLinearizable);

        Assert.Equal(ends, before.Replaced.IsCancellationRequested);
        Assert.False(_history.Now.Replaced.IsCancellationRequested);
    }

    [Theory]
    [InlineData("ab@10", false)]
    [InlineData("ab@9", true)] // The source took writes after the cut-over.
    [InlineData("ac@10", true)]
    [InlineData("ab@", true)]
    public void A_migration_continues_the_history_that_it_has_copied(string migrated, bool ends)
    {
        Observe(_history.Now, 0xab, 10);
        var before = _history.Now;

        _history.Observe(before, 2, 12, new HistoryHints("a=1", migrated), isLinearizable: true);

        Assert.Equal(ends, before.Replaced.IsCancellationRequested);
    }

    [Fact]
    public void Responses_that_overtake_each_other_end_no_history()
    {
        Observe(_history.Now, 1, 10);
        var early = _history.Now;
        Observe(_history.Now, 1, 20);
        Observe(early, 1, 15);
        Assert.False(early.Replaced.IsCancellationRequested);

        Observe(_history.Now, 2, 5);
        var restored = _history.Now;
        Observe(early, 1, 21);
        Assert.Equal(restored, _history.Now);
    }

    private void Observe(
        ObservedRevision sent, ulong cluster, long revision, string? incarnations = null, bool isLinearizable = true) =>
        _history.Observe(sent, cluster, revision, new HistoryHints(incarnations), isLinearizable);
}
