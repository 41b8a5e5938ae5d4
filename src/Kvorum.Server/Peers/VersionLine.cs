using System.Globalization;
using System.Text;
using Kvorum.Node;
using Kvorum.Server.Settings;

namespace Kvorum.Server.Peers;

/// <summary>
/// Announces a node's cluster versions in the peer handshake, as an extra line of text after its client URLs. The
/// versions cannot go into the binary hello, because nodes of cluster version 1 reject any change to it. Those nodes
/// read only the first line of the text, so they ignore the extra line.
/// </summary>
internal static class VersionLine
{
    private const string Prefix = "\ncluster-version ";

    /// <param name="lastLine">
    /// A line to append after the versions. Client URLs are dropped if the text would be too long.
    /// </param>
    public static string Append(string clientUrls, PeerVersions versions, string lastLine = "")
    {
        var files = versions.FileFormat == 0 ? "" : FormattableString.Invariant($" {versions.FileFormat:x16}");
        var line = versions == default
            ? lastLine
            : FormattableString.Invariant($"{Prefix}{versions.Supported} {versions.Required}{files}{lastLine}");
        while (Encoding.UTF8.GetByteCount(clientUrls) + line.Length > PeerLimits.TextBytesMax)
        {
            clientUrls = clientUrls[..Math.Max(0, clientUrls.LastIndexOf('\n'))];
        }

        return clientUrls + line;
    }

    /// <summary>
    /// Splits the text of a peer handshake into the client URLs and the version line. Extra words on that line are
    /// ignored, because later releases may add some. An invalid version line is treated as absent.
    /// </summary>
    public static (string ClientUrls, PeerVersions Versions) Split(string text) =>
        text.Split(Prefix, 2) is [var urls, var line] && line.Split(' ', '\n') is [var first, var second, ..]
        && ushort.TryParse(first, NumberStyles.None, CultureInfo.InvariantCulture, out var supported)
        && ushort.TryParse(second, NumberStyles.None, CultureInfo.InvariantCulture, out var required)
        && required > 0 && required <= supported
            ? (urls, new PeerVersions(supported, required) { FileFormat = FileFormatIn(line) })
            : (text, default);

    private static ulong FileFormatIn(string line) =>
        line.Split('\n')[0].Split(' ') is [_, _, { Length: 16 } third, ..]
        && ulong.TryParse(third, NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture, out var format)
            ? format
            : 0;
}
