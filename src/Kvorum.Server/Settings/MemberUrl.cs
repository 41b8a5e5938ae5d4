namespace Kvorum.Server.Settings;

/// <summary>
/// Compares and formats members' URLs. The formats of <c>Stored</c> and <c>WithPort</c> differ only for the default
/// ports, 80 and 443.
/// </summary>
internal static class MemberUrl
{
    public static Uri OwnPeerUrl(ServerOptions options) =>
        options.InitialCluster.Single(member => member.Name == options.Name).PeerUrl;

    /// <summary>Compares two URLs but ignores the scheme, which changes when a cluster moves to TLS.</summary>
    public static bool IsSameAddress(Uri? one, Uri? other) => one is not null && other is not null
        && (one.IdnHost, one.Port, one.AbsolutePath) == (other.IdnHost, other.Port, other.AbsolutePath);

    /// <summary>
    /// Formats a URL in its stored form, which omits the port if it is the scheme's default. Members' URLs are compared
    /// in this form, and cluster ids are derived from it.
    /// </summary>
    public static string Stored(Uri url) => url.AbsoluteUri.TrimEnd('/');

    /// <summary>
    /// Formats a URL with an explicit port, because users and tools copy it into flags, which require one.
    /// </summary>
    public static string WithPort(Uri url) => url
        .GetComponents(UriComponents.AbsoluteUri | UriComponents.StrongPort, UriFormat.UriEscaped).TrimEnd('/');

    public static string WithPort(string stored) =>
        Uri.TryCreate(stored, UriKind.Absolute, out var url) ? WithPort(url) : stored;
}
