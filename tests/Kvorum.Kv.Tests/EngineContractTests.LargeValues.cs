namespace Kvorum.Kv.Tests;

public abstract partial class EngineContractTests
{
    /// <param name="versions">How often each key is written; 0 for a deleted key, s for a small value.</param>
    [Theory]
    [InlineData("111111")]
    [InlineData("222222")]
    [InlineData("111711")]
    [InlineData("711117")]
    [InlineData("110011")]
    [InlineData("1s1s21")]
    [InlineData("sssss1")]
    public void Scans_find_each_large_value_among_old_versions_at_every_revision(string versions)
    {
        using var script = new EngineScript(Open());
        script.Engine.UseClusterVersion(ClusterVersion.Latest);
        var rows = new SortedDictionary<string, string>(StringComparer.Ordinal);
        var states = new List<(long Revision, string[] Rows)>();
        foreach (var (number, kind) in versions.Index())
        {
            var key = $"k{number}";
            for (var version = 0; version < (kind is > '1' and <= '9' ? kind - '0' : 1); version++)
            {
                rows[key] = $"{key}.{version}".PadRight(kind == 's' ? 10 : 2_000, '.');
                Note(script.Put(key, rows[key]));
            }

            if (kind == '0')
            {
                rows.Remove(key);
                Note(script.Delete(key));
            }

            script.Publish();
            _ = number % 2 == 0 ? script.Engine.Flush() : default;
        }

        using var view = script.Engine.OpenView();
        foreach (var (revision, expected) in states)
        {
            Assert.All(expected.Index(), first => Assert.Equal(
                string.Join(' ', expected[first.Index..]),
                EngineScript.Show(view, KeyRange.From(EngineScript.Bytes(first.Item[..2])), revision)));
        }

        void Note(long revision) => states.Add((revision, [.. rows.Select(row => $"{row.Key}={row.Value}")]));
    }
}
