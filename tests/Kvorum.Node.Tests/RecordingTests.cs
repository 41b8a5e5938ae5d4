using System.Buffers;
using System.Globalization;
using System.Text;
using System.Text.Json;

namespace Kvorum.Node.Tests;

public sealed class RecordingTests
{
    private static readonly DateTimeOffset Start = new(2026, 1, 2, 3, 4, 5, TimeSpan.Zero);

    private readonly TestClock _clock = new() { Now = Start };

    [Fact]
    public void An_event_has_its_time_its_node_and_a_rising_number_before_its_own_fields()
    {
        var recording = new Recording("n\"1", _clock);
        recording.Add("note", static json => json.WriteString("text", "hello"));
        _clock.Now += TimeSpan.FromMicroseconds(1_020);
        recording.Add("empty", static _ => { });

        var events = ReadAll(recording);

        var start = Start.ToUnixTimeMilliseconds();
        var number = (start * 1000) + 1;
        Assert.Equal(
            [
                $$"""{"t":{{start}},"n":"n\u00221","i":{{number}},"k":"note","text":"hello"}""",
                $$"""{"t":{{start + 1}}.020,"n":"n\u00221","i":{{number + 1}},"k":"empty"}""",
            ],
            events);
    }

    [Fact]
    public void Reading_goes_on_where_it_ended()
    {
        var recording = new Recording("n1", _clock);
        Assert.Equal(7, recording.Read(7, new ArrayBufferWriter<byte>(), 1000));
        Fill(recording, "note", 10);
        var lines = new ArrayBufferWriter<byte>();
        var (after, reads) = (0L, 0);
        while (recording.Read(after, lines, bytesMax: 250) is var last && last != after)
        {
            (after, reads) = (last, reads + 1);
        }

        Assert.Equal(recording.Newest, after);
        Assert.Equal(ReadAll(recording), Lines(lines));
        Assert.InRange(reads, 4, 9);
    }

    [Fact]
    public void A_line_larger_than_the_room_is_read_alone()
    {
        var recording = new Recording("n1", _clock);
        Fill(recording, "note", 2);
        var lines = new ArrayBufferWriter<byte>();
        Assert.NotEqual(0, recording.Read(0, lines, bytesMax: 1));
        Assert.Single(Lines(lines));
    }

    [Fact]
    public void The_oldest_messages_go_first_and_memory_is_bounded()
    {
        const int BytesMax = 100_000;
        var recording = new Recording("n1", _clock, DateTimeOffset.UnixEpoch, BytesMax);
        Fill(recording, "note", 100);
        Fill(recording, "message", 5_000);

        var events = ReadAll(recording);
        var notes = events.Count(line => line.Contains("\"note\"", StringComparison.Ordinal));
        Assert.Equal(100, notes);
        Assert.InRange(events.Count, 200, 1_000);
        Assert.Contains("4999", events[^1], StringComparison.Ordinal);

        Fill(recording, "note", 5_000);
        events = ReadAll(recording);
        Assert.InRange(events.Sum(line => line.Length), BytesMax / 2, BytesMax);
        Assert.Contains("4999", events[^1], StringComparison.Ordinal);
    }

    [Fact]
    public void What_was_kept_while_the_ring_grew_and_wrapped_is_whole()
    {
        var recording = new Recording("n1", _clock, DateTimeOffset.UnixEpoch, 200_000);
        for (var i = 0; i < 3_000; i++)
        {
            var text = new string((char)('a' + (i % 26)), i % 700);
            recording.Add(i % 3 == 0 ? "message" : "note", json => json.WriteString("text", text));
        }

        var numbers = ReadAll(recording).ConvertAll(static line =>
        {
            using var read = JsonDocument.Parse(line);
            var text = read.RootElement.GetProperty("text").GetString() ?? "";
            Assert.Equal(text.Length, text.Count(letter => letter == text[0]));
            return read.RootElement.GetProperty("i").GetInt64();
        });
        Assert.Equal(numbers.Order(), numbers);
        Assert.Equal(recording.Newest, numbers[^1]);
    }

    [Fact]
    public void The_newest_span_begins_with_a_whole_state()
    {
        var recording = new Recording("n1", _clock);
        Assert.True(recording.IsFullStateDue);
        recording.AddState("""{"role":"follower","term":1}"""u8, isFull: true);
        Assert.False(recording.IsFullStateDue);
        recording.AddState("""{"term":2}"""u8, isFull: false);
        _clock.Now += TimeSpan.FromSeconds(30);

        Assert.Equal(2, Lines(Read(recording, recording.After(TimeSpan.FromSeconds(10)))).Count);
    }

    [Fact]
    public void The_last_state_of_a_node_that_has_stopped_is_told_again()
    {
        var recording = new Recording("n1", _clock);
        recording.AddState("""{"role":"stopped"}"""u8, isFull: true);
        for (var i = 0; i < 600; i++)
        {
            _clock.Now += TimeSpan.FromSeconds(1);
            recording.Add("metrics", static json => json.WriteNumber("writes", 1));
        }

        var events = Lines(Read(recording, recording.After(TimeSpan.FromSeconds(30))));
        Assert.Contains("\"role\":\"stopped\"", events[0], StringComparison.Ordinal);
        Assert.InRange(events.Count, 30, 60);
    }

    [Fact]
    public async Task Who_waits_is_woken_by_the_next_event()
    {
        var recording = new Recording("n1", _clock);
        var news = recording.WaitAsync(recording.Newest, TestContext.Current.CancellationToken);
        Assert.False(news.IsCompleted);
        recording.Add("note", static _ => { });
        await news.WaitAsync(Wait.Usual, TestContext.Current.CancellationToken);
        Assert.True(recording.WaitAsync(recording.Newest - 1, CancellationToken.None).IsCompleted);

        using var cancel = new CancellationTokenSource();
        var never = recording.WaitAsync(recording.Newest, cancel.Token);
        await cancel.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => never);
    }

    [Fact]
    public void What_is_too_large_or_badly_named_is_refused_and_leaves_nothing()
    {
        var recording = new Recording("n1", _clock);
        var large = new string('x', Recording.EventBytesMax);
        Assert.Throws<ArgumentException>(() => recording.Add("note", json => json.WriteString("text", large)));
        Assert.Throws<ArgumentException>(() => recording.Add("no\"te", static _ => { }));
        Assert.Throws<InvalidOperationException>(
            () => recording.Add("note", static _ => throw new InvalidOperationException()));
        Assert.Empty(ReadAll(recording));
    }

    private static void Fill(Recording recording, string kind, int count)
    {
        for (var i = 0; i < count; i++)
        {
            var text = i.ToString(CultureInfo.InvariantCulture);
            recording.Add(kind, json => json.WriteString("text", text));
        }
    }

    private static List<string> ReadAll(Recording recording) => Lines(Read(recording, 0));

    private static ArrayBufferWriter<byte> Read(Recording recording, long after)
    {
        var lines = new ArrayBufferWriter<byte>();
        while (recording.Read(after, lines, int.MaxValue) is var last && last != after)
        {
            after = last;
        }

        return lines;
    }

    private static List<string> Lines(ArrayBufferWriter<byte> lines) =>
        [.. Encoding.UTF8.GetString(lines.WrittenSpan).Split('\n', StringSplitOptions.RemoveEmptyEntries)];
}
