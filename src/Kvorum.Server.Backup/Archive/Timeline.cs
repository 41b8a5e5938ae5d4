using System.Globalization;
using System.Security.Cryptography;

namespace Kvorum.Server.Backup.Archive;

/// <summary>A span of time in which any point can be restored: a full backup and the unbroken log after it.</summary>
/// <param name="Fulls">The period's full backups, oldest first. There is at least one.</param>
/// <param name="End">The period's last file.</param>
internal sealed record Period(Timeline Timeline, IReadOnlyList<ArchiveFile> Fulls, ArchiveFile End, long Bytes)
{
    public ArchiveFile Start => Fulls[0];

    public long EndTime => Math.Max(End.Time, Fulls[^1].Time);
}

/// <summary>A break in the archived log: a range of changes that cannot be restored.</summary>
/// <param name="Before">The last restorable file before the break.</param>
/// <param name="NextLog">The first log or gap file after the break; null if only full backups follow.</param>
internal sealed record Break(ArchiveFile Before, ArchiveFile? NextLog)
{
    /// <summary>
    /// True if the changes missing at this break were never archived; false if they were archived but the files have
    /// disappeared.
    /// </summary>
    public bool IsGap => NextLog is null || (NextLog.Kind is ArchiveFileKind.Gap && NextLog.After <= Before.Last);
}

/// <summary>The restorable periods and breaks of a timeline, derived from its file names.</summary>
/// <param name="Last">The newest file, which may be beyond all periods; null if there is none.</param>
internal sealed record Survey(
    Timeline Timeline, IReadOnlyList<Period> Periods, IReadOnlyList<Break> Breaks, ArchiveFile? Last)
{
    /// <summary>The number of the archive's log folders in which files were found.</summary>
    public int Groups { get; init; }

    /// <summary>
    /// Whether the last restorable period extends to the timeline's newest file, so that the newest changes can be
    /// restored.
    /// </summary>
    public bool IsComplete => Periods is [.., var period] && period.End.Last >= Last?.Last;

    /// <summary>The timeline's newest end marker; null if it has none, or the markers were not listed.</summary>
    public EndMarker? Marked { get; init; }

    /// <summary>Whether changes were archived after those of the newest file that is there.</summary>
    public bool LacksEnd => Marked?.Last > (Last?.Last ?? 0);
}

/// <summary>The history of one cluster in an archive: a folder named TIME-CLUSTER-RANDOM.</summary>
internal sealed record Timeline(IArchiveStore Store, string Name, ulong ClusterId, long Created)
{
    public string FullFolder => $"{Name}/full";

    public static Timeline Create(IArchiveStore store, ulong clusterId, long now) => new(
        store, $"{ArchiveFile.TimeText(now)}-{clusterId:x16}-{RandomNumberGenerator.GetHexString(6, lowercase: true)}",
        clusterId, now);

    /// <summary>Lists the archive's timelines, oldest first.</summary>
    public static IReadOnlyList<Timeline> All(IArchiveStore store, CancellationToken cancel) =>
        [.. store.ListFolders("", cancel).Select(name => Parse(store, name)).OfType<Timeline>()];

    /// <returns>Null if this is not a valid timeline name.</returns>
    public static Timeline? Parse(IArchiveStore store, string name) =>
        name.Split('-') is [var time, { Length: 16 } cluster, { Length: 6 }]
        && ArchiveFile.ParseTime(time) is { } created
        && ulong.TryParse(cluster, NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture, out var id)
            ? new Timeline(store, name, id, created)
            : null;

    /// <summary>
    /// Returns the names of the marker files, which are the empty files directly in the timeline's folder.
    /// </summary>
    public IEnumerable<string> Markers(CancellationToken cancel) =>
        Store.ListFiles(Name, cancel).Where(file => file.Bytes == 0).Select(file => file.Name);

    public void Mark(string marker, CancellationToken cancel) => Store.Put($"{Name}/{marker}", Stream.Null, cancel);

    /// <summary>The time of the newest file, or else of the timeline's creation.</summary>
    public long LastTime(CancellationToken cancel) =>
        Fulls(cancel).Select(full => full.Time).Append(Tip(cancel)?.File.Time ?? 0).Append(Created).Max();

    public string GroupFolder(ulong after) => string.Create(CultureInfo.InvariantCulture, $"{Name}/log/{after:d20}");

    public IReadOnlyList<ArchiveFile> Fulls(CancellationToken cancel) =>
        [.. Files(FullFolder, cancel).Where(file => file.Kind is ArchiveFileKind.Full)];

    /// <summary>The folders of the log, in order.</summary>
    public IReadOnlyList<string> Groups(CancellationToken cancel) =>
    [
        .. Store.ListFolders($"{Name}/log", cancel).Where(name => name.Length == 20 && name.All(char.IsAsciiDigit))
            .Select(name => $"{Name}/log/{name}"),
    ];

    public IReadOnlyList<ArchiveFile> Files(string folder, CancellationToken cancel) =>
    [
        .. Store.ListFiles(folder, cancel).Select(file => ArchiveFile.Parse(folder, file.Name, file.Bytes))
            .OfType<ArchiveFile>(),
    ];

    /// <summary>
    /// Enumerates the archived log files that end at or after the given log index, listing one folder at a time. Files
    /// that different leaders wrote may contain the same entries.
    /// </summary>
    public IEnumerable<ArchiveFile> LogFrom(ulong index, CancellationToken cancel)
    {
        // Start with the last two folders that begin before the index. The entry is not necessarily in the later one,
        // because a deposed leader may have created a folder that its successor did not use.
        var groups = Groups(cancel);
        var earlier = groups.Count(group => string.CompareOrdinal(group, GroupFolder(index)) < 0);
        return groups.Skip(earlier - 2).SelectMany(group => Files(group, cancel))
            .Where(file => file.Kind is not ArchiveFileKind.Full && file.Last >= index);
    }

    /// <summary>The newest log file, and the number of files in its folder; null if there are no log files.</summary>
    public (ArchiveFile File, int Count)? Tip(CancellationToken cancel) => Groups(cancel).Reverse()
        .Select(group => Files(group, cancel)).FirstOrDefault(files => files.Count > 0) is { } last
        ? (last.OrderBy(file => (file.Last, file.Time)).Last(), last.Count)
        : null;

    /// <summary>
    /// Quickly estimates the restorable period by listing only a few folders, on the assumption that the archived log
    /// has no breaks.
    /// </summary>
    public Survey Outline(CancellationToken cancel)
    {
        var fulls = Fulls(cancel);
        var newest = Tip(cancel) is { } tip ? LogFrom(tip.File.Last, cancel) : [];
        var last = newest.Concat(fulls).MaxBy(file => (file.Last, file.Time));
        Period[] periods = fulls.Count > 0 && last is not null ? [new Period(this, fulls, last, Bytes: 0)] : [];
        return new Survey(this, periods, Breaks: [], last);
    }

    /// <summary>
    /// Lists the files to find the restorable periods and the breaks between them. Memory use depends on the number of
    /// full backups, not of log files.
    /// </summary>
    /// <param name="isRecentOnly">Whether to start at the newest full backup instead of the oldest.</param>
    public Survey Survey(CancellationToken cancel, bool isRecentOnly = false)
    {
        var fulls = new Queue<ArchiveFile>(isRecentOnly ? Fulls(cancel).TakeLast(1) : Fulls(cancel));
        var periods = new List<Period>();
        var breaks = new List<Break>();
        var isOpen = false;
        var groups = 0;
        ArchiveFile? last = null, nextLog = null;
        foreach (var file in LogFrom(fulls.TryPeek(out var first) ? first.Last : 0, cancel))
        {
            groups = file.Folder == nextLog?.Folder ? groups : groups + 1;
            nextLog = file;

            // A gap file only marks a range of entries that was never archived. So a restorable period can continue
            // past it only from a full backup at the end of that range.
            var from = file.Kind is ArchiveFileKind.Gap ? file.Last : file.After;
            while (fulls.TryPeek(out var full) && full.Last < from)
            {
                Add(fulls.Dequeue(), full.Last);
            }

            Add(file, from);
            while (fulls.TryPeek(out var full) && full.Last <= file.Last)
            {
                Add(fulls.Dequeue(), full.Last);
            }
        }

        nextLog = null;
        while (fulls.TryDequeue(out var full))
        {
            Add(full, full.Last);
        }

        return new Survey(this, periods, breaks, last) { Groups = groups };

        void Add(ArchiveFile file, ulong from)
        {
            var isFull = file.Kind is ArchiveFileKind.Full;
            if (isOpen && from <= periods[^1].End.Last)
            {
                var period = periods[^1];
                periods[^1] = new Period(
                    this, isFull ? [.. period.Fulls, file] : period.Fulls, Later(period.End, file),
                    period.Bytes + file.Bytes);
            }
            else
            {
                if (isOpen)
                {
                    breaks.Add(new Break(periods[^1].End, nextLog));
                }

                // Only a full backup starts a new period. The period may already extend beyond the backup, to the file
                // in 'last': the log file that contains the backup's index, or continues from that index, is processed
                // just before the backup.
                isOpen = isFull;
                periods.AddRange(isFull ? [new Period(this, [file], Later(last ?? file, file), file.Bytes)] : []);
            }

            last = Later(last ?? file, file);
        }
    }

    private static ArchiveFile Later(ArchiveFile left, ArchiveFile right) =>
        (right.Last, right.Time).CompareTo((left.Last, left.Time)) > 0 ? right : left;
}
