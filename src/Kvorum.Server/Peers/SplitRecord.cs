using System.Globalization;
using System.Text;
using Kvorum.Node;

namespace Kvorum.Server.Peers;

/// <summary>
/// Records the ids of other clusters that have been seen running at the same time as this node's cluster. Such a
/// cluster is never treated as having replaced this one, or as having been replaced by it, even after a restart
/// (docs/internals/formats.md, "Replaced clusters").
/// </summary>
internal sealed class SplitRecord(string dataPath)
{
    public const string FileName = "split-clusters";

    /// <summary>
    /// The maximum number of recorded clusters, which must all fit in a handshake. Beyond it the oldest is dropped.
    /// </summary>
    public const int ClustersMax = 16;

    private readonly string _file = Path.Combine(dataPath, FileName);
    private volatile Content _content = new(Read(dataPath), IsSaved: true);

    /// <summary>The recorded clusters; none once the operator has deleted the file. Thread-safe.</summary>
    public IReadOnlyList<ulong> Clusters
    {
        get
        {
            var content = _content;
            return content is { Clusters.Length: > 0, IsSaved: true } && !File.Exists(_file) ? [] : content.Clusters;
        }
    }

    /// <exception cref="IOException">The file cannot be read.</exception>
    public static ulong[] Read(string dataPath) =>
        Parse(Encoding.ASCII.GetString(DirectoryNote.Read(dataPath, FileName) ?? []).Split());

    /// <summary>
    /// Parses ids of 16 hex digits, skipping other words, and returns the last <paramref name="countMax"/>.
    /// </summary>
    public static ulong[] Parse(IEnumerable<string> words, int countMax = ClustersMax) =>
    [
        .. words.Select(word => word.Length == 16 && ulong.TryParse(
                word, NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture, out var id) ? id : 0)
            .Where(id => id != 0).TakeLast(countMax),
    ];

    /// <exception cref="IOException">The file cannot be written.</exception>
    public static void Save(string dataPath, IEnumerable<ulong> clusters) => DirectoryNote.Save(
        dataPath, FileName,
        Encoding.ASCII.GetBytes(string.Concat(clusters.Distinct().TakeLast(ClustersMax).Select(id => $"{id:x16}\n"))));

    /// <summary>Records a cluster. Only one thread may call it at a time.</summary>
    /// <exception cref="IOException">
    /// The file cannot be written. The cluster stays recorded in memory until the process ends.
    /// </exception>
    public void Add(ulong cluster)
    {
        var known = Clusters;
        if (!known.Contains(cluster))
        {
            _content = new([.. known.Append(cluster).TakeLast(ClustersMax)], IsSaved: false);
            Save(dataPath, _content.Clusters);
            _content = _content with { IsSaved = true };
        }
    }

    private sealed record Content(ulong[] Clusters, bool IsSaved);
}
