using Kvorum.Server.Documents;
using Kvorum.Server.Input;
using Kvorum.Server.Settings;

namespace Kvorum.Server.Health;

/// <summary>The rules that give a <see cref="Note"/>.</summary>
internal static class Notes
{
    private const string Unbounded = "history-unbounded";
    private const long HistoryBytesMin = 1L << 30;
    private const int HistoryPerLiveMin = 10;

    /// <summary>Returns the subdirectories of a data directory in which a restore has set data aside.</summary>
    public static string[] ReplacedIn(string dataPath) =>
        Directory.Exists(dataPath) ? Directory.GetDirectories(dataPath, "replaced-*Z") : [];

    /// <summary>Returns the notes that a node gives about itself.</summary>
    /// <param name="replaced">The folders of its data directory in which a restore has set data aside.</param>
    public static IEnumerable<Note> OfOneNode(NodeReport node, ServerOptions options, string[] replaced)
    {
        var isBounded = options.Node is not { HistoryBytesMax: 0, HistoryAge: null, HistoryRevisions: null }
            || (options.EngineBytesMax < long.MaxValue && node.TrimsHistory);
        if (!isBounded && node.HistoryBytes > Math.Max(HistoryBytesMin, HistoryPerLiveMin * node.LiveBytes ?? 0))
        {
            yield return new Note(
                Unbounded,
                $"History takes {SizeText.Of(node.HistoryBytes)} beside {SizeText.Of(node.LiveBytes ?? 0)} of live "
                    + "data, and no setting there limits it. Backups and restarts grow with it.",
                "Unless clients compact it or need all of it, set --history-bytes on every node. Undo then reaches "
                    + "back only as far as that limit.",
                [node.Name]);
        }

        if (replaced.Length > 0)
        {
            var others = replaced.Length > 1 ? $" and {replaced.Length - 1} more such folders" : "";
            yield return new Note(
                "replaced-data",
                $"The data directory holds the data from before a restore, in {UserInputText.Quote(replaced[0])}"
                    + $"{others}.",
                "Delete it once you no longer need it.", [node.Name]);
        }
    }

    /// <summary>Returns a cluster's notes. One member's limit bounds the history of all.</summary>
    public static IReadOnlyList<Note> Of(IReadOnlyList<NodeReport> nodes) =>
    [
        .. nodes.SelectMany(node => node.SelfCheck?.Notes ?? [])
            .Where(note => note.Code != Unbounded || nodes.All(node => node.HistoryBytesMax is null))
            .GroupBy(note => note.Code is Unbounded ? note.Code : note.What)
            .Select(same => same.First() with { Nodes = [.. same.SelectMany(note => note.Nodes)] }),
        .. OfLimits(nodes),
    ];

    public static IEnumerable<Note> OfLimits(IReadOnlyList<NodeReport> nodes)
    {
        var smallest = nodes.Min(node => node.HistoryBytesMax);
        if (nodes.Any(node => node.HistoryBytesMax != smallest))
        {
            var limits = nodes.Select(
                node => $"{node.Name} has {(node.HistoryBytesMax is { } bytes ? SizeText.Of(bytes) : "none")}");
            yield return new Note(
                "history-limits-differ",
                $"The limits on history differ, and the smallest applies to all members: {string.Join(", ", limits)}.",
                "Set the same --history-bytes on every node. Releases before 0.8 do not accept it.",
                [.. nodes.Where(node => node.HistoryBytesMax == smallest).Select(node => node.Name)]);
        }
    }
}
