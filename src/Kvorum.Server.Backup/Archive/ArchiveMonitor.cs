using Kvorum.Node;
using Kvorum.Server.Input;

namespace Kvorum.Server.Backup.Archive;

/// <summary>
/// Monitors what other nodes write to the archive. The archive keeps a cluster's history in a folder called a timeline.
/// A follower checks that it could take over writing the leader's timeline. The leader checks that no other cluster
/// writes to the archive.
/// </summary>
/// <remarks>
/// A running cluster adds a file every five seconds. Comparing two successive directory listings therefore shows
/// whether a timeline is in use, without relying on the nodes' clocks.
/// </remarks>
internal sealed class ArchiveMonitor(ArchiveTarget target)
{
    public static readonly TimeSpan CheckInterval = TimeSpan.FromSeconds(15);

    /// <summary>The number of consecutive failed checks after which a problem is reported.</summary>
    private const int MissesMax = 2;

    /// <summary>
    /// Write permission is tested only once in this many checks, because object stores charge for each write.
    /// </summary>
    private const int ChecksPerProbe = 3;

    private readonly IArchiveStore _store = target.Store;

    /// <summary>The latest file in each timeline (a folder with one cluster's history), as of the last check.</summary>
    private readonly Dictionary<string, ArchiveFile> _tips = [];
    private (bool Follows, Timeline? Written) _role;
    private long? _checkedAt;
    private bool _hasChecked;
    private string[] _members = [];
    private bool _areMembersRecorded;
    private Timeline? _followed;
    private int _misses;
    private int _checksUntilProbe;

    public void Step(CancellationToken cancel)
    {
        var status = target.Node.Status;
        (bool, Timeline?) role = status.Role is NodeRole.Leader
            ? (false, target.Progress.Current.Timeline)
            : (status is { Role: NodeRole.Follower, Leader: not null }, null);
        if (role != _role)
        {
            _role = role;
            _checkedAt = null;
            _hasChecked = false;
            _members = [];
            _followed = null;
            _misses = 0;
            _tips.Clear();
        }

        var isDue = _checkedAt is not { } checkedAt || target.Time.GetElapsedTime(checkedAt) >= CheckInterval;
        if (_role.Written is { } own && (isDue || !Membership().SequenceEqual(_members)))
        {
            Lead(own, isDue, cancel);
        }
        else if (_role.Follows && isDue)
        {
            Follow(status.ClusterId, cancel);
        }

        _checkedAt = isDue ? target.Time.GetTimestamp() : _checkedAt;
    }

    /// <summary>Includes the names, because a member added through etcd's API is named only at its start.</summary>
    private string[] Membership() =>
        [.. target.MemberMarkers, .. (target.Members?.Listed() ?? []).Select(member => member.Name)];

    private void Lead(Timeline own, bool isDue, CancellationToken cancel)
    {
        var members = Membership();
        _areMembersRecorded = _areMembersRecorded && members.SequenceEqual(_members);
        _members = members;
        try
        {
            if (!_areMembersRecorded)
            {
                Lineage.RecordMembers(target, own, cancel);
                _areMembersRecorded = true;
            }

            if (isDue)
            {
                var grown = Grown(Timeline.All(_store, cancel).Where(other => other != own), cancel);
                if (_hasChecked)
                {
                    // Do not report timelines that this same cluster wrote earlier, for which ReplacedBy returns
                    // long.MaxValue. Such a timeline can still grow: after the encryption key is changed, the former
                    // leader may still be finishing its last writes to it.
                    var replaced = grown.Count == 0 ? [] : Lineage.ReplacedBy(own, cancel);
                    target.Progress.OnOtherWriter(
                        grown.Find(other => replaced.GetValueOrDefault(other.Name) != long.MaxValue)?.Name);
                }

                _hasChecked = true;
            }
        }
        catch (IOException)
        {
            // The log shipper already reports I/O errors of the archive.
        }
    }

    private void Follow(ulong cluster, CancellationToken cancel)
    {
        string? problem = null;
        target.Progress.OnChecking(isChecking: true);
        try
        {
            _followed = FindFollowed(cluster, cancel);
            if (_followed is not null)
            {
                target.LastTimeline.Save(_followed);
                Probe(_followed, cancel);
            }
        }
        catch (FileNotFoundException)
        {
            return; // The listed file is gone because the leader has just replaced its heartbeat file.
        }
        catch (Exception e) when (e is IOException or ArchiveException)
        {
            problem = UserInputText.Excerpt(e.Message, 500);
            _followed = null;
        }
        finally
        {
            target.Progress.OnChecking(isChecking: false);
        }

        // Count the first check as failed. Without an earlier listing to compare with, every file looks new, even in a
        // directory that the leader does not write to.
        _misses = _followed is null || !_hasChecked ? _misses + 1 : 0;
        _hasChecked = true;
        if (_misses is 0 or >= MissesMax)
        {
            target.Progress.OnFollowed(isShared: _misses == 0 || problem is not null, problem);
        }
    }

    /// <summary>Finds the timeline to which this cluster has added a file since the last check; null if none.</summary>
    /// <exception cref="ArchiveException">The new file cannot be read.</exception>
    private Timeline? FindFollowed(ulong cluster, CancellationToken cancel)
    {
        // Check the timeline that the previous check found first, which usually takes only one directory listing.
        var grown = _followed is { } known
            && IsNew(known, known.Files(_tips[known.Name].Folder, cancel).MaxBy(file => (file.Last, file.Time)))
                ? [known]
                : Grown(Timeline.All(_store, cancel).Where(timeline => timeline.ClusterId == cluster), cancel);
        ArchiveException? failure = null;
        foreach (var timeline in grown.OrderByDescending(timeline => _tips[timeline.Name].Last))
        {
            try
            {
                if (target.EndOfOwn(_tips[timeline.Name], cancel) is not null)
                {
                    return timeline;
                }
            }
            catch (ArchiveException e)
            {
                failure ??= e;
            }
        }

        return failure is null ? null : throw failure;
    }

    private List<Timeline> Grown(IEnumerable<Timeline> timelines, CancellationToken cancel) =>
        [.. timelines.Where(timeline => IsNew(timeline, timeline.Tip(cancel)?.File))];

    private bool IsNew(Timeline timeline, ArchiveFile? tip)
    {
        if (tip is null || tip == _tips.GetValueOrDefault(timeline.Name))
        {
            return false;
        }

        _tips[timeline.Name] = tip;
        return true;
    }

    /// <summary>
    /// Tests write permission by creating and deleting a file. If deletion is denied, the test is not repeated.
    /// </summary>
    private void Probe(Timeline timeline, CancellationToken cancel)
    {
        if (_checksUntilProbe == 0)
        {
            var name = $"probe_{Guid.NewGuid():N}";
            timeline.Mark(name, cancel);
            _checksUntilProbe = target.TryDelete($"{timeline.Name}/{name}", cancel) ? ChecksPerProbe : int.MaxValue;
        }

        _checksUntilProbe--;
    }
}
