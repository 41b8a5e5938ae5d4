namespace Kvorum.Client;

/// <summary>When the local copy of a <see cref="DistributedDictionary{TValue}"/> is updated.</summary>
/// <remarks>
/// The indexer, <c>Count</c> and similar members are synchronous. With <see cref="Live"/> and <see cref="Frozen"/> they
/// never use the network. With <see cref="Always"/> and <see cref="AtMostEvery"/> they can block during a refresh, for
/// up to the client's timeout, and can throw the exceptions of a read. To avoid blocking a thread, await
/// <see cref="DistributedDictionary{TValue}.RefreshAsync"/> or <see cref="DistributedDictionary{TValue}.ReadAsync"/>.
/// </remarks>
public readonly record struct RefreshPolicy
{
    private RefreshPolicy(RefreshKind kind, TimeSpan interval = default)
    {
        Kind = kind;
        Interval = interval;
    }

    /// <summary>Updates the copy continuously, through a watch. This is the default.</summary>
    public static RefreshPolicy Live => default;

    /// <summary>Updates the copy before every read, which makes reads linearizable.</summary>
    public static RefreshPolicy Always { get; } = new(RefreshKind.Always);

    /// <summary>Updates the copy only on an explicit refresh, and not even after the dictionary's own writes.</summary>
    public static RefreshPolicy Frozen { get; } = new(RefreshKind.Frozen);

    internal RefreshKind Kind { get; }

    internal TimeSpan Interval { get; }

    /// <summary>
    /// Updates the copy before a read if the copy is older than <paramref name="interval"/>, or does not yet include a
    /// write made through this dictionary object. There is no network traffic between updates, which suits data that
    /// changes often and is rarely read.
    /// </summary>
    public static RefreshPolicy AtMostEvery(TimeSpan interval)
    {
        ArgumentOutOfRangeException.ThrowIfLessThanOrEqual(interval, TimeSpan.Zero);
        return new RefreshPolicy(RefreshKind.AtMostEvery, interval);
    }

    public override string ToString() =>
        Kind is RefreshKind.AtMostEvery ? $"{nameof(AtMostEvery)} {Interval}" : Kind.ToString();
}

internal enum RefreshKind
{
    Live = 0,
    Always = 1,
    AtMostEvery = 2,
    Frozen = 3,
}
