using System.Net.Http.Headers;
using System.Text.Json;
using Kvorum.Server.Cluster;
using Kvorum.Server.Http;
using Kvorum.Server.Jobs;
using Microsoft.Extensions.Logging;

namespace Kvorum.Server.Lab;

/// <summary>A node's state, as found by the last exchange with it.</summary>
/// <param name="Pid">Null if the node does not respond.</param>
/// <param name="IsUp">Whether the node responds.</param>
/// <param name="IsRunning">Whether the node's Raft is running.</param>
internal sealed record NodeView(string Name, string? Url, int? Pid, bool IsUp, bool IsRunning);

/// <summary>
/// Exchanges the list of faults with the other nodes over their client URLs, retrying until each responds. A newly
/// started node learns of existing faults in the same way.
/// </summary>
internal sealed class FaultGossip : IDisposable
{
    public const string Route = "/lab/news";

    private readonly FaultLab _lab;
    private readonly HttpClient _http;
    private readonly ILogger _logger;
    private readonly ITimer _resendTimer;
    private readonly Lock _lock = new();

    /// <summary>
    /// The nodes that missed an update, each with the version of the fault list that it must receive.
    /// </summary>
    private readonly Dictionary<string, int> _missed = new(StringComparer.Ordinal);

    private readonly Dictionary<string, string> _urls = new(StringComparer.Ordinal);

    /// <summary>
    /// For each node name, the URL at which that node last sent a valid response to a fault lab request.
    /// </summary>
    private readonly Dictionary<string, string> _proven = new(StringComparer.Ordinal);
    private bool _isResending;

    public FaultGossip(FaultLab lab, HttpClient http, ILogger logger, TimeProvider time)
    {
        _lab = lab;
        _http = http;
        _logger = logger;

        // Mark all other nodes as having missed an update. The timer then exchanges state with each of them, which
        // tells this node about the faults that are already active.
        Miss(lab.Others);
        _resendTimer = time.CreateTimer(
            state => _ = lab.Jobs.RunOnceAsync(Job.LabSync, ResendAsync),
            null, TimeSpan.Zero, LabLimits.ResendInterval);
    }

    /// <summary>Exchanges the list of active faults with all other nodes, in parallel.</summary>
    /// <param name="except">Nodes to leave out of this exchange. They are updated later.</param>
    /// <returns>The state of each node. Nodes that did not respond are updated later.</returns>
    public Task<NodeView[]> NotifyAllAsync(TimeSpan max, IReadOnlyList<string>? except = null)
    {
        Miss(except?.Where(name => name != _lab.Name) ?? []);
        var missed = Missed();
        var changes = _lab.Faults.Changes;
        var body = _lab.SerializeState();

        // Use a short timeout for nodes that did not respond before.
        var brief = max < LabLimits.QueryTimeout ? max : LabLimits.QueryTimeout;
        return Task.WhenAll(_lab.Others.Except(except ?? [])
            .Select(name => NotifyAsync(name, changes, body, missed.Contains(name) ? brief : max)));
    }

    /// <summary>
    /// Whether the named node has sent a valid response to a fault lab request at this URL. Until it has, the URL is
    /// not trusted, because any address can be registered in the membership.
    /// </summary>
    public bool IsProven(string name, string url)
    {
        lock (_lock)
        {
            return _proven.GetValueOrDefault(name) == url;
        }
    }

    /// <summary>Forwards an action to the node that must perform it.</summary>
    /// <exception cref="ProblemException">The node does not respond, or rejects the action.</exception>
    public async Task ForwardAsync(string name, string path)
    {
        if (UrlOf(name) is not { } url
            || await SendAsync(url + path, [], LabLimits.NotifyTimeout).ConfigureAwait(false) is not { } reply)
        {
            throw new ProblemException(Problem.FaultRefused, $"Node: {name} did not respond.");
        }

        if (reply.Status >= 400)
        {
            throw new ProblemException(Problem.FaultRefused, DetailOf(reply));
        }
    }

    public void Dispose()
    {
        _resendTimer.Dispose();
        _http.Dispose();
    }

    private async Task ResendAsync()
    {
        var missed = Missed();
        if (missed.Length == 0 || Interlocked.Exchange(ref _isResending, true))
        {
            return;
        }

        try
        {
            var changes = _lab.Faults.Changes;
            var body = _lab.SerializeState();
            await Task.WhenAll(missed.Select(name => NotifyAsync(name, changes, body, LabLimits.NotifyTimeout)))
                .ConfigureAwait(false);
        }
        finally
        {
            Volatile.Write(ref _isResending, false);
        }
    }

    private string[] Missed()
    {
        var others = _lab.Others.ToHashSet(StringComparer.Ordinal);
        lock (_lock)
        {
            foreach (var gone in _missed.Keys.Where(name => !others.Contains(name)).ToArray())
            {
                _missed.Remove(gone); // The node is no longer a member.
            }

            return [.. _missed.Keys];
        }
    }

    private void Miss(IEnumerable<string> names)
    {
        lock (_lock)
        {
            foreach (var name in names)
            {
                _missed[name] = _lab.Faults.Changes;
            }
        }
    }

    /// <param name="changes">The version of the fault list in the body.</param>
    private async Task<NodeView> NotifyAsync(string name, int changes, byte[] body, TimeSpan max)
    {
        var url = UrlOf(name);
        var view = url is null ? null : await AskAsync(name, url, body, max).ConfigureAwait(false);
        lock (_lock)
        {
            var lacked = _missed.GetValueOrDefault(name);
            if (view is null)
            {
                _missed[name] = Math.Max(lacked, changes);
            }
            else if (lacked <= changes)
            {
                _missed.Remove(name);
            }
        }

        return view ?? new NodeView(name, url, Pid: null, IsUp: false, IsRunning: false);
    }

    private async Task<NodeView?> AskAsync(string name, string url, byte[] body, TimeSpan max)
    {
        if (await SendAsync(url + Route, body, max).ConfigureAwait(false) is not { } reply)
        {
            return null; // The caller reports the node as down.
        }

        if (reply.Status >= 400)
        {
            Refused(name, DetailOf(reply));
            return null;
        }

        try
        {
            using var document = JsonInput.Parse(reply.Body);
            var root = document.RootElement;
            _lab.Merge(root);
            var view = new NodeView(
                name, url, root.GetProperty("pid").GetInt32(), IsUp: true, root.GetProperty("running").GetBoolean());
            lock (_lock)
            {
                _proven[name] = url;
            }

            return view;
        }
        catch (Exception error) when (error is JsonException or ProblemException or KeyNotFoundException
            or InvalidOperationException or FormatException)
        {
            Refused(name, $"invalid lab response: {error.Message}");
            return null;
        }
    }

    /// <summary>Posts a request; returns null if it fails or times out.</summary>
    private async Task<(int Status, byte[] Body)?> SendAsync(string url, byte[] body, TimeSpan max)
    {
        using var limit = new CancellationTokenSource(max);
        try
        {
            using var request = new HttpRequestMessage(HttpMethod.Post, new Uri(url));
            request.Headers.Add(LabAccessCheck.Header, LabAccessCheck.HeaderValue);
            request.Content = new ByteArrayContent(body);
            request.Content.Headers.ContentType = body.Length > 0 ? new MediaTypeHeaderValue("application/json") : null;
            using var response = await _http.SendAsync(request, limit.Token).ConfigureAwait(false);
            var reply = await response.Content.ReadAsByteArrayAsync(limit.Token).ConfigureAwait(false);
            return ((int)response.StatusCode, reply);
        }
        catch (Exception error) when (error is HttpRequestException or OperationCanceledException or IOException
            or ObjectDisposedException)
        {
            return null;
        }
    }

    private static string DetailOf((int Status, byte[] Body) reply) =>
        MemberClient.DetailOf(System.Text.Encoding.UTF8.GetString(reply.Body), reply.Status);

    private void Refused(string name, string reason)
    {
        if (_lab.IsWorthLogging($"{name}: {reason}"))
        {
            _logger.LabNewsRefused(name, reason);
        }
    }

    /// <summary>
    /// Returns a node's last known client URL. It is cached, because a node that is down cannot announce it.
    /// </summary>
    private string? UrlOf(string name)
    {
        var url = _lab.UrlOf(name);
        lock (_lock)
        {
            if (url is not null)
            {
                _urls[name] = url;
            }

            return _urls.GetValueOrDefault(name);
        }
    }
}
