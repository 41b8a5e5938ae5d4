using System.Diagnostics;
using Orleans.Storage;

namespace Kvorum.Orleans.Tests;

[Collection(nameof(NodeCollection))]
public sealed class StorageTests(NodeFixture node)
{
    private static readonly GrainId Grain = GrainId.Create("type", "key");

    [Fact]
    public async Task A_missing_stale_or_foreign_etag_is_refused()
    {
        using var host = node.Silo();
        var storage = host.Storage();
        var state = await ReadAsync(storage, Grain);
        Assert.Equal((false, null), (state.RecordExists, state.ETag));
        await storage.WriteStateAsync("s", Grain, state);
        var stale = state.ETag;
        state.State = JournalOf("kept");
        await storage.WriteStateAsync("s", Grain, state);
        Assert.True(state.RecordExists);

        foreach (var eTag in new[] { null, stale, "W/\"other\"" })
        {
            var other = new GrainState<Journal>(JournalOf("lost")) { ETag = eTag };
            await Assert.ThrowsAsync<InconsistentStateException>(() => storage.WriteStateAsync("s", Grain, other));
            await Assert.ThrowsAsync<InconsistentStateException>(() => storage.ClearStateAsync("s", Grain, other));
        }

        var read = await ReadAsync(storage, Grain);
        Assert.Equal((true, state.ETag, "kept"), (read.RecordExists, read.ETag, Assert.Single(read.State!.Entries)));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Cleared_state_reads_as_new_and_its_old_etag_stays_stale(bool deletes)
    {
        using var host = node.Silo($"clear-{deletes}", more: silo =>
            silo.AddKvorumGrainStorage("p", options => options.DeleteStateOnClear = deletes));
        var storage = host.Storage("p");
        var state = new GrainState<Journal>(JournalOf("a"));
        await storage.ClearStateAsync("s", Grain, state); // Never written.
        state.State = JournalOf("a");
        await storage.WriteStateAsync("s", Grain, state);
        var stale = await ReadAsync(storage, Grain);

        await storage.ClearStateAsync("s", Grain, state);

        Assert.Equal(deletes, await node.Client.GetAsync($"orleans/clear-{deletes}/state/type/key/s") is null);
        foreach (var cleared in new[] { state, await ReadAsync(storage, Grain) })
        {
            Assert.Equal((false, state.ETag, 0), (cleared.RecordExists, cleared.ETag, cleared.State?.Entries.Count));
        }

        await storage.WriteStateAsync("s", Grain, state);
        await Assert.ThrowsAsync<InconsistentStateException>(() => storage.WriteStateAsync("s", Grain, stale));
    }

    [Fact]
    public async Task Ids_and_names_of_any_form_stay_separate()
    {
        using var host = node.Silo();
        var storage = host.Storage();
        var ids = Ids.Grains.SelectMany(grain => Ids.Names.Select(name => (grain, name))).ToList();

        await Task.WhenAll(ids.Select((id, i) =>
            storage.WriteStateAsync(id.name, id.grain, new GrainState<Journal>(JournalOf($"{i}")))));

        var read = await Task.WhenAll(ids.Select(id => ReadAsync(storage, id.grain, id.name)));
        Assert.Equal(ids.Select((_, i) => $"{i}"), read.Select(state => state.State?.Entries[0]));
    }

    [Fact]
    public async Task Empty_serialized_state_exists_and_the_size_limit_is_exact()
    {
        using var host = node.Silo("size", more: silo =>
            silo.AddKvorumGrainStorage("raw", options => options.GrainStorageSerializer = new RawSerializer()));
        var storage = host.Storage("raw");
        var state = new GrainState<byte[]>([]);
        await storage.WriteStateAsync("s", Grain, state);
        await storage.ReadStateAsync("s", Grain, state);
        Assert.True(state.RecordExists);
        var largest = 1_572_864 - (2 * "orleans/size/state/type/key/s".Length) - 64;
        state.State = new byte[largest];
        await storage.WriteStateAsync("s", Grain, state);

        state.State = new byte[largest + 1];
        var failure = await Assert.ThrowsAsync<KvorumProviderException>(
            () => storage.WriteStateAsync("s", Grain, state));

        Assert.Matches($"type/key/s.* {largest + 1} bytes.*RequestBytesMax is 1572864", failure.Message);
        Assert.True(failure.IsSafeToRetry);
    }

    [Fact]
    public async Task A_key_that_is_too_long_gets_a_short_error_with_the_limit()
    {
        using var host = node.Silo();
        var grain = GrainId.Create("type", new string('k', 70_000));

        var failure = await Assert.ThrowsAsync<KvorumProviderException>(
            () => host.Storage().WriteStateAsync("s", grain, new GrainState<Journal>(new())));

        Assert.Matches("^.{1,400}65535.{1,200}$", failure.Message);
    }

    [Fact]
    public async Task Concurrent_writes_succeed_or_fail_separately()
    {
        using var host = node.Silo();
        var storage = host.Storage();
        var states = Enumerable.Range(0, 300).Select(n => new GrainState<Journal>(JournalOf($"{n}"))).ToList();

        // Two writers for each grain.
        var failures = await Task.WhenAll(states.Select((state, n) => Record.ExceptionAsync(
            () => storage.WriteStateAsync("s", GrainId.Create("type", $"{n / 2}"), state)).AsTask()));

        Assert.Equal(150, failures.OfType<InconsistentStateException>().Count());
        foreach (var n in Enumerable.Range(0, 300).Where(n => failures[n] is null))
        {
            var read = await ReadAsync(storage, GrainId.Create("type", $"{n / 2}"));
            Assert.Equal((states[n].ETag, $"{n}"), (read.ETag, read.State?.Entries[0]));
        }
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Waiting_writes_share_a_revision_unless_they_are_traced(bool isTraced)
    {
        using var link = new FrozenLink(node.Url);
        using var host = node.Silo(more: silo =>
            silo.AddKvorumGrainStorage("p", options => options.ClientOptions = Hosts.OptionsFor($"{link.Url}")));
        var states = Enumerable.Range(0, 12).Select(_ => new GrainState<Journal>(new())).ToList();
        using var activity = new Activity("call").Start();
        activity.ActivityTraceFlags = isTraced ? ActivityTraceFlags.Recorded : ActivityTraceFlags.None;
        link.Freeze();

        var writes = Task.WhenAll(states.Select((state, n) => host.Storage("p").WriteStateAsync($"{n}", Grain, state)));
        link.Thaw();
        await writes;

        Assert.Equal(isTraced ? 12 : 3, states.DistinctBy(state => state.ETag).Count());
    }

    [Fact]
    public async Task A_write_that_is_cancelled_while_it_waits_does_not_undo_a_clear()
    {
        using var link = new FrozenLink(node.Url);
        using var host = node.Silo(more: silo => silo.AddKvorumGrainStorage("p", options =>
            (options.ClientOptions, options.DeleteStateOnClear) = (Hosts.OptionsFor($"{link.Url}"), true)));
        var storage = host.Storage("p");
        var state = new GrainState<Journal>(JournalOf("cancelled"));
        using var cancel = new CancellationTokenSource();
        link.Freeze();
        Task[] inFlight = [WriteAsync("a"), WriteAsync("b")];
        var cancelled = storage.WriteStateAsync("s", Grain, state, cancel.Token);
        var sameBatch = WriteAsync("c");

        await cancel.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => cancelled);
        var clear = storage.ClearStateAsync("s", Grain, state);
        link.Thaw();
        await Task.WhenAll([.. inFlight, sameBatch, clear]);

        Assert.False((await ReadAsync(storage, Grain)).RecordExists);

        Task WriteAsync(string name) => storage.WriteStateAsync(name, Grain, new GrainState<Journal>(new()));
    }

    [Fact]
    public async Task A_node_with_lower_limits_takes_what_fits_and_the_rest_is_named()
    {
        using var cluster = Cluster.Start(1, null, "--max-txn-ops", "2", "--max-request-bytes", "4096");
        using var host = node.Silo(more: silo => silo.AddKvorumGrainStorage("p", options =>
            (options.ClientOptions, options.GrainStorageSerializer) =
                (Hosts.OptionsFor(cluster.Nodes[0].ClientUrl), new RawSerializer())));
        var states = Enumerable.Range(0, 20).Select(n => new GrainState<byte[]>(new byte[n == 9 ? 5000 : 9]));

        var failures = await Task.WhenAll(states.Select((state, n) =>
            Record.ExceptionAsync(() => host.Storage("p").WriteStateAsync($"{n}", Grain, state)).AsTask()));

        Assert.Same(failures[9], Assert.Single(failures.OfType<Exception>()));
        Assert.Matches("5000 bytes.*at most 4096 bytes.*--max-request-bytes", failures[9]?.Message);
    }

    [Fact]
    public async Task A_write_with_an_unknown_outcome_says_so_and_is_not_overwritten()
    {
        using var link = new FrozenLink(node.Url);
        var clock = new TestClock { IsRunning = true };
        using var host = node.Silo(more: silo => silo.AddKvorumGrainStorage(
            "linked", options => options.ClientOptions = Hosts.OptionsFor($"{link.Url}") with { Time = clock }));
        var state = new GrainState<Journal>(new());
        await host.Storage("linked").WriteStateAsync("s", Grain, state);
        link.DropResponses();
        state.State = JournalOf("applied");

        var write = host.Storage("linked").WriteStateAsync("s", Grain, state);
        await Wait.UntilAsync(
            "the write", Wait.Usual, async () => (await ReadAsync(host.Storage(), Grain)).ETag != state.ETag);
        clock.Advance(TimeSpan.FromHours(1)); // Ends the call's timeout.
        link.Cut();

        Assert.False((await Assert.ThrowsAsync<KvorumProviderException>(() => write)).IsSafeToRetry);
        await Assert.ThrowsAsync<InconsistentStateException>(() => host.Storage().WriteStateAsync("s", Grain, state));
    }

    private static Journal JournalOf(string entry) => new() { Entries = [entry] };

    private static async Task<GrainState<Journal>> ReadAsync(IGrainStorage storage, GrainId grain, string name = "s")
    {
        var state = new GrainState<Journal>(JournalOf("unread"));
        await storage.ReadStateAsync(name, grain, state);
        return state;
    }
}

internal sealed class RawSerializer : IGrainStorageSerializer
{
    public BinaryData Serialize<T>(T? input) => new(Assert.IsType<byte[]>(input));

    public T Deserialize<T>(BinaryData input) => Assert.IsType<T>(input.ToArray());
}
