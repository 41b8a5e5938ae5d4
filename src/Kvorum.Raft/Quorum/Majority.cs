namespace Kvorum.Raft;

/// <summary>The result of counting votes.</summary>
internal enum VoteResult : byte
{
    /// <summary>
    /// The election is undecided: too few votes have been granted to win, and too few refused to lose.
    /// </summary>
    Pending = 0,

    /// <summary>A majority of the voters granted their vote.</summary>
    Won = 1,

    /// <summary>So many voters refused their vote that a majority can no longer be reached.</summary>
    Lost = 2,
}

/// <summary>Quorum calculations for one set of voters. The functions are pure and tested exhaustively.</summary>
internal static class Majority
{
    /// <summary>How many of <paramref name="voters"/> are a majority.</summary>
    public static int Size(int voters) => (voters / 2) + 1;

    /// <summary>
    /// Returns the largest value that a majority of the voters have reached or exceeded; 0 if there are no voters.
    /// Sorts the input in place.
    /// </summary>
    /// <param name="reached">One value per voter: a match index (paper §5.3) or a read round (thesis §6.4).</param>
    public static ulong Reached(Span<ulong> reached)
    {
        if (reached.IsEmpty)
        {
            return 0;
        }

        // Insertion sort is fast enough, because a group has at most 16 nodes.
        for (var i = 1; i < reached.Length; i++)
        {
            var value = reached[i];
            var position = i;
            for (; position > 0 && reached[position - 1] > value; position--)
            {
                reached[position] = reached[position - 1];
            }

            reached[position] = value;
        }

        return reached[reached.Length - Size(reached.Length)];
    }

    /// <summary>Returns the election's result, given how many of the voters granted and refused their vote.</summary>
    public static VoteResult Result(int voters, int granted, int refused)
    {
        Invariant.Holds(granted + refused <= voters, "Each voter counts once per election (paper §5.2).");

        if (granted >= Size(voters))
        {
            return VoteResult.Won;
        }

        return voters - refused < Size(voters) ? VoteResult.Lost : VoteResult.Pending;
    }
}
