namespace Kvorum.SystemTests.Comparison;

/// <summary>How many of a crowd's calls or clients have failed.</summary>
internal readonly record struct Share(int Failed, int Total)
{
    public static Share Sum(IEnumerable<Share> shares) =>
        shares.Aggregate(default(Share), (sum, one) => new(sum.Failed + one.Failed, sum.Total + one.Total));

    public override string ToString() => $"{Failed} of {Total}";
}
