namespace Kvorum.Server.Mirror;

/// <summary>Where a mirror pins up its picture. One writer; any thread reads.</summary>
internal sealed class MirrorBoard(string target)
{
    private MirrorStatus _current = new(target);
    private long _asked;

    public MirrorStatus Current => Volatile.Read(ref _current);

    /// <summary>Comparisons that somebody has asked for so far.</summary>
    public long Asked => Volatile.Read(ref _asked);

    public void Update(Func<MirrorStatus, MirrorStatus> change) => Volatile.Write(ref _current, change(Current));

    /// <summary>Asks for a comparison that begins after now.</summary>
    /// <returns>Its number, or a higher one, will be that of <see cref="MirrorStatus.LastComparison"/>.</returns>
    public long AskForComparison() => Interlocked.Increment(ref _asked);
}
