namespace Kvorum.Client.Tests;

/// <summary>The parts of a dictionary's copy that need no cluster.</summary>
public sealed class DictionaryCopyTests
{
    private const int Waiting = ChangeQueue<int>.ChangesMax;

    private static readonly DictionaryCodec<int> Codec = new("d", new JsonValueSerializer<int>());

    [Fact]
    public async Task A_slow_reader_hears_the_last_value_of_each_key_and_costs_no_more_than_its_limit()
    {
        var picture = Next(DictionarySnapshot<int>.Empty, 1, ("gone", 1), ("same", 1)).After;
        var reader = new ChangeQueue<int>(picture);
        (picture, var first) = Next(picture, 2, ("a", 0));
        reader.Add(picture, first);
        for (var i = 1; i <= 2 * Waiting; i++)
        {
            (picture, var changes) = Next(picture, i + 2, ("a", i));
            reader.Add(picture, changes);
        }

        (picture, var removal) = Next(picture, (2 * Waiting) + 3, ("gone", null));
        reader.Add(picture, removal);
        reader.End(reason: null);

        var told = await reader.NextAsync(CancellationToken.None);

        Assert.Equal([$"a: {2 * Waiting}", "gone removed"], told?.Select(change => $"{change}"));
        Assert.Null(await reader.NextAsync(CancellationToken.None));
    }

    [Fact]
    public async Task A_reader_that_keeps_up_hears_every_value_in_order()
    {
        var picture = Next(DictionarySnapshot<int>.Empty, 1).After;
        var reader = new ChangeQueue<int>(picture);
        for (var i = 2; i <= 100; i++)
        {
            (picture, var changes) = Next(picture, i, ("a", i));
            reader.Add(picture, changes);
        }

        for (var i = 2; i <= 100; i++)
        {
            Assert.Equal(i, Assert.Single(await reader.NextAsync(CancellationToken.None) ?? []).Value);
        }
    }

    [Fact]
    public void A_comparison_of_snapshots_reports_an_unreadable_key_as_removed_only_once_it_is_deleted()
    {
        var readable = Next(DictionarySnapshot<int>.Empty, 1, ("a", 1)).After;
        var unreadable = Load(readable, 2);
        var reloaded = Load(unreadable, 3);
        var (deleted, changes) = Next(reloaded, 4, ("a", null));
        var recreated = Load(deleted, 5);

        Assert.Empty(unreadable.Since(readable));
        Assert.Empty(reloaded.Since(readable));
        Assert.Equal([new("a", 1, IsRemoved: true, 4)], changes);
        Assert.Equal(changes, deleted.Since(unreadable));
        Assert.True(Assert.Single(recreated.Since(readable)).IsRemoved);
        Assert.Equal(["a: 2"], Next(reloaded, 4, ("a", 2)).After.Since(unreadable).Select(change => $"{change}"));

        static DictionarySnapshot<int> Load(DictionarySnapshot<int> superseded, long revision)
        {
            var load = new DictionarySnapshotBuilder<int>(DictionarySnapshot<int>.Empty, Codec, superseded);
            load.Put(new KeyValue("d/a", "not a number", revision, revision, 1, 0));
            return load.ToSnapshot(revision);
        }
    }

    [Fact]
    public async Task Who_waits_for_a_revision_goes_on_when_it_is_reached_and_not_before()
    {
        var waiters = new RevisionWaiters();
        var third = waiters.For(3);
        var second = waiters.For(2);

        waiters.Reached(2);
        await second;
        Assert.False(third.IsCompleted);
        Assert.True(waiters.For(1).IsCompletedSuccessfully);

        waiters.End();
        await Assert.ThrowsAsync<TaskCanceledException>(() => third);
        Assert.True(waiters.For(4).IsCanceled);
    }

    [Fact]
    public void A_lease_made_for_a_key_is_known_by_its_id()
    {
        var lease = KeyLease.Draw("a");

        Assert.True(lease > 0);
        Assert.True(KeyLease.IsOf("a", lease));
        Assert.False(KeyLease.IsOf("b", lease));
        Assert.False(KeyLease.IsOf("a", 0));
    }

    /// <param name="writes">Keys with their values; null deletes.</param>
    private static (DictionarySnapshot<int> After, List<DictionaryChange<int>> Changes) Next(
        DictionarySnapshot<int> before, long revision, params (string Key, int? Value)[] writes)
    {
        var update = new DictionarySnapshotBuilder<int>(before, Codec);
        foreach (var (key, value) in writes)
        {
            var stored = new KeyValue($"d/{key}", $"{value}", revision, revision, 1, 0);
            update.Apply(new KeyChange(stored, Previous: null, IsDelete: value is null));
        }

        return (update.ToSnapshot(revision), update.Changes);
    }
}
