using System.Net;
using Kvorum.Server.Http;
using Microsoft.AspNetCore.Http;

namespace Kvorum.Server.Lab;

/// <summary>
/// Controls access to the fault-injection routes under <c>/lab</c>. Any web page can send requests to localhost, so a
/// browser's request is accepted only from a page that a member serves. The request must have a matching origin, and a
/// custom header that cross-origin pages cannot set.
/// </summary>
internal sealed class LabAccessCheck(LabOptions lab, Origins origins)
{
    public const string Header = "Kvorum-Lab";
    public const string HeaderValue = "1";

    /// <summary>
    /// The prefix of a browser's User-Agent header. It identifies a request as coming from a browser even if it has no
    /// Origin header.
    /// </summary>
    private const string BrowserName = "Mozilla/";

    /// <exception cref="ProblemException">Access is denied.</exception>
    public void CheckUser(HttpContext http)
    {
        CheckAddress(http);
        var request = http.Request;
        if (request.Host.HasValue && !origins.IsKnownHost(request.Host))
        {
            // Prevent DNS rebinding: an attacker's host name can be pointed here after the page has loaded.
            throw Refused(
                $"Host: expected a name or an address of this node, found {Problem.Quote(request.Host.ToString())}.");
        }

        var program = request.Headers.UserAgent.ToString();
        if (!IsOfPage(request) && !program.StartsWith(BrowserName, StringComparison.Ordinal))
        {
            return;
        }

        var site = request.Headers["Sec-Fetch-Site"].ToString();
        var isOwn = origins.IsOfMember(request) || (site is "" or "same-origin" && origins.IsKnownHost(request.Host)
            && (request.Headers.Origin.Count == 0 || origins.IsOwn(request)));
        if (!isOwn || !HasHeader(request))
        {
            throw Refused(
                $"Browser: expected a request from this node's dashboard with the header {Header}: {HeaderValue}, "
                + "found "
                + (isOwn ? "no such header." : $"one from {Problem.Quote(PageOf(request))}."));
        }
    }

    /// <summary>Checks that a request looks like another node's and not like a browser's.</summary>
    /// <exception cref="ProblemException">Access is denied.</exception>
    public void CheckNode(HttpContext http)
    {
        CheckAddress(http);
        if (IsOfPage(http.Request) || !HasHeader(http.Request))
        {
            throw Refused($"Caller: expected a node, which sends {Header}: {HeaderValue} and no Origin header.");
        }
    }

    private static bool IsOfPage(HttpRequest request) =>
        request.Headers.Origin.Count > 0 || request.Headers.ContainsKey("Sec-Fetch-Site");

    private static bool HasHeader(HttpRequest request) => request.Headers[Header] == HeaderValue;

    private static string PageOf(HttpRequest request) =>
        request.Headers.Origin.Count > 0 ? request.Headers.Origin.ToString() : request.Host.ToString();

    private static ProblemException Refused(string detail) => new(Problem.LabRefused, detail);

    private void CheckAddress(HttpContext http)
    {
        var address = http.Connection.RemoteIpAddress;
        address = address is { IsIPv4MappedToIPv6: true } ? address.MapToIPv4() : address;
        if (!lab.IsOpenToRemote && (address is null || !IPAddress.IsLoopback(address)))
        {
            throw Refused(
                $"Caller: expected one on this machine, found {address}. Use --lab-remote to allow remote callers.");
        }
    }
}
