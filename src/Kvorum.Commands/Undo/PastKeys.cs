using System.Globalization;
using Kvorum.Client;
using Kvorum.Commands.Archive;
using Kvorum.Commands.Client;
using Kvorum.Server.Backup.Archive;
using Kvorum.Server.Backup.Replay;
using Kvorum.Server.Documents;
using IRowVisitor = Kvorum.Kv.IRowVisitor;
using Row = Kvorum.Kv.Row;

namespace Kvorum.Commands.Undo;

/// <summary>The keys of a range at a past moment, in key order.</summary>
/// <param name="Time">Unix milliseconds; null if unknown.</param>
internal sealed record PastKeys(long Revision, long? Time, IAsyncEnumerable<KeyValue> Items)
{
    private const int PageBytes = 4 << 20;
    private const int ItemOverheadBytes = 128;

    private static readonly TimeSpan AskMax = TimeSpan.FromSeconds(5);

    /// <summary>The archive's timeline that the keys come from; null for the cluster's own history.</summary>
    public string? Timeline { get; init; }

    /// <summary>
    /// The newest revision that may have been written by the requested time; null if <c>Revision</c> is certain.
    /// </summary>
    public long? RevisionMax { get; init; }

    /// <summary>Reads a range's keys as they were at a past moment, from the cluster's revision history.</summary>
    /// <returns>
    /// The keys. If no node knows the revision at the requested time, <c>Keys</c> is null and <c>Nearest</c> is the
    /// closest revision with a known time, if there is one.
    /// </returns>
    /// <remarks>
    /// Enumerating the keys throws <see cref="KvorumCompactedException"/> if the revision is compacted.
    /// </remarks>
    public static async Task<(PastKeys? Keys, RevisionTime? Nearest)> InHistoryAsync(
        KvorumClient cluster, KeyRange range, PointInTime moment, CancellationToken cancel)
    {
        var query = moment.Time is { } time ? $"time={time}" : $"at={moment.Revision}";
        var request = RestRequest.Get($"/v1/revision?{query}");
        var nearest = Parse(await cluster.SendAsync(request, cancel).ConfigureAwait(false));
        if (moment.Time is not null && nearest is { Exact: false } or { Latest: not null })
        {
            var others = await AskOthersAsync(cluster, request, cancel).ConfigureAwait(false);
            nearest = others.Prepend(nearest).Where(one => one.Exact).MinBy(one => one.Latest - one.Revision ?? 0)
                ?? nearest;
        }

        var known = nearest is { Exact: true } ? nearest : null;
        if ((moment.Revision ?? known?.Revision) is not { } revision)
        {
            return (null, nearest is { Dated: true } ? nearest : null);
        }

        var items = cluster.ScanAsync(range, new ReadOptions { AtRevision = revision }, cancel);
        return (new(revision, known?.Time.ToUnixTimeMilliseconds(), items) { RevisionMax = known?.Latest }, null);
    }

    /// <summary>
    /// Whether a key of the range may have been written before the requested time, but after <c>Revision</c>. An undo
    /// would revert that write.
    /// </summary>
    public async Task<bool> IsDoubtfulAsync(KvorumClient cluster, KeyRange range, CancellationToken cancel) =>
        RevisionMax is { } latest && (Timeline is not null || await UndoChange
            .PairsAsync(Items, cluster.ScanAsync(range, new ReadOptions { AtRevision = latest }, cancel))
            .AnyAsync(pair => pair.Then?.ModRevision != pair.Now?.ModRevision, cancel).ConfigureAwait(false));

    /// <param name="clusterId">The cluster whose timelines are searched, unless --timeline selects a timeline.</param>
    public static PastKeys InArchive(
        ArchiveSource archive, ReplayEngine scratch, string clusterId, KeyRange range, PointInTime moment,
        CancellationToken cancel)
    {
        var period = FindOwn(archive, clusterId, moment, cancel);
        var replay = new ArchiveReplay(archive, scratch.Engine, cancel);
        using (replay.Show("replaying"))
        {
            replay.Restore(period, moment);
        }

        replay.Warnings.ForEach(Console.Error.WriteLine);
        ArchiveExport.CaptureComplete(replay).Dispose();
        return new(replay.State.Revision, replay.Time, Scan(replay, range).ToAsyncEnumerable())
        {
            Timeline = period.Timeline.Name,
            RevisionMax = replay.RevisionMax > replay.State.Revision ? replay.RevisionMax : null,
        };
    }

    private static RevisionTime? Parse(RestResponse? response) =>
        response is { IsSuccess: true } ? NodeResponse.Read<RevisionTime>(response.Body) : null;

    /// <summary>
    /// Asks all members which revision was current at a given time. A member that restarted, lagged or followed may
    /// not know the exact revision, but another member may.
    /// </summary>
    private static async Task<IEnumerable<RevisionTime>> AskOthersAsync(
        KvorumClient cluster, RestRequest request, CancellationToken cancel)
    {
        var view = await ClusterView.AskAsync(cluster, cluster.Options.Endpoints, AskMax, cancel).ConfigureAwait(false);
        var attempts = await Task.WhenAll(view.Answered.Select(node => node.Endpoint).OfType<Uri>()
            .Select(node => cluster.SendToAsync(node, request, AskMax, cancel))).ConfigureAwait(false);
        return attempts.Select(attempt => Parse(attempt.Response)).OfType<RevisionTime>();
    }

    private static Period FindOwn(
        ArchiveSource archive, string clusterId, PointInTime moment, CancellationToken cancel) =>
        archive.Locate(moment, (all, _) => ChooseOwn(archive, all, clusterId, moment), cancel);

    private static Period ChooseOwn(
        ArchiveSource archive, IReadOnlyList<Survey> all, string clusterId, PointInTime moment)
    {
        // A cluster that is restarted on empty disks keeps its id, but reuses revision numbers for different changes.
        // So exclude the timelines from before such a restart, unless the requested time is also before the restart.
        var current = all.Where(HasOwnId).MaxBy(survey => survey.Last?.Time);
        var surveys = all.ToLookup(survey => archive.TimelineName is not null || (current is not null
            && HasOwnId(survey) && (moment.Time < current.Timeline.Created || !current.IsRestartAfter(survey))));
        try
        {
            return surveys[true].Any()
                ? ArchiveSource.Find([.. surveys[true]], moment)
                : throw new ArchiveException($"{archive.Location} has no timeline of this cluster.");
        }
        catch (ArchiveException e) when (surveys[false].Any())
        {
            throw new ArchiveException(
                $"{e.Message} To use another cluster's timeline, such as the one that this cluster was restored from, "
                + $"name it with --timeline: {string.Join(", ", surveys[false].Select(one => one.Timeline.Name))}.", e);
        }

        bool HasOwnId(Survey survey) =>
            survey.Timeline.ClusterId.ToString("x16", CultureInfo.InvariantCulture) == clusterId;
    }

    private static IEnumerable<KeyValue> Scan(ArchiveReplay replay, KeyRange range)
    {
        using var view = replay.State.OpenView();
        for (var from = range.From; Page(view, from, range.End) is [.., var last] page;)
        {
            foreach (var item in page)
            {
                yield return item;
            }

            from = (byte[])[.. last.Key.Span, 0];
        }
    }

    private static List<KeyValue> Page(Kv.IEngineView view, Bytes from, Bytes end)
    {
        var page = new PageReader([]);
        var range = end.Span is [0] ? Kv.KeyRange.From(from.Span) : Kv.KeyRange.Between(from.Span, end.Span);
        view.Scan(range, view.Revision, ref page);
        return page.Items;
    }

    private record struct PageReader(List<KeyValue> Items) : IRowVisitor
    {
        private long _bytes;

        public bool Visit(in Row row)
        {
            var header = row.Header;
            Items.Add(new(
                row.Key.ToArray(), row.Value.ToArray(), header.CreateRevision, header.Mod.Main, header.Version,
                header.Lease));
            _bytes += row.Key.Length + row.Value.Length + ItemOverheadBytes;
            return _bytes < PageBytes;
        }
    }
}
