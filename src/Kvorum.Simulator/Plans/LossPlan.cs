namespace Kvorum.Simulator;

/// <summary>
/// Plans, for some seeds, one fault that destroys more data than the cluster can tolerate. The plan uses its own random
/// stream, so it does not change the other random choices made from the seed.
/// </summary>
internal static class LossPlan
{
    /// <summary>One in this many seeds loses more data than the cluster tolerates.</summary>
    private const int Share = 16;

    public static bool IsBeyondTolerance(ulong seed) => Source(seed).Below(Share) == 0;

    /// <summary>
    /// Whether this kind of fault is excluded from runs that deliberately destroy more data than the cluster tolerates.
    /// A kind is excluded if its effects could not be told apart from that planned data loss.
    /// </summary>
    public static bool Spares(FaultKind kind) => kind
        is (>= FaultKind.BitRot and <= FaultKind.StaleWrite)
        or FaultKind.AddMember or FaultKind.RemoveMember or FaultKind.ReplaceMember;

    public static bool IsLoss(FaultKind kind) => kind is FaultKind.WipedMajority or FaultKind.RottenCopies;

    public static Fault Draw(ulong seed, SimSettings settings)
    {
        var rng = Source(seed);
        rng.Below(Share);
        var voters = settings.Voters;
        var places = Enumerable.Range(1, voters).ToList();
        rng.Shuffle(places);

        // Never wipe all voters: that would be indistinguishable from creating a new cluster.
        var kind = voters > 1 ? rng.Pick([FaultKind.WipedMajority, FaultKind.RottenCopies]) : FaultKind.RottenCopies;
        var most = kind is FaultKind.WipedMajority ? voters - 1 : voters;
        var count = (int)rng.Between(Math.Min(most, voters / 2 + 1), most);
        var at = rng.Between(settings.SafetyPhase / 4, settings.SafetyPhase * 9 / 10);
        var spread = rng.Pick([0L, 0, 20_000, 2_000_000]);
        return new Fault((int)kind << 16, kind, at, spread, [.. places.Take(count)], rng.Pick([1L, 1, 4, 16]));
    }

    private static RandomSequence Source(ulong seed) => new(new KeyedRandom(seed), RandomStreamId.Loss, 0);
}
