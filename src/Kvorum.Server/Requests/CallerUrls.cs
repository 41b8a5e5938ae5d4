namespace Kvorum.Server.Requests;

/// <summary>
/// Chooses which of a member's advertised URLs to give to a client, based on the URL that the client used.
/// </summary>
internal static class CallerUrls
{
    /// <summary>The HTTP and HTTPS URLs among <paramref name="urls"/>.</summary>
    public static Uri[] Parse(IEnumerable<string> urls) =>
    [
        .. urls.Select(text => Uri.TryCreate(text, UriKind.Absolute, out var url) ? url : null).OfType<Uri>()
            .Where(url => url.Scheme is "http" or "https"),
    ];

    /// <summary>Whether the URLs are equal, or differ only in their name for the loopback address.</summary>
    public static bool AreSame(Uri first, Uri second) =>
        first.Scheme == second.Scheme && first.Port == second.Port && HaveSameHost(first, second);

    /// <summary>Whether the hosts are equal, or are both names for the loopback address.</summary>
    public static bool HaveSameHost(Uri first, Uri second) => HostOf(first) == HostOf(second);

    /// <summary>
    /// Chooses which of another member's URLs a client should use: the URL that is on the same network as the URL at
    /// which the client reached a node.
    /// </summary>
    /// <param name="used">The URL at which the client reached a node.</param>
    /// <param name="own">The URLs advertised by the node that the client reached.</param>
    /// <param name="other">The member's advertised URLs, from which one is chosen.</param>
    /// <returns>
    /// Null if <c>used</c> is not in <c>own</c> (the client came through a proxy or a forwarded port), or if no URL in
    /// <c>other</c> corresponds to <c>used</c>.
    /// </returns>
    public static Uri? Counterpart(Uri used, Uri[] own, Uri[] other)
    {
        var ownAlike = Array.FindAll(own, IsAlike);
        var position = Array.FindIndex(ownAlike, url => AreSame(url, used));
        if (position < 0)
        {
            return null;
        }

        var alike = Array.FindAll(other, IsAlike);
        var found = alike.Length == ownAlike.Length ? alike[position] : null;
        if (Array.FindAll(alike, url => HostOf(url) == HostOf(used)) is [var onSameHost])
        {
            found = onSameHost;
        }

        // Reject a URL that both members advertise, because it does not identify one member. It belongs to a load
        // balancer, or is a loopback address that means a different machine on each member.
        return found is null || own.Any(url => AreSame(url, found)) ? null : found;

        bool IsAlike(Uri url) =>
            url.Scheme == used.Scheme && url.IsLoopback == used.IsLoopback && url.Host is not ("0.0.0.0" or "[::]");
    }

    private static string HostOf(Uri url) => url.Host is "localhost" or "[::1]" ? "127.0.0.1" : url.IdnHost;
}
