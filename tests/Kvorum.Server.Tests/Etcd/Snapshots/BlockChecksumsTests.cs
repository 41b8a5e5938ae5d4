using Kvorum.Server.Backup.Snapshots;

namespace Kvorum.Server.Tests.Etcd.Snapshots;

public class BlockChecksumsTests
{
    private const int Page = BoltFormat.PageBytes;

    /// <summary>Some pages, as many as there is room for, and more than that: then several share a checksum.</summary>
    [Theory]
    [InlineData(1, 1)]
    [InlineData(1_016, 1)]
    [InlineData(1_017, 2)]
    [InlineData(5_000, 5)]
    public void The_block_of_a_damaged_page_is_found(int pages, int pagesPerBlock)
    {
        var file = new byte[(BlockChecksums.HeadPages + pages) * Page];
        new Random(1).NextBytes(file);
        var table = new byte[Page - BoltFormat.PageHeaderBytes];
        SumsOf(file).WriteTo(table);
        foreach (var page in (int[])[0, pages / 2, pages - 1])
        {
            var place = ((BlockChecksums.HeadPages + page) * Page) + 7;
            file[place] ^= 1;
            var (from, to) = SumsOf(file).FindDamage(table) ?? default;
            Assert.InRange(place, from, to - 1);
            Assert.InRange(to - from, 1, pagesPerBlock * Page);
            file[place] ^= 1;
        }

        Assert.Equal((0, BlockChecksums.HeadPages * Page), SumsOf(file).FindDamage(table));
    }

    [Fact]
    public void Damage_in_the_checksums_themselves_is_told_from_a_file_without_any()
    {
        var file = new byte[8 * Page];
        var table = new byte[Page - BoltFormat.PageHeaderBytes];
        Assert.Null(SumsOf(file).FindDamage(table));
        SumsOf(file).WriteTo(table);
        for (var place = 0; place < 36; place++)
        {
            table[place] ^= 0x40;
            Assert.Equal((2 * Page, 3 * Page), SumsOf(file).FindDamage(table));
            table[place] ^= 0x40;
        }
    }

    private static BlockChecksums SumsOf(ReadOnlySpan<byte> file)
    {
        var sums = new BlockChecksums();
        sums.Add(file);
        return sums;
    }
}
