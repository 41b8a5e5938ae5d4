namespace Kvorum.Client;

/// <summary>What a watch tells, and from when on.</summary>
public sealed record WatchOptions
{
    /// <summary>
    /// The first revision to tell of; null for what comes after the watch stands. One more than the revision of a read
    /// leaves no gap to it.
    /// </summary>
    public long? FromRevision { get; init; }

    /// <summary>Tell what a key was before.</summary>
    public bool WithPrevious { get; init; }

    /// <summary>Do not tell of puts.</summary>
    public bool SkipsPuts { get; init; }

    /// <summary>Do not tell of deletes.</summary>
    public bool SkipsDeletes { get; init; }

    /// <summary>
    /// Also yield batches without changes: when the watch stands, again after it broke, and now and then while nothing
    /// happens. They tell how far the watch is.
    /// </summary>
    public bool TellsProgress { get; init; }

    /// <summary>The history that <see cref="FromRevision"/> belongs to; null for the current one.</summary>
    internal CancellationToken? Replaced { get; init; }
}
