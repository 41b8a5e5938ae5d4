using System.Globalization;

namespace Kvorum.Server.Archive;

/// <summary>
/// Manages the marker files of a timeline, which is one cluster's folder in the archive (docs/formats.md, "Archive").
/// They record the members' addresses, and the older timelines that this one replaces and may delete. The files are
/// empty and only their names matter, so reading them needs no encryption key.
/// </summary>
internal static class Lineage
{
    private const string MemberPrefix = "member_";
    private const string ReplacesPrefix = "replaces_";

    /// <summary>
    /// Used in a marker file's name instead of a timestamp, if the replaced timeline was written by this same cluster.
    /// </summary>
    private const string Own = "own";

    /// <summary>
    /// Returns the name of the marker file for a peer URL. A loopback URL is the same on every machine, so it is
    /// combined with the machine name.
    /// </summary>
    public static string MarkerOf(Uri peerUrl)
    {
        var machine = OptionCheck.IsLoopback(peerUrl) ? $" {Environment.MachineName}" : "";
        var hash = ArchiveFormat.HashOf(peerUrl.AbsoluteUri.TrimEnd('/') + machine);
        return string.Create(CultureInfo.InvariantCulture, $"{MemberPrefix}{hash:x16}");
    }

    /// <summary>
    /// Lists the marker files that record a timeline's member addresses; empty if only release 0.3 wrote it.
    /// </summary>
    public static string[] MembersOf(Timeline timeline, CancellationToken cancel) =>
        [.. timeline.Markers(cancel).Where(name => name.StartsWith(MemberPrefix, StringComparison.Ordinal))];

    public static void RecordMembers(ArchiveTarget target, Timeline timeline, CancellationToken cancel)
    {
        var recorded = MembersOf(timeline, cancel);
        var members = target.MemberMarkers;
        foreach (var added in members.Except(recorded))
        {
            timeline.Mark(added, cancel);
        }

        // Delete the markers of former members, because another cluster may reuse their addresses.
        foreach (var removed in recorded.Except(members))
        {
            target.TryDelete($"{timeline.Name}/{removed}", cancel);
        }
    }

    /// <summary>Records which timelines this one replaces. Called when a leader opens it.</summary>
    /// <param name="others">The other timelines of the archive.</param>
    /// <param name="isNew">Nothing has been written to the timeline yet.</param>
    public static void RecordReplaced(
        ArchiveTarget target, Timeline timeline, IEnumerable<Timeline> others, bool isNew, CancellationToken cancel)
    {
        // Only a cluster that was created from a snapshot replaces another cluster's timeline. One that began empty may
        // have lost its disks, and the archive would then hold the only copy of the data.
        var hasSource = isNew && MemberMetadata.Load(target.Options.DataPath)?.Snapshot is not null;
        var former = target.LastTimeline.Read();
        foreach (var other in others.Where(other => hasSource || other.Name == former))
        {
            var isOwn = other.Name == former && other.ClusterId == timeline.ClusterId;
            string[] addresses = isOwn ? [target.OwnMarker] : hasSource ? target.MemberMarkers : [];
            if (MembersOf(other, cancel).Intersect(addresses).Any())
            {
                var until = isOwn ? Own : ArchiveFile.TimeText(other.LastTime(cancel));
                var marker = $"{ReplacesPrefix}{other.Name}_{until}";
                if (!timeline.Store.Exists($"{timeline.Name}/{marker}", cancel))
                {
                    timeline.Mark(marker, cancel);
                }
            }
        }
    }

    /// <summary>Returns the timelines that the given one replaces, directly or indirectly.</summary>
    /// <returns>
    /// For each name, the time of its last file when it was replaced, or <see cref="long.MaxValue"/> if the same
    /// cluster wrote it. A file after that time shows that its cluster kept running.
    /// </returns>
    public static Dictionary<string, long> ReplacedBy(Timeline timeline, CancellationToken cancel)
    {
        var replaced = new Dictionary<string, long>();
        var unread = new Queue<Timeline>([timeline]);
        while (unread.TryDequeue(out var next))
        {
            foreach (var marker in next.Markers(cancel))
            {
                if (marker.Split('_') is [var kind, var name, var text] && $"{kind}_" == ReplacesPrefix
                    && (text == Own ? long.MaxValue : ArchiveFile.ParseTime(text)) is { } until
                    && Timeline.Parse(timeline.Store, name) is { } other && replaced.TryAdd(name, until))
                {
                    unread.Enqueue(other);
                }
            }
        }

        return replaced;
    }
}
