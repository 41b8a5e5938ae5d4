using System.Globalization;
using System.Text;
using Kvorum.Node;

namespace Kvorum.Server;

/// <summary>
/// The clusters that have worked at the same time as this node's. Neither side replaces the other, also after a restart
/// (docs/formats.md, "Replaced clusters").
/// </summary>
internal sealed class SplitRecord(string dataPath)
{
    public const string FileName = "split-clusters";

    /// <summary>They must fit into a handshake. The oldest is dropped.</summary>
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

    /// <summary>Skips the words that are no ids.</summary>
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
    /// <exception cref="IOException">The file cannot be written, so the record lasts until the next start.</exception>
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
