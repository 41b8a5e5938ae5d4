using Kvorum.Client;
using Kvorum.Commands.Shell;

namespace Kvorum.Commands.Tests.Shell;

/// <summary>Copies of several nodes side by side.</summary>
public sealed class StoreDumpTests
{
    [Fact]
    public void Keys_stand_in_order_and_what_differs_is_marked()
    {
        var dump = StoreDump.Of([Copy("n1", 7, "a=1", "b=2"), Copy("n2", 5, "a=1", "c=3"), new("n3", null, "gone")]);
        Assert.Equal(["n1", "n2"], dump.Copies.Select(copy => copy.Node));
        Assert.Equal(["a", "b", "c"], dump.Rows.Select(row => row.Key.ToString()));
        Assert.Equal([false, true, true], dump.Rows.Select(row => row.Differs));
        Assert.Equal(["2", null], dump.Rows[1].Values.Select(value => value?.ToString()));
        Assert.Equal("3 keys, 2 of them not the same: n2 is 2 revisions behind.", dump.Summary());
    }

    [Fact]
    public void A_difference_at_one_revision_is_no_delay()
    {
        var dump = StoreDump.Of([Copy("n1", 7, "a=1"), Copy("n2", 7, "a=2")]);
        Assert.Contains("kvorum check consistency", dump.Summary(), StringComparison.Ordinal);
    }

    [Fact]
    public void Behind_the_end_of_a_page_that_was_cut_nothing_is_compared()
    {
        var dump = StoreDump.Of([Copy("n1", 7, "a=1", "b=2", "c=3"), Copy("n2", 7, hasMore: true, "a=1", "b=2")]);
        Assert.Equal(["a", "b"], dump.Rows.Select(row => row.Key.ToString()));
        Assert.Equal("The first 2 keys, the same on n1, n2.", dump.Summary());
    }

    [Theory]
    [InlineData(new byte[] { (byte)'a', 0xC3, 0xA9 }, "aé")]
    [InlineData(new byte[] { (byte)'a', 10, 27, 0xFF }, @"a\n\u001b\xff")]
    [InlineData(new byte[] { 0xE2, 0x80, 0xAE }, @"\u202e")] // Would turn the direction of what follows.
    public void Any_bytes_are_shown_and_none_acts_on_the_terminal(byte[] bytes, string expected) =>
        Assert.Equal(expected, ShownText.Of(bytes));

    [Fact]
    public void A_long_text_is_cut_by_cells_not_by_characters()
    {
        Assert.Equal("漢字", ShownText.Fit("漢字", 4));
        Assert.Equal("漢…", ShownText.Fit("漢字", 3));
        Assert.Equal("abc…", ShownText.Fit("abcdef", 4));
    }

    private static NodeCopy Copy(string node, long revision, params string[] items) =>
        Copy(node, revision, hasMore: false, items);

    private static NodeCopy Copy(string node, long revision, bool hasMore, params string[] items)
    {
        var keys = items.Select(item => new KeyValue(item[..1], item[2..], 1, 1, 1, 0));
        return new NodeCopy(node, new KeyPage([.. keys], revision, items.Length, hasMore));
    }
}
