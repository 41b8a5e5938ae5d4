namespace Kvorum.Server.Peers;

/// <summary>
/// The handshake line that describes the sender's process (docs/internals/formats.md, "Peer connections").
/// </summary>
/// <param name="Id">A random id that is chosen at each start; 0 from releases up to 0.4.</param>
/// <param name="HasWorked">Whether the process has had a leader since it started, and has dialled every member.</param>
/// <param name="SplitClusters">The cluster ids in the sender's <see cref="SplitRecord"/>.</param>
internal sealed record ProcessLine(ulong Id, bool HasWorked, IReadOnlyList<ulong> SplitClusters)
{
    private const string Prefix = "\nprocess ";

    public static ProcessLine None { get; } = new(0, HasWorked: false, []);

    public string Text => Id == 0 ? "" : string.Concat(
        SplitClusters.Select(cluster => $" {cluster:x16}").Prepend($"{Prefix}{Id:x16} {(HasWorked ? 1 : 0)}"));

    /// <returns>
    /// The handshake text that precedes the "process" line, and the parsed line. If that line is missing or invalid,
    /// the whole text and <see cref="None"/>.
    /// </returns>
    public static (string Before, ProcessLine Line) Split(string text) =>
        text.Split(Prefix, 2) is [var before, var rest]
        && rest.Split('\n')[0].Split(' ') is [var id, ("0" or "1") and var hasWorked, .. var clusters]
        && SplitRecord.Parse([id]) is [var process]
            ? (before, new(process, hasWorked == "1", SplitRecord.Parse(clusters)))
            : (text, None);
}
