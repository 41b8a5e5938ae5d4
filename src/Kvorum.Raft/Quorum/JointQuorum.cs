namespace Kvorum.Raft;

/// <summary>
/// Quorum calculations for joint consensus, which needs a majority of each of two sets of voters (thesis §4.3). Without
/// outgoing voters, a single majority decides. The functions are pure and tested exhaustively.
/// </summary>
internal static class JointQuorum
{
    /// <summary>The largest value that a majority of each set has reached. Sorts its input.</summary>
    public static ulong Reached(Span<ulong> incoming, Span<ulong> outgoing)
    {
        var reached = Majority.Reached(incoming);
        return outgoing.IsEmpty ? reached : Math.Min(reached, Majority.Reached(outgoing));
    }

    /// <summary>
    /// Returns the election's result: won if it is won in both sets, and lost if it is lost in either.
    /// </summary>
    public static VoteResult Result(VoteCount incoming, VoteCount outgoing)
    {
        var one = Majority.Result(incoming.Voters, incoming.Granted, incoming.Refused);
        if (outgoing.Voters == 0)
        {
            return one;
        }

        var other = Majority.Result(outgoing.Voters, outgoing.Granted, outgoing.Refused);
        return one == VoteResult.Lost || other == VoteResult.Lost ? VoteResult.Lost
            : one == VoteResult.Won && other == VoteResult.Won ? VoteResult.Won
            : VoteResult.Pending;
    }
}

/// <summary>The tally of votes in one set of voters.</summary>
internal record struct VoteCount(int Voters, int Granted, int Refused);

/// <summary>Collects one value per voter for the two sets of a joint quorum. A voter may be in both.</summary>
internal ref struct JointValues(Span<ulong> incoming, Span<ulong> outgoing)
{
    private readonly Span<ulong> _incoming = incoming;
    private readonly Span<ulong> _outgoing = outgoing;
    private int _incomingCount;
    private int _outgoingCount;

    public void Add(bool isIncoming, bool isOutgoing, ulong value)
    {
        if (isIncoming)
        {
            _incoming[_incomingCount++] = value;
        }

        if (isOutgoing)
        {
            _outgoing[_outgoingCount++] = value;
        }
    }

    public readonly ulong Reached() =>
        JointQuorum.Reached(_incoming[.._incomingCount], _outgoing[.._outgoingCount]);
}
