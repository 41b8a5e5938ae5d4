using System.Text.RegularExpressions;
using Kvorum.Server.Settings;

namespace Kvorum.Server.Http;

/// <summary>
/// Converts text that a user chose to printable ASCII. Kestrel fails a response with anything else in a header.
/// </summary>
internal static partial class HeaderText
{
    [GeneratedRegex(@"[^\t -~]+")]
    private static partial Regex Refused { get; }

    /// <summary>Percent-encodes the characters that Kestrel refuses, and keeps all others.</summary>
    public static string Of(string text) => Refused.Replace(text, found => Uri.EscapeDataString(found.Value));

    /// <summary>Writes an international host name in Punycode, and percent-encodes the rest of the URL.</summary>
    public static string OfUrl(string url)
    {
        try
        {
            return Of(Refused.IsMatch(url) && new Uri(url) is { HostNameType: UriHostNameType.Dns } parsed
                ? MemberUrl.Stored(new UriBuilder(parsed) { Host = parsed.IdnHost }.Uri)
                : url);
        }
        catch (UriFormatException)
        {
            return Of(url);
        }
    }
}
