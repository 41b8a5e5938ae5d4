using System.Net;
using Kvorum.Server.Rest;
using Microsoft.AspNetCore.Http;

namespace Kvorum.Server.Lab;

/// <summary>
/// Who may use the lab. Any page that a person opens can send requests to this machine: so a browser must show that the
/// page is a member's own, by what it says of itself and by a header that no page of a stranger can set.
/// </summary>
internal sealed class LabDoor(LabOptions lab, Origins origins)
{
    public const string Header = "Kvorum-Lab";
    public const string HeaderValue = "1";

    /// <summary>How browsers begin their name, those too that do not say from which page a request comes.</summary>
    private const string BrowserName = "Mozilla/";

    /// <exception cref="ProblemException">The caller may not.</exception>
    public void CheckPerson(HttpContext http)
    {
        CheckAddress(http);
        var request = http.Request;
        if (request.Host.HasValue && !origins.LeadsHere(request.Host))
        {
            // A stranger's name can be made to lead here after its page was loaded.
            throw Refused(
                $"Host: expected a name or an address of this node, found {Problem.Quote(request.Host.ToString())}.");
        }

        var program = request.Headers.UserAgent.ToString();
        if (!IsOfPage(request) && !program.StartsWith(BrowserName, StringComparison.Ordinal))
        {
            return;
        }

        var site = request.Headers["Sec-Fetch-Site"].ToString();
        var isOwn = origins.IsOfMember(request) || (site is "" or "same-origin" && origins.LeadsHere(request.Host)
            && (request.Headers.Origin.Count == 0 || origins.IsOwn(request)));
        if (!isOwn || !HasHeader(request))
        {
            throw Refused(
                $"Browser: expected a request from this node's dashboard with the header {Header}: {HeaderValue}, "
                + "found "
                + (isOwn ? "no such header." : $"one from {Problem.Quote(PageOf(request))}."));
        }
    }

    /// <summary>Another node of the cluster; what a browser sends looks different.</summary>
    /// <exception cref="ProblemException">It is none.</exception>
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
