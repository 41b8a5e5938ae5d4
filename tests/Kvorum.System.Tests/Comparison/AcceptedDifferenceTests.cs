namespace Kvorum.SystemTests.Comparison;

public sealed class AcceptedDifferenceTests
{
    [Theory]
    [InlineData("0.6", 5)]
    [InlineData("0.7", 4)]
    [InlineData("0.8", 0)]
    [InlineData("0.10", 0)]
    public void Difference_is_accepted_only_against_releases_before_its_change(string release, int rows)
    {
        var accepted =
            from scene in Scene.All(new(1))
            from client in Enum.GetValues<ClientKind>()
            from call in (string[])["Put", "LeaseGrant", "LocalRange", "Watch"]
            from deadline in (int[])[0, 2]
            from error in (string[])["", "etcdserver: no leader"]
            from old in Enum.GetValues<OutcomeClass>()
            from now in Enum.GetValues<OutcomeClass>()
            select AcceptedDifference.Find(new(
                release, scene, Subject.Server, new(client, Route.OneEndpoint, call, deadline), Report.Call,
                new(old, TimeSpan.FromSeconds(1.9), true, error),
                new(now, TimeSpan.FromSeconds(20), true, Outcome.NoEnd)));

        Assert.Equal(rows, accepted.OfType<AcceptedDifference>().Distinct().Count());
    }

    [Theory]
    [InlineData("0.7", "Server", "Balancer", true)]
    [InlineData("0.8", "Server", "Balancer", false)]
    [InlineData("0.7", "Library", "Balancer", false)]
    [InlineData("0.7", "Server", "ThreeEndpoints", false)]
    public void Worse_share_is_accepted_only_behind_a_balancer_and_against_a_release_without_GOAWAY(
        string release, string subject, string route, bool isAccepted)
    {
        var crowd = new Crowd(Activity.Watching, Enum.Parse<Route>(route), Clients: 20);
        var difference = new ShareDifference(release, Scene.All(new(1))[0], Enum.Parse<Subject>(subject), crowd, []);

        Assert.Equal(isAccepted, AcceptedDifference.Covers(difference));
    }
}
