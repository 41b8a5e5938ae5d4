using System.Globalization;
using Kvorum.Server.Documents;
using Kvorum.Server.Settings;

namespace Kvorum.Server.Backup.Archive;

/// <summary>
/// Manages the marker files of a timeline, which is one cluster's folder in the archive (docs/internals/formats.md,
/// "Archive"). They record the members' addresses, and the older timelines that this one replaces and may delete. The
/// files are empty and only their names matter, so reading them needs no encryption key.
/// </summary>
internal static class Lineage
{
    private const string MemberPrefix = "member_";
    private const string ReplacesPrefix = "replaces_";

    /// <summary>
    /// The suffix of a <c>replaces_</c> marker file's name when the replaced timeline (a folder in the archive) was
    /// written by this same cluster. For another cluster's timeline, the suffix is a timestamp.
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
    /// Lists the marker files that record the addresses of the members that wrote a timeline (a cluster's folder in the
    /// archive). The list is empty if only release 0.3 wrote to the timeline.
    /// </summary>
    public static string[] MembersOf(Timeline timeline, CancellationToken cancel) =>
        [.. timeline.Markers(cancel).Where(name => name.StartsWith(MemberPrefix, StringComparison.Ordinal))];

    public static void RecordMembers(ArchiveTarget target, Timeline timeline, CancellationToken cancel)
    {
        var listed = target.Members?.Listed() ?? [];
        var markers = ServerIdentity.SettingsMarkers(target.Options, timeline.ClusterId, listed);
        foreach (var marker in markers.Where(name => !timeline.Store.Exists($"{timeline.Name}/{name}", cancel)))
        {
            timeline.Mark(marker, cancel);
        }

        var recorded = MembersOf(timeline, cancel);
        var members = target.MemberMarkers;
        foreach (var added in members.Except(recorded))
        {
            timeline.Mark(added, cancel);
        }

        // Delete the marker files of former members, because another cluster may reuse those members' addresses.
        foreach (var removed in recorded.Except(members))
        {
            target.TryDelete($"{timeline.Name}/{removed}", cancel);
        }
    }

    /// <summary>
    /// Writes a marker file for each older timeline (a cluster's folder in the archive) that <c>timeline</c> replaces.
    /// Called when a leader opens <c>timeline</c>.
    /// </summary>
    /// <param name="others">The other timelines of the archive.</param>
    /// <param name="isNew">Whether nothing has been written to <c>timeline</c> yet.</param>
    public static void RecordReplaced(
        ArchiveTarget target, Timeline timeline, IEnumerable<Timeline> others, bool isNew, CancellationToken cancel)
    {
        // Record another cluster's timeline as replaced, which allows its deletion, only if this cluster was created
        // from a snapshot. A cluster that started empty may be the result of lost disks, and the other timeline would
        // then be the only copy of the data.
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

    /// <summary>
    /// Returns the timelines (clusters' folders in the archive) that the given timeline replaces, directly or
    /// indirectly.
    /// </summary>
    /// <returns>
    /// A map from each replaced timeline's name to the time of the last file that it had when it was replaced. If it
    /// has a later file, its cluster kept running. The time is <see cref="long.MaxValue"/> if the same cluster wrote
    /// both timelines.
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
