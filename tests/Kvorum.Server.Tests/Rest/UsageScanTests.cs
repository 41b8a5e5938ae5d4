using System.Text;
using Kvorum.Kv;
using Kvorum.Raft;
using Kvorum.Server.Api.Rest;

namespace Kvorum.Server.Tests.Rest;

public sealed class UsageScanTests : IDisposable
{
    private static readonly KeyPermission[] All = [new(KeyAccess.Read, new byte[1], new byte[1])];

    private readonly IEngine _engine = MemoryEngine.Create();

    [Theory]
    [InlineData("", "/", "a/:3 /registry/:2 a!:1 ab::c!:1")]
    [InlineData("a", "/", "a/b/:2 a!:1 a/c!:1 ab::c!:1")]
    [InlineData("/registry/", "/", "/registry/pods/:1 /registry/x!:1")]
    [InlineData("ab", "::", "ab::c!:1")]
    [InlineData("a/", "", "a/b/1!:1 a/b/2!:1 a/c!:1")]
    [InlineData("b", "/", "")]
    public void Keys_are_grouped_one_level_below_the_prefix(string prefix, string delimiter, string expected)
    {
        string[] keys = ["/registry/pods/1", "/registry/x", "a", "a/b/1", "a/b/2", "a/c", "ab::c"];
        Store(keys.Select(key => (key, 100 - key.Length)));
        var scan = Run(new(Encoding.Latin1.GetBytes(prefix), Encoding.Latin1.GetBytes(delimiter), 10, []), All, 100);

        Assert.Equal(
            expected, string.Join(' ', scan.Finish().Select(one => $"{Name(one)}{(one.IsKey ? "!" : "")}:{one.Keys}")));
        Assert.Equal((100 * scan.Keys, null), (scan.Bytes, scan.Next));
    }

    [Fact]
    public void Long_keys_share_a_name_of_bounded_length()
    {
        var name = new string('\u00ff', UsageScan.NameBytesMax);
        Store([(name, 0), (name + "a/1", 0), (name + "b", 0)]);

        var group = Assert.Single(Run(new([], [(byte)'/'], 10, []), All, 100).Finish());

        Assert.Equal((name, false, 3), (Name(group), group.IsKey, group.Keys));
    }

    [Theory]
    [InlineData(1)]
    [InlineData(7)]
    [InlineData(50)]
    public void Pages_add_up_to_the_largest_readable_groups(int rowsPerStep)
    {
        var random = new Random(rowsPerStep);
        var rows = Enumerable.Range(0, 600).Select(i => (Key: $"{random.Next(10, 50)}/{i}", Size: random.Next(500)))
            .ToList();
        Store(rows);
        KeyPermission[] readable =
        [
            new(KeyAccess.Read, "1"u8.ToArray(), "25/3"u8.ToArray()), new(KeyAccess.Read, "4"u8.ToArray(), new byte[1]),
        ];
        var (sums, total, pages) = (new Dictionary<string, long>(), 0L, 0);
        for (byte[]? from = []; from is not null; pages++)
        {
            var scan = Run(Run(new([], [(byte)'/'], groupsMax: 3, from), readable, rowsPerStep), readable, rowsPerStep);
            var groups = scan.Finish().ToList();
            Assert.InRange(groups.Count, 1, 3 + 2);
            groups.ForEach(group => sums[Name(group)] = sums.GetValueOrDefault(Name(group)) + group.Bytes);
            (from, total) = (scan.Next, total + scan.Bytes);
        }

        var expected = rows.Where(row => string.CompareOrdinal(row.Key, "25/3") < 0 || row.Key[0] == '4')
            .AggregateBy(row => row.Key[..3], 0L, (sum, row) => sum + row.Key.Length + row.Size).ToList();
        Assert.True(pages > 2);
        Assert.Equal(expected.Sum(one => one.Value), total);
        Assert.Equal(
            expected.OrderByDescending(one => one.Value).Take(3), sums.OrderByDescending(one => one.Value).Take(3));
    }

    public void Dispose() => _engine.Dispose();

    private static string Name(UsageScan.Group group) => Encoding.Latin1.GetString(group.Name);

    private UsageScan Run(UsageScan scan, KeyPermission[] readable, int rows)
    {
        using var view = _engine.OpenView();
        if (scan.Next is not null)
        {
            scan.Step(view, readable, rows);
        }

        return scan;
    }

    private void Store(IEnumerable<(string Key, int Size)> rows)
    {
        foreach (var (index, (key, size)) in rows.Index())
        {
            _engine.Put(Encoding.Latin1.GetBytes(key), new byte[size], new RowHeader(new(2, index), 2, 1, 0, false));
        }

        _engine.Publish(new LogIndex(1), 2);
    }
}
