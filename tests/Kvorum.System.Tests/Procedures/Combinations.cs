namespace Kvorum.SystemTests.Procedures;

/// <summary>A procedure in one setup. <paramref name="Choices"/> indexes the procedure, then each dimension.</summary>
internal sealed record Combination(Procedure Procedure, Setup Setup, int[] Choices)
{
    public IEnumerable<(int, int, int, int)> Pairs =>
        from first in Enumerable.Range(0, Choices.Length)
        from second in Enumerable.Range(0, first)
        select (first, Choices[first], second, Choices[second]);

    public override string ToString() => $"{Procedure.Name}: {Setup}";
}

/// <summary>Chooses the combinations to run. Each choice is greedy: it adds the most pairs not yet covered.</summary>
internal static class Combinations
{
    /// <summary>Every combination that exists.</summary>
    public static Combination[] All { get; } =
    [
        .. Setup.Dimensions.Aggregate(
                ProcedureTable.Rows.Select((procedure, i) => new Combination(procedure, new Setup(), [i])),
                (partial, dimension) => partial.SelectMany(one => dimension.Select(
                    (apply, i) => new Combination(one.Procedure, apply(one.Setup), [.. one.Choices, i]))))
            .Where(one => one.Setup.IsPossible && one.Procedure.AppliesTo(one.Setup)),
    ];

    /// <summary>Each procedure once. One in four may have any setup, and the others one of their cheapest.</summary>
    public static List<Combination> Sample(int seed)
    {
        var byProcedure = All.Where(one => one.Procedure.Prefers?.Invoke(one.Setup) ?? true)
            .GroupBy(one => one.Procedure).ToArray();
        new Random(seed).Shuffle(byProcedure);
        var eligible = byProcedure.SelectMany((all, i) => i % 4 == 0 ? all : Cheapest(all)).ToHashSet();
        return Choose(seed, (chosen, candidate) =>
            eligible.Contains(candidate) && chosen.TrueForAll(one => one.Procedure != candidate.Procedure));

        static IEnumerable<Combination> Cheapest(IEnumerable<Combination> all) =>
            all.GroupBy(one => one.Setup.CostlyParts).OrderBy(equals => equals.Key).First();
    }

    /// <summary>Every possible pair of a procedure and a dimension's value, or of two dimensions' values.</summary>
    public static List<Combination> AllPairs(int seed) => Choose(seed, (_, _) => true);

    private static List<Combination> Choose(int seed, Func<List<Combination>, Combination, bool> isEligible)
    {
        var candidates = All.ToArray();
        new Random(seed).Shuffle(candidates);
        var missing = candidates.SelectMany(one => one.Pairs).ToHashSet();
        var chosen = new List<Combination>();
        while (candidates.Where(one => isEligible(chosen, one)).MaxBy(Gain) is { } best && Gain(best) > 0)
        {
            chosen.Add(best);
            missing.ExceptWith(best.Pairs);
        }

        return chosen;

        int Gain(Combination one) => one.Pairs.Count(missing.Contains);
    }
}
