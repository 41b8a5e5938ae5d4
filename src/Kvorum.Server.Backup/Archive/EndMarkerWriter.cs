namespace Kvorum.Server.Backup.Archive;

/// <summary>Keeps the <see cref="EndMarker"/> of the timeline that this node writes close to its log's end.</summary>
internal sealed class EndMarkerWriter(ArchiveTarget target, Timeline timeline)
{
    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(5);

    /// <summary>The interval without the permission to delete, when every marker stays and slows listings.</summary>
    private static readonly TimeSpan KeptInterval = TimeSpan.FromMinutes(10);

    private EndMarker? _written;
    private long? _triedAt;

    /// <param name="tip">The newest log file, which must already be in the archive.</param>
    public void WriteIfDue(ArchiveFile tip, CancellationToken cancel)
    {
        var interval = target.Progress.MayDelete ? Interval : KeptInterval;
        if (_triedAt is not { } at || target.Time.GetElapsedTime(at) >= interval)
        {
            Write(tip, cancel);
        }
    }

    /// <param name="tip">The newest log file, which must already be in the archive.</param>
    public void Write(ArchiveFile tip, CancellationToken cancel)
    {
        var former = _written;
        if (former?.Last == tip.Last)
        {
            return;
        }

        _triedAt = target.Time.GetTimestamp();
        try
        {
            var marker = new EndMarker(tip.Last, tip.Revision, tip.Time);
            timeline.Mark(marker.Name, cancel);
            _written = marker;
            if (former is not null)
            {
                target.TryDelete($"{timeline.Name}/{former.Name}", cancel);
            }
        }
        catch (IOException)
        {
            // A marker must not hold up the log. The next one replaces it, and retention removes those left behind.
        }
    }
}
