using Kvorum.Commands.Doctor;

namespace Kvorum.Commands.Tests.Doctor;

/// <summary>Hashes told at different times become one answer.</summary>
public sealed class HashComparisonTests
{
    [Fact]
    public void An_index_that_all_have_named_at_some_time_is_enough()
    {
        var hashes = new StateHashes(["n1", "n2"]);
        hashes.Add("n1", 10, "a");
        hashes.Add("n2", 12, "b");
        Assert.Null(hashes.Compare());
        hashes.Add("n1", 12, "b");
        Assert.Equal((12, true), (hashes.Compare()?.At ?? 0, hashes.Compare()?.IsEqual ?? false));
    }

    [Fact]
    public void A_difference_counts_before_all_have_spoken()
    {
        var hashes = new StateHashes(["n1", "n2", "n3"]);
        hashes.Add("n1", 10, "a");
        hashes.Add("n3", 10, "b");
        Assert.False(hashes.Compare()?.IsEqual);
    }

    [Theory]
    [InlineData("a", null)]
    [InlineData("b", "n3 differs from n1, n2")]
    public void Remembered_hashes_count_only_if_they_differ(string third, string? expected)
    {
        var reports = ((string[])["a", "a", third]).Select(
            (hash, i) => Ward.Node(i + 1) with { StateHashes = new Dictionary<ulong, string> { [16] = hash } });
        Assert.Equal(expected, StateHashes.EarlierDifference([.. reports])?.Difference());
    }

    [Fact]
    public void The_majority_is_taken_for_right_where_there_is_one()
    {
        Assert.Equal("n2 differs from n1, n3", Difference(("n1", "a"), ("n2", "b"), ("n3", "a")));
        Assert.Equal("n1 and n2 differ, with no majority", Difference(("n1", "a"), ("n2", "b")));
    }

    [Theory]
    [InlineData(true, true, 0, true)]
    [InlineData(null, true, 0, true)]
    [InlineData(true, null, 0, null)]
    [InlineData(true, true, 1, null)]
    [InlineData(true, false, 1, false)]
    [InlineData(false, true, 0, false)]
    public void What_was_not_compared_is_not_called_consistent(bool? state, bool? keys, int missing, bool? expected)
    {
        var result = new ConsistencyResult(
            Comparison(state), Comparison(keys), [.. Enumerable.Repeat(("n3", "it is down"), missing)]);
        Assert.Equal(expected, result.IsConsistent);
    }

    private static string Difference(params (string, string)[] hashes) => new HashComparison(1, hashes).Difference();

    private static HashComparison? Comparison(bool? isEqual) => isEqual is { } equal
        ? new HashComparison(1, [("n1", "a"), ("n2", equal ? "a" : "b")])
        : null;
}
