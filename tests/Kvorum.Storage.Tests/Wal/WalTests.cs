using Kvorum.Raft;

namespace Kvorum.Storage.Tests;

public sealed class WalTests : IDisposable
{
    private readonly TemporaryDirectory _directory = new();
    private readonly FileDisk _disk = new();

    public void Dispose() => _directory.Dispose();

    [Theory]
    [InlineData(10, 200_000)]
    [InlineData(1_500_000, 20)]
    public void Opening_allocates_a_small_part_of_the_log(int payloadBytes, int count)
    {
        var options = Logs.Options(segmentBytes: 16 << 20);
        var entries = Logs.Entries(term: 1, first: 1, count, payloadBytes);
        using (var wal = Wal.Open(_disk, _directory.Path, options))
        {
            Array.ForEach(entries, entry => wal.Append(Logs.Group, [entry]));
            wal.Sync();
        }

        var before = GC.GetAllocatedBytesForCurrentThread();
        using var again = Wal.Open(_disk, _directory.Path, options);
        var found = again.TakeRecovered(Logs.Group).Entries;

        Assert.InRange(GC.GetAllocatedBytesForCurrentThread() - before, 0, 4 << 20);
        Assert.Equal(entries, found, (a, b) => a.Id == b.Id && a.Payload.Span.SequenceEqual(b.Payload.Span));
    }

    [Theory]
    [InlineData(0)]
    [InlineData(7)]
    [InlineData(60)]
    public void A_scan_reads_the_entries_through_one_buffer(int first)
    {
        var options = Logs.Options(segmentBytes: 4 << 20);
        var entries = Logs.Entries(term: 1, first: 1, count: 60, payloadBytes: 100_000);
        using (var wal = Wal.Open(_disk, _directory.Path, options))
        {
            Array.ForEach([.. entries.Chunk(3)], part => wal.Append(Logs.Group, part));
            wal.Sync();
        }

        using var again = Wal.Open(_disk, _directory.Path, options);
        var stored = Assert.IsAssignableFrom<IStoredEntries>(again.TakeRecovered(Logs.Group).Entries);
        var before = GC.GetAllocatedBytesForCurrentThread();
        var matches = stored.Scan(first)
            .Select(entry => entry.Payload.Span.SequenceEqual(entries[entry.Index.Value - 1].Payload.Span)).ToArray();

        Assert.InRange(GC.GetAllocatedBytesForCurrentThread() - before, 0, 1 << 20);
        Assert.DoesNotContain(false, matches);
        Assert.Equal(entries.Skip(first).Select(entry => entry.Id), stored.Scan(first).Select(entry => entry.Id));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void Segments_double_up_to_their_size_whenever_the_spare_is_made(bool keepsUp)
    {
        var options = Logs.Options(segmentBytes: 16 * 1024) with { FirstSegmentBytes = 1024 };
        var entries = Logs.Entries(term: 1, first: 1, count: 100, payloadBytes: 300);
        foreach (var part in entries.Chunk(keepsUp ? 1 : 30))
        {
            using var wal = Wal.Open(_disk, _directory.Path, options);
            wal.PrepareNextSegment();
            Array.ForEach(part, entry => wal.Append(Logs.Group, [entry]));
            wal.Sync();
        }

        var sizes = Directory.GetFiles(_directory.Path, "*.wal").Order()
            .Select(file => new FileInfo(file).Length / 1024);
        Assert.Equal([1, 2, 4, 8, 16, 16], sizes.Take(6));
        using var again = Wal.Open(_disk, _directory.Path, options);
        Logs.AssertSame(entries, again.TakeRecovered(Logs.Group).Entries);
    }

    [Fact]
    public void What_was_synced_is_found_again()
    {
        var entries = Logs.Entries(term: 2, first: 1, count: 10);
        using (var wal = Open())
        {
            Assert.True(wal.WasCreated);
            wal.Append(Logs.Group, Logs.State(2, vote: 3));
            wal.Append(Logs.Group, entries);
            wal.Sync();
        }

        using var again = Open();
        Assert.False(again.WasCreated);
        var found = again.TakeRecovered(Logs.Group);
        Assert.Equal(Logs.State(2, vote: 3), found.HardState);
        Assert.Equal(EntryId.Start, found.LogStart);
        Logs.AssertSame(entries, found.Entries);
        Assert.Empty(again.TakeRecovered(Logs.Group).Entries);
    }

    [Fact]
    public void Entries_fill_many_segments_and_are_found_and_read_again()
    {
        var entries = Logs.Entries(term: 1, first: 1, count: 400, payloadBytes: 100);
        using (var wal = Open())
        {
            for (var i = 0; i < entries.Length; i += 8)
            {
                wal.Append(Logs.Group, entries.AsSpan(i, 8));
                wal.Sync();
                if (i % 3 == 0)
                {
                    wal.PrepareNextSegment();
                }
            }

            Logs.AssertSame(entries[99..], wal.Read(Logs.Group, new LogIndex(100), int.MaxValue));
        }

        Assert.True(_disk.List(_directory.At("wal")).Count > 10);
        using var again = Open();
        Logs.AssertSame(entries, again.TakeRecovered(Logs.Group).Entries);
        Logs.AssertSame(entries[..1], again.Read(Logs.Group, new LogIndex(1), 1));
        Logs.AssertSame(entries, again.Read(Logs.Group, new LogIndex(1), int.MaxValue));
    }

    [Fact]
    public void A_batch_larger_than_a_segment_goes_into_several()
    {
        var entries = Logs.Entries(term: 1, first: 1, count: 40, payloadBytes: 1000);
        using (var wal = Open())
        {
            foreach (var entry in entries)
            {
                wal.Append(Logs.Group, [entry]);
            }

            wal.Append(Logs.Group, [Logs.Large(1, 41, 50_000)]);
            wal.Sync();
        }

        using var again = Open();
        Logs.AssertSame([.. entries, Logs.Large(1, 41, 50_000)], again.TakeRecovered(Logs.Group).Entries);
    }

    [Fact]
    public void Cutting_deletes_old_segments_and_carries_term_and_vote_over()
    {
        var other = new GroupId(2);
        using (var wal = Open())
        {
            wal.Append(Logs.Group, Logs.State(5, vote: 2));
            wal.Append(other, Logs.State(9));
            for (ulong index = 1; index <= 300; index += 10)
            {
                wal.Append(Logs.Group, Logs.Entries(5, index, 10, payloadBytes: 50));
                wal.Sync();
            }

            var before = wal.BytesOnDisk;
            wal.CutBefore(Logs.Group, Logs.Id(5, 290));
            Assert.True(wal.BytesOnDisk < before / 2);
            Assert.Empty(wal.Read(Logs.Group, new LogIndex(290), 1));
            Logs.AssertSame([Logs.Large(5, 291, 50)], wal.Read(Logs.Group, new LogIndex(291), 1));
        }

        Assert.False(_disk.Exists(_directory.At("wal/0000000000000001.wal")));
        using var again = Open();
        var found = again.TakeRecovered(Logs.Group);
        Assert.Equal(Logs.State(5, vote: 2), found.HardState);
        Assert.Equal(Logs.Id(5, 290), found.LogStart);
        Logs.AssertSame(Logs.Entries(5, 291, 10, payloadBytes: 50), found.Entries);
        Assert.Equal(Logs.State(9), again.TakeRecovered(other).HardState);
    }

    [Fact]
    public void A_later_record_replaces_the_tail()
    {
        using (var wal = Open())
        {
            wal.Append(Logs.Group, Logs.Entries(1, 1, 10));
            wal.Append(Logs.Group, Logs.Entries(2, 4, 3));
            wal.Sync();
            Logs.AssertSame(
                [.. Logs.Entries(1, 1, 3), .. Logs.Entries(2, 4, 3)], wal.Read(Logs.Group, new LogIndex(1), 10_000));
        }

        using var again = Open();
        Logs.AssertSame(
            [.. Logs.Entries(1, 1, 3), .. Logs.Entries(2, 4, 3)], again.TakeRecovered(Logs.Group).Entries);
        Logs.AssertSame(
            [.. Logs.Entries(1, 1, 3), .. Logs.Entries(2, 4, 3)], again.Read(Logs.Group, new LogIndex(1), 10_000));
    }

    [Fact]
    public void A_reset_empties_the_log_and_sets_its_start()
    {
        using (var wal = Open())
        {
            wal.Append(Logs.Group, Logs.Entries(1, 1, 10));
            wal.AppendReset(Logs.Group, Logs.Id(4, 100));
            wal.Append(Logs.Group, Logs.Entries(4, 101, 2));
            wal.Sync();
            Assert.Empty(wal.Read(Logs.Group, new LogIndex(5), 100));
        }

        using var again = Open();
        var found = again.TakeRecovered(Logs.Group);
        Assert.Equal(Logs.Id(4, 100), found.LogStart);
        Logs.AssertSame(Logs.Entries(4, 101, 2), found.Entries);
    }

    private Wal Open(long segmentBytes = 4096) =>
        Wal.Open(_disk, _directory.At("wal"), Logs.Options(segmentBytes));
}
