using System.Numerics;

namespace Kvorum.Simulator;

/// <summary>
/// The sequence of random numbers of one entity (a link, disk or worker), independent of all other entities.
/// </summary>
internal sealed class RandomSequence(KeyedRandom rng, RandomStreamId stream, ulong entity)
{
    private ulong _counter;

    public ulong Bits() => rng.Bits(stream, entity, _counter++);

    public int Below(int bound)
    {
        if (bound <= 1)
        {
            return 0;
        }

        return rng.Below(bound, stream, entity, _counter++);
    }

    public bool Hits(int perMillion)
    {
        if (perMillion <= 0)
        {
            return false;
        }

        return rng.Hits(perMillion, stream, entity, _counter++);
    }

    /// <summary>Draws a number from <paramref name="min"/> to <paramref name="max"/>, inclusive.</summary>
    public long Between(long min, long max) =>
        max <= min ? min : min + (long)Math.BigMul(Bits(), (ulong)(max - min + 1), out _);

    /// <summary>
    /// Draws from an exponential distribution. Integer arithmetic gives the same result on every processor.
    /// </summary>
    public long Exponential(long mean)
    {
        if (mean <= 0)
        {
            return 0;
        }

        // Approximate -log2 of a number in (0, 1] as 16.16 fixed point: count leading zeros, and interpolate linearly
        // between powers of two.
        var bits = Bits() | 1;
        var zeros = BitOperations.LeadingZeroCount(bits);
        var fraction = ((bits << zeros) >> 47) & 0xFFFF;
        var log2 = ((ulong)zeros << 16) + 65536 - fraction;
        const ulong NaturalLog2 = 45_426; // ln 2 as 16.16 fixed point.
        return (long)(((log2 * NaturalLog2) >> 16) * (ulong)mean >> 16);
    }

    /// <summary>Picks a random element.</summary>
    public T Pick<T>(IReadOnlyList<T> list) => list[Below(list.Count)];

    /// <summary>Shuffles a list in place (Fisher-Yates).</summary>
    public void Shuffle<T>(IList<T> list)
    {
        for (var i = list.Count - 1; i > 0; i--)
        {
            var other = Below(i + 1);
            (list[i], list[other]) = (list[other], list[i]);
        }
    }
}
