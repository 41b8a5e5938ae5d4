using System.Text.Json.Nodes;
using Kvorum.Node;
using Kvorum.Server.Auth;
using Kvorum.Server.Http;
using Kvorum.Server.Load;
using Kvorum.Server.Requests;
using Kvorum.Server.Settings;
using Microsoft.AspNetCore.Http;

namespace Kvorum.Server.Hosting.Dashboard;

/// <summary>Serves the dashboard's files, event streams and data.</summary>
internal sealed class DashboardRoutes(ServerContext context, OpenPages pages)
{
    private int _feeds;
    private int _recordings;

    public RestRoute[] Routes() =>
    [
        new(Verbs.Read, "/dashboard", Access.Open, RedirectAsync),
        new(Verbs.Read, "/dashboard/{*file}", Access.Open, GetFileAsync),
        new(Verbs.Read, "/dashboard/feed", Access.User, GetFeedAsync),
        new(Verbs.Read, "/dashboard/stream", Access.User, GetStreamAsync),
        new(Verbs.Read, "/dashboard/recording", Access.User, (http, target) => GetRecordingAsync(http, target, false)),
        new(Verbs.Read, "/dashboard/history", Access.User, (http, target) => GetRecordingAsync(http, target, true)),
        new(Verbs.Read, "/dashboard/info", Access.User, GetInfoAsync),
    ];

    /// <summary>Serves the dashboard page to a browser that requests "/".</summary>
    public Task GetPageAsync(HttpContext http)
    {
        Secure(http);
        return Bundle.SendPageAsync(http);
    }

    private static Task RedirectAsync(HttpContext http, RequestTarget target)
    {
        http.Response.Redirect("dashboard/"); // Relative links need the slash at the end.
        return Task.CompletedTask;
    }

    private Task GetFileAsync(HttpContext http, RequestTarget target)
    {
        Secure(http);
        var name = target.Path["/dashboard/".Length..];
        return name is "cluster"
            ? GetClusterAsync(http)
            : Bundle.SendAsync(http, name.IsEmpty ? Bundle.PageName : name.ToString());
    }

    /// <summary>
    /// Sends the node's name and cluster id, without requiring a login. A dashboard whose token has expired uses this
    /// to check that a node belongs to the expected cluster before it logs in to that node.
    /// </summary>
    private Task GetClusterAsync(HttpContext http) => JsonResponse.SendAsync(http, Identity());

    private JsonObject Identity() =>
        new() { ["node"] = context.Members.Self.Name, ["cluster"] = $"{context.Status.ClusterId:x16}" };

    /// <summary>Streams this node's own events as they happen.</summary>
    private async Task GetFeedAsync(HttpContext http, RequestTarget target)
    {
        var given = QueryOptions.Parse(target.Query, QueryFields.After);
        var recording = context.Recording;

        // Ignore a requested sequence number that is beyond the newest event. Each process starts numbering its events
        // from its clock, so such a number comes from an earlier process whose clock was ahead.
        var after = given.After is { } last && last <= recording.Newest
            ? last
            : recording.After(DashboardLimits.BeginSpan);
        if (Interlocked.Increment(ref _feeds) > DashboardLimits.FeedsMax)
        {
            Interlocked.Decrement(ref _feeds);
            throw new OverloadedException("the pool of event readers");
        }

        try
        {
            var own = new OwnEvents(recording, after);
            await EventStream.SendAsync(http, context, () => own.Take() is { Length: > 0 } events ? [events] : [])
                .ConfigureAwait(false);
        }
        finally
        {
            Interlocked.Decrement(ref _feeds);
        }
    }

    /// <summary>Streams the live events of all nodes. Each page opens one such stream.</summary>
    private Task GetStreamAsync(HttpContext http, RequestTarget target)
    {
        QueryOptions.Parse(target.Query, QueryFields.None);
        return pages.ServeAsync(http);
    }

    /// <summary>Sends the recorded events as a file: those of this node only, or of all nodes that respond.</summary>
    private async Task GetRecordingAsync(HttpContext http, RequestTarget target, bool isHistory)
    {
        var isOwnOnly = QueryOptions.Parse(target.Query, QueryFields.OwnOnly).IsOwnOnly;
        try
        {
            if (Interlocked.Increment(ref _recordings) > DashboardLimits.RecordingsMax)
            {
                throw new OverloadedException("the pool of recording readers");
            }

            RequestMemory.Of(http).Keep(DashboardLimits.ReaderBytes);
            await new RecordingFile(context, isHistory).SendAsync(http, isOwnOnly).ConfigureAwait(false);
        }
        finally
        {
            Interlocked.Decrement(ref _recordings);
        }
    }

    /// <summary>
    /// Sends the information that the page needs before it receives events, such as the members' URLs.
    /// </summary>
    private Task GetInfoAsync(HttpContext http, RequestTarget target)
    {
        QueryOptions.Parse(target.Query, QueryFields.None);
        var nodes = context.Status.Members.Select(member => new JsonObject
        {
            ["name"] = context.Members.NameOf(member.Node),
            ["url"] = context.Members.ClientUrlOf(member.Node, http.Request),
        });
        var failover = MemberOrigins.Of(context.Members, http.Request).Select(url => url.AbsoluteUri);
        var info = Identity();
        info["version"] = ServerVersion.Text;
        info["lab"] = context.Options.HasLab;
        info["nodes"] = new JsonArray([.. nodes]);
        info["failover"] = new JsonArray([.. failover]);
        return JsonResponse.SendAsync(http, info);
    }

    /// <summary>
    /// Sets security headers: the page may load only this node's files, connect only to members, and not be framed.
    /// </summary>
    private void Secure(HttpContext http)
    {
        // Content-Security-Policy allows only these characters in a host, which excludes IPv6 addresses.
        var members = string.Concat(MemberOrigins.Of(context.Members, http.Request)
            .Where(url => url.Host.All(letter => char.IsAsciiLetterOrDigit(letter) || letter is '.' or '-'))
            .Select(url => $" {url.Scheme}://{url.Authority}"));
        var headers = http.Response.Headers;
        headers.ContentSecurityPolicy =
            "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self' data:; "
            + $"connect-src 'self'{members}; font-src 'self'; base-uri 'none'; form-action 'none'; "
            + "frame-ancestors 'none'";
        headers.XFrameOptions = "DENY";
        headers["Referrer-Policy"] = "no-referrer";
        headers["Cross-Origin-Opener-Policy"] = "same-origin";
        headers["Cross-Origin-Resource-Policy"] = "same-origin";
    }
}
