using System.Text;
using System.Text.Json;
using Kvorum.Kv;
using Kvorum.Node;
using Kvorum.Server;
using Kvorum.Testing;

namespace Kvorum.Embedding.Tests;

/// <summary>Text and JSON keys on one node.</summary>
public sealed class KeyTests : IAsyncLifetime
{
    private KvorumTestCluster? _cluster;

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    private IKvorum Kvorum => _cluster!.Nodes[0].Kvorum; // Started before each test.

    public async ValueTask InitializeAsync() =>
        _cluster = await KvorumTestCluster.StartAsync(1, cancellationToken: Cancel);

    public async ValueTask DisposeAsync() => await _cluster!.DisposeAsync();

    [Fact]
    public async Task A_text_is_there_until_it_is_deleted()
    {
        Assert.Null(await Kvorum.GetTextAsync("größe", Cancel));
        var revision = await Kvorum.PutTextAsync("größe", "10 €", Cancel);

        Assert.Equal("10 €", await Kvorum.GetTextAsync("größe", Cancel));
        Assert.Equal(new Versioned<string>("10 €", revision), await Kvorum.FindTextAsync("größe", Cancel));
        Assert.True(await Kvorum.DeleteAsync("größe", Cancel));
        Assert.False(await Kvorum.DeleteAsync("größe", Cancel));
        Assert.Null(await Kvorum.FindTextAsync("größe", Cancel));
    }

    [Fact]
    public async Task Of_two_who_change_the_same_revision_one_is_told_that_the_other_was_faster()
    {
        Assert.True(await Kvorum.TryPutTextAsync("colour", "red", 0, Cancel));
        Assert.False(await Kvorum.TryPutTextAsync("colour", "green", 0, Cancel));
        var found = await Kvorum.FindTextAsync("colour", Cancel);

        Assert.True(await Kvorum.TryPutTextAsync("colour", "blue", found!.Revision, Cancel));
        Assert.False(await Kvorum.TryPutTextAsync("colour", "green", found.Revision, Cancel));
        Assert.False(await Kvorum.TryDeleteAsync("colour", found.Revision, Cancel));
        Assert.Equal("blue", await Kvorum.GetTextAsync("colour", Cancel));

        found = await Kvorum.FindTextAsync("colour", Cancel);
        Assert.True(await Kvorum.TryDeleteAsync("colour", found!.Revision, Cancel));
        Assert.Null(await Kvorum.GetTextAsync("colour", Cancel));
    }

    [Fact]
    public async Task An_object_keeps_its_values_and_goes_by_revision_too()
    {
        Assert.Null(await Kvorum.GetJsonAsync<Price>("tea", Cancel));
        await Kvorum.PutJsonAsync("tea", new Price("EUR", 2.50m), Cancel);
        Assert.Equal("""{"currency":"EUR","amount":2.50}""", await Kvorum.GetTextAsync("tea", Cancel));

        var found = await Kvorum.FindJsonAsync<Price>("tea", Cancel);
        Assert.Equal(new Price("EUR", 2.50m), found!.Value);
        Assert.True(await Kvorum.TryPutJsonAsync("tea", found.Value! with { Amount = 3 }, found.Revision, Cancel));
        Assert.False(await Kvorum.TryPutJsonAsync("tea", found.Value with { Amount = 4 }, found.Revision, Cancel));
        Assert.Equal(3, (await Kvorum.GetJsonAsync<Price>("tea", Cancel))!.Amount);
    }

    [Fact]
    public async Task A_tuple_comes_back_and_a_value_that_would_change_is_refused()
    {
        await Kvorum.PutJsonAsync("pair", ("tea", 3), Cancel);
        await Assert.ThrowsAsync<ArgumentException>(() => Kvorum.PutJsonAsync("pair", new Stack<int>([1, 2]), Cancel));

        Assert.Equal(("tea", 3), await Kvorum.GetJsonAsync<(string, int)>("pair", Cancel));
    }

    [Fact]
    public async Task What_is_no_text_or_no_object_is_refused()
    {
        await Kvorum.ProposeAsync(new Put("bytes"u8.ToArray(), new byte[] { 0xFF }), TimeSpan.FromSeconds(5), Cancel);

        await Assert.ThrowsAsync<DecoderFallbackException>(() => Kvorum.GetTextAsync("bytes", Cancel));
        await Assert.ThrowsAsync<JsonException>(() => Kvorum.GetJsonAsync<Price>("bytes", Cancel));
        await Assert.ThrowsAsync<ArgumentException>(() => Kvorum.PutTextAsync("", "nothing", Cancel));
        await Assert.ThrowsAsync<ArgumentException>(() => Kvorum.PutTextAsync("big", new string('x', 2 << 20), Cancel));
    }

    [Fact]
    public async Task An_alarm_that_forbids_a_write_is_its_reason()
    {
        var alarm = new SetAlarm(new Alarm(0, AlarmKind.SpaceExceeded), IsRaised: true);
        await Kvorum.ProposeAsync(alarm, TimeSpan.FromSeconds(5), Cancel);

        var error = await Assert.ThrowsAsync<CommandRefusedException>(() => Kvorum.PutTextAsync("a", "b", Cancel));

        Assert.Equal(CommandStatus.SpaceExceeded, error.Status);
        Assert.True(error.IsSafeToRetry);
    }

    private sealed record Price(string Currency, decimal Amount);
}
