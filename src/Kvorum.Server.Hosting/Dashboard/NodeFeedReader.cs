using System.Globalization;
using System.Net.Http.Headers;
using Kvorum.Server.Cluster;
using Kvorum.Server.Jobs;
using Kvorum.Server.Requests;

namespace Kvorum.Server.Hosting.Dashboard;

/// <summary>
/// Reads another node's event feed, resuming without a gap after each reconnection, and reports changes in that node's
/// reachability.
/// </summary>
internal sealed class NodeFeedReader : IAsyncDisposable
{
    private readonly ServerContext _context;
    private readonly OpenPages _pages;
    private readonly ClusterMonitor _watch;
    private readonly CancellationTokenSource _stop = new();
    private Task _following = Task.CompletedTask;
    private bool? _isUp;
    private DateTimeOffset? _seen;
    private long _after;

    private NodeFeedReader(
        ServerContext context, OpenPages pages, ClusterMonitor watch, string name, string url)
    {
        _context = context;
        _pages = pages;
        _watch = watch;
        Name = name;
        Url = url;
    }

    public string Name { get; }

    public string Url { get; }

    private string Subject => $"reach {Name}";

    public static NodeFeedReader Start(
        ServerContext context, OpenPages pages, ClusterMonitor watch, ulong node, string name, string url)
    {
        var follower = new NodeFeedReader(context, pages, watch, name, url);
        follower._following = Task.Run(() => context.Jobs.RunAsync(
            Job.DashboardPeerEvents, stop => follower.FollowAsync(node, stop), follower._stop.Token));
        return follower;
    }

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync().ConfigureAwait(false);
        await _following.ConfigureAwait(false);
        _stop.Dispose();
    }

    /// <summary>Discards the node's stored events, after it has left the cluster or changed its address.</summary>
    public void Forget() => _pages.Forget(_watch, Name, Subject);

    private async Task FollowAsync(ulong node, CancellationToken stop)
    {
        while (!stop.IsCancellationRequested)
        {
            var why = await ReadAsync(Url, stop).ConfigureAwait(false);
            var root = _isUp is true ? Url : MemberRoot.Of(_context.Members, node);
            if (root != Url)
            {
                why = await ReadAsync(root, stop).ConfigureAwait(false);
            }

            if (_isUp is null)
            {
                _seen = await LastContact.FindAsync(_context, node, stop).ConfigureAwait(false);
            }

            if (!stop.IsCancellationRequested)
            {
                ReportReachability(isUp: false, why);
                await Task.Delay(DashboardLimits.RetryPause, _context.Time, stop)
                    .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }
        }
    }

    /// <returns>Why the connection ended.</returns>
    private async Task<string> ReadAsync(string url, CancellationToken stop)
    {
        using var timeout = CancellationTokenSource.CreateLinkedTokenSource(stop);
        timeout.CancelAfter(DashboardLimits.SilenceMax);
        try
        {
            using var http = _context.NewMemberClient();
            var query = _after == 0 ? "" : string.Create(CultureInfo.InvariantCulture, $"?after={_after}");
            using var request = new HttpRequestMessage(HttpMethod.Get, $"{url}/dashboard/feed{query}");
            request.Headers.Accept.Add(new MediaTypeWithQualityHeaderValue(EventStream.ContentType));
            using var response = await http.SendAsync(
                request, HttpCompletionOption.ResponseHeadersRead, timeout.Token).ConfigureAwait(false);
            if (!response.IsSuccessStatusCode
                || response.Content.Headers.ContentType?.MediaType != EventStream.ContentType)
            {
                return $"expected its events, found HTTP status {(int)response.StatusCode}";
            }

            var events = await response.Content.ReadAsStreamAsync(timeout.Token).ConfigureAwait(false);
            await using var _ = events.ConfigureAwait(false);
            return await ReadAsync(events, timeout).ConfigureAwait(false);
        }
        catch (OperationCanceledException)
        {
            return $"it has sent nothing for {DashboardLimits.SilenceMax.TotalSeconds} s";
        }
        catch (HttpRequestException error)
        {
            return MemberClient.ProblemOf(error);
        }
        catch (IOException)
        {
            return "the connection was lost";
        }
    }

    private async Task<string> ReadAsync(Stream stream, CancellationTokenSource timeout)
    {
        var buffer = new byte[DashboardLimits.FlushBytes];
        var length = 0;
        while (await stream.ReadAsync(buffer.AsMemory(length), timeout.Token).ConfigureAwait(false)
            is > 0 and var read)
        {
            timeout.CancelAfter(DashboardLimits.SilenceMax);
            length += read;
            var end = buffer.AsSpan(0, length).LastIndexOf(EventText.End) + EventText.End.Length;
            if (end >= EventText.End.Length)
            {
                if (Forward(buffer.AsSpan(0, end)) is { } problem)
                {
                    return problem;
                }

                buffer.AsSpan(end, length - end).CopyTo(buffer);
                length -= end;
            }
            else if (length == buffer.Length)
            {
                if (length >= DashboardLimits.FollowedBytesMax)
                {
                    return $"expected an event of at most {DashboardLimits.FollowedBytesMax} bytes, found a larger one";
                }

                Array.Resize(ref buffer, 2 * length);
            }
        }

        return "it has closed the connection";
    }

    /// <returns>An error message if the events come from the wrong node; otherwise null.</returns>
    private string? Forward(ReadOnlySpan<byte> events)
    {
        if (EventText.LastOf(events) is { } last)
        {
            if (last.Node != Name)
            {
                return $"another node responds at its client URL: {last.Node}";
            }

            _after = last.Sequence;
            _pages.Add(_watch, Name, events.ToArray());
        }

        _seen = _context.Time.GetUtcNow();
        ReportReachability(isUp: true, null);
        return null;
    }

    /// <summary>Tells the open dashboard pages whether the node is reachable, if that has changed.</summary>
    private void ReportReachability(bool isUp, string? why)
    {
        if (_isUp == isUp)
        {
            return;
        }

        _isUp = isUp;
        var seen = _seen;
        _pages.Replace(_watch, Subject, EventText.Of(Name, "reach", _context.Time.GetUtcNow(), json =>
        {
            json.WriteBoolean("up"u8, isUp);
            if (seen is { } lastSeen)
            {
                json.WriteNumber("seen"u8, lastSeen.ToUnixTimeMilliseconds());
            }
            else
            {
                json.WriteNull("seen"u8);
            }

            json.WriteString("why"u8, why);
        }));
    }
}
