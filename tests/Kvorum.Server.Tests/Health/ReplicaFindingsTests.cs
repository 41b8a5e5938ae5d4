using Kvorum.Node;
using Kvorum.Server.Documents;
using Kvorum.Server.Health;
using Kvorum.Server.Hosting.Doctor;

namespace Kvorum.Server.Tests.Health;

public sealed class ReplicaFindingsTests
{
    [Fact]
    public void Lag_and_whatever_cannot_be_compared_give_no_finding()
    {
        var divergent = Node(2, applied: 100, divergesAt: 1);
        NodeReport[] others =
        [
            Node(2, applied: 100), Node(2, applied: 81), Node(2, applied: 70_000),
            divergent with { State = "Stopped" }, divergent with { ClusterId = "another" },
            divergent with { StateHashes = null, StateHashIndex = 99 },
        ];

        Assert.All(others, other => Assert.Empty(ReplicaFindings.Of(Node(1, applied: 100), [other])));
    }

    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    [InlineData(1_000)]
    [InlineData(65_536)]
    public void Only_the_outvoted_node_calls_itself_broken_even_if_it_lags(ulong lag)
    {
        NodeReport[] nodes = [Node(1, 200_003), Node(2, 200_001), Node(3, 200_003 - lag, divergesAt: 50)];

        var found = Array.ConvertAll(nodes, own => Assert.Single(ReplicaFindings.Of(own, nodes.Except([own]))));

        Assert.Equal([Severity.Weak, Severity.Weak, Severity.Broken], found.Select(one => one.Severity));
        Assert.All(found, one => Assert.Equal("state-differs n3", one.Key));
        var reports = nodes.Zip(found, (node, one) => node with { SelfCheck = new([one], null, null) });
        Assert.Equal(Severity.Broken, Assert.Single(Diagnosis.Merge([], reports)).Severity);
    }

    [Fact]
    public void Nobody_is_blamed_without_a_majority_of_the_voters()
    {
        var finding = Assert.Single(ReplicaFindings.Of(Node(1, 9, divergesAt: 5), [Node(2, 9), Node(4, 9)]));
        Assert.Equal((Severity.Weak, "state-differs n1 n2 n4"), (finding.Severity, finding.Key));
    }

    [Fact]
    public void Only_a_majority_of_the_same_build_outvotes_a_node()
    {
        var (odd, first, second) = (Node(3, 9, divergesAt: 5), Node(1, 9), Node(2, 9));
        NodeReport[] notCounted =
        [
            second with { Version = "0.9.0" }, second with { Build = "other" }, second with { SupportedVersion = 99 },
            Node(4, 9), Node(2, 9, divergesAt: 5),
        ];

        Assert.Equal(9UL, ReplicaFindings.OutvotedAt(odd, [first, second]));
        Assert.Null(ReplicaFindings.OutvotedAt(first, [odd, second]));
        Assert.All(notCounted, other => Assert.Null(ReplicaFindings.OutvotedAt(odd, [first, other])));
    }

    [Fact]
    public void Agreement_before_the_difference_confirms_nothing()
    {
        var odd = Node(3, 5_000, divergesAt: 4_500);

        Assert.False(ReplicaFindings.IsConfirmed(odd, [Node(1, 4_200)], since: 5_000));
        Assert.True(ReplicaFindings.IsConfirmed(Node(3, 5_000), [Node(1, 5_000)], since: 5_000));
    }

    private static NodeReport Node(int number, ulong applied, ulong divergesAt = ulong.MaxValue)
    {
        var hashes = new RecentHashes();
        for (var index = 1UL; index <= applied; index++)
        {
            hashes.OnApplied(index, HashAt(index));
        }

        return new()
        {
            Name = $"n{number}",
            MemberKinds = Enumerable.Range(1, 4).ToDictionary(n => $"n{n}", n => n < 4 ? "voter" : "learner"),
            StateHashIndex = applied,
            StateHash = $"{HashAt(applied)}",
            StateHashes = hashes.ToArray().ToDictionary(one => one.Index, one => $"{one.Hash}"),
        };

        ulong HashAt(ulong index) => index < divergesAt ? index : ~index;
    }
}
