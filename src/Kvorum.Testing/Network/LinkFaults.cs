namespace Kvorum.Testing;

/// <summary>Message loss and delay on a link. The cluster's seed determines which messages are affected.</summary>
public sealed record LinkFaults
{
    /// <summary>No loss and no added delay.</summary>
    public static LinkFaults None { get; } = new();

    /// <summary>The fraction of messages that are lost, from 0 (the default) to 1.</summary>
    public double LossRate { get; init; }

    /// <summary>The minimum delay of a message. Default 0.</summary>
    public TimeSpan DelayMin { get; init; }

    /// <summary>The maximum delay of a message, up to 10 s. Default 0. Messages are not reordered.</summary>
    public TimeSpan DelayMax { get; init; }

    private static readonly TimeSpan DelayLimit = TimeSpan.FromSeconds(10);

    /// <exception cref="ArgumentOutOfRangeException">A value is out of its range.</exception>
    internal void Validate()
    {
        ArgumentOutOfRangeException.ThrowIfNegative(LossRate);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(LossRate, 1);
        ArgumentOutOfRangeException.ThrowIfLessThan(DelayMin, TimeSpan.Zero);
        ArgumentOutOfRangeException.ThrowIfLessThan(DelayMax, DelayMin);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(DelayMax, DelayLimit);
    }
}
