using Kvorum.Server.Requests;
using Kvorum.Server.Settings;
using Microsoft.AspNetCore.Http;

namespace Kvorum.Server.Http;

/// <summary>
/// The origins at which other members serve the dashboard. A page from one member may fail over to another.
/// </summary>
internal static class MemberOrigins
{
    /// <summary>Returns the other members' advertised client URLs that the caller's browser can use.</summary>
    public static IEnumerable<Uri> Of(MemberDirectory directory, HttpRequest request)
    {
        // Return other members' loopback URLs only if the browser runs on this machine. In a remote browser, a loopback
        // URL would point to the browser's own machine.
        var isLocal = Uri.TryCreate($"http://{request.Host}", UriKind.Absolute, out var own)
            && OptionCheck.IsLoopback(own);
        return directory.Status.Members.Where(member => member.Node != directory.Self.Node)
            .SelectMany(member => directory.AddressOf(member).ClientUrls)
            .Select(text => Uri.TryCreate(text, UriKind.Absolute, out var url) ? url : null).OfType<Uri>()
            .Where(url => url.Scheme == Uri.UriSchemeHttps || (url.Scheme == Uri.UriSchemeHttp && !request.IsHttps))
            .Where(url => isLocal || !(OptionCheck.IsLoopback(url) || url.Host is "0.0.0.0" or "[::]"));
    }

    /// <summary>Whether the request comes from a page that another member served.</summary>
    public static bool Include(MemberDirectory directory, HttpRequest request) =>
        Uri.TryCreate(request.Headers.Origin, UriKind.Absolute, out var page)
        && Of(directory, request).Any(
            url => url.Scheme == page.Scheme && url.Port == page.Port && HostOf(url) == HostOf(page));

    private static string HostOf(Uri url) => url.Host == "localhost" ? "127.0.0.1" : url.Host;
}
