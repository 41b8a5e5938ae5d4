using System.Buffers.Binary;

namespace Kvorum.RocksDb.Tests;

/// <summary>The writer reads its own deletes correctly at the limits of what <see cref="Staging"/> keeps.</summary>
public sealed class StagingTests : IDisposable
{
    private readonly TestDirectory _directory = new();
    private readonly Database _database;
    private readonly Staging _staging;

    public StagingTests()
    {
        _database = new Database(_directory.Path, TestDirectory.Options);
        _staging = new Staging(_database);
    }

    public void Dispose()
    {
        _staging.Dispose();
        _database.Release();
        _directory.Dispose();
    }

    [Fact]
    public void Deletes_beyond_the_limit_of_ranges_are_still_seen()
    {
        const int Rows = 10 * Staging.ScannedRowsMax;
        const int Checked = Rows - (2 * Staging.ScannedRowsMax); // The last range begins after this key.
        Fill(Rows, valueBytes: 1);
        for (var first = 0; first < Rows; first += Staging.ScannedRowsMax)
        {
            foreach (var number in Scan(first, first + Staging.ScannedRowsMax))
            {
                var key = KeyOf(number);
                Assert.NotNull(_staging.Get(key));
                if (number % 2 == 1)
                {
                    _staging.Delete(key);
                }
            }
        }

        var kept = Enumerable.Range(0, Rows).Where(number => number % 2 == 0).ToList();
        Assert.Equal(Staging.RangesMax, _staging.DeletedRangeCount);
        Assert.Equal(
            kept.Where(number => number >= Checked),
            Enumerable.Range(Checked, Rows - Checked).Where(number => _staging.Get(KeyOf(number)) is not null));
        Assert.Equal(kept.Where(number => number >= Checked), Scan(Checked, Rows));
        _staging.Write();
        Assert.Equal(kept, Scan(0, Rows));
    }

    [Theory]
    [InlineData(Staging.ScannedRowsMax, 1)]
    [InlineData(128, Staging.ScannedBytesMax / 128)]
    public void Only_the_rows_beyond_those_that_a_scan_keeps_are_looked_up(int kept, int valueBytes)
    {
        const int More = 10;
        Fill(kept + More + 1, valueBytes);
        var scanned = Scan(0, kept + More);
        var before = PerfCounters.Sum("get_read_bytes");

        foreach (var key in scanned.Select(KeyOf))
        {
            Assert.Equal(valueBytes, _staging.Get(key)?.Length);
            _staging.Delete(key);
        }

        Assert.Equal(More * valueBytes, PerfCounters.Sum("get_read_bytes") - before);
        Assert.Equal([kept + More], Scan(0, int.MaxValue));
    }

    private static byte[] KeyOf(int number)
    {
        var key = new byte[sizeof(int)];
        BinaryPrimitives.WriteInt32BigEndian(key, number);
        return key;
    }

    private void Fill(int rows, int valueBytes)
    {
        for (var number = 0; number < rows; number++)
        {
            _staging.Batch.Put(KeyOf(number), new byte[valueBytes]);
        }

        _staging.Write();
    }

    private List<int> Scan(int from, int to)
    {
        List<int> numbers = [];
        using var written = _database.Iterate(KeyOf(from), KeyOf(to));
        using var cursor = _staging.Merge(written, KeyOf(to), keepsRows: true);
        for (var isAtKey = cursor.Seek(KeyOf(from)); isAtKey; isAtKey = cursor.MoveNext())
        {
            numbers.Add(BinaryPrimitives.ReadInt32BigEndian(cursor.Key));
        }

        return numbers;
    }
}
