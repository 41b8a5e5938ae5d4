using System.Text;
using Kvorum.Server.Settings;

namespace Kvorum.Server.Peers;

/// <summary>
/// The handshake line that describes the sender's data directory (docs/internals/formats.md, "Foreign directories").
/// </summary>
/// <param name="PeerUrl">
/// The URL at which the sender can be dialled; null if the sender runs release 0.5 or earlier.
/// </param>
/// <param name="Incarnations">
/// The id of the sender's data directory, and the ids of the data directories of the peers that it has connected to. It
/// is empty if the sender runs release 0.5 or earlier.
/// </param>
internal sealed record DirectoryLine(Uri? PeerUrl, IReadOnlyList<ulong> Incarnations)
{
    private const string Prefix = "\ndirectory ";
    private const string NoUrl = "-";

    // These two limits keep this line short enough for the whole handshake text to fit in PeerLimits.TextBytesMax.
    private const int UrlBytesMax = 512;
    private const int IncarnationsMax = 64;

    public static DirectoryLine None { get; } = new(null, []);

    public string Text
    {
        get
        {
            var url = PeerUrl is null ? NoUrl : MemberUrl.Stored(PeerUrl);
            var fits = url.Length <= UrlBytesMax && Ascii.IsValid(url);
            var incarnations = Incarnations.Take(IncarnationsMax).Select(incarnation => $" {incarnation:x16}");
            return Prefix + (fits ? url : NoUrl) + string.Concat(incarnations);
        }
    }

    /// <returns>
    /// The handshake text before the "directory" line, and the parsed line. If there is no such line, the whole text
    /// and <see cref="None"/>.
    /// </returns>
    public static (string Before, DirectoryLine Line) Split(string text)
    {
        if (text.Split(Prefix, 2) is not [var before, var rest])
        {
            return (text, None);
        }

        var words = rest.Split('\n')[0].Split(' ');
        var url = ServerMember.Of("", 0, words[0]).PeerUrl is { Scheme: "http" or "https" } valid ? valid : null;
        return (before, new(url, SplitRecord.Parse(words.Skip(1), IncarnationsMax)));
    }
}
