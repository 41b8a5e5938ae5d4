using System.Net.Http.Headers;
using System.Text.Json;
using Kvorum.Server.Rest;
using Microsoft.Extensions.Logging;

namespace Kvorum.Server.Lab;

/// <summary>How a node is, as it says itself, or as it does not.</summary>
/// <param name="Pid">Null when it does not answer.</param>
/// <param name="IsUp">It answers.</param>
/// <param name="IsRunning">Its Raft runs.</param>
internal sealed record NodeView(string Name, string? Url, int? Pid, bool IsUp, bool IsRunning);

/// <summary>
/// Tells the other nodes, at their client URLs, what this one knows of faults, and hears what they know. Who does not
/// answer is told again until it does; a node that has just started asks in the same way.
/// </summary>
internal sealed class LabNews : IDisposable
{
    public const string Route = "/lab/news";

    private readonly FaultLab _lab;
    private readonly HttpClient _http;
    private readonly ILogger _logger;
    private readonly ITimer _again;
    private readonly Lock _lock = new();

    /// <summary>Who lacks something, and the change up to which at least.</summary>
    private readonly Dictionary<string, int> _missed = new(StringComparer.Ordinal);

    private readonly Dictionary<string, string> _urls = new(StringComparer.Ordinal);

    /// <summary>Where nodes have answered as nodes of this cluster do.</summary>
    private readonly Dictionary<string, string> _proven = new(StringComparer.Ordinal);
    private bool _isTelling;

    public LabNews(FaultLab lab, HttpClient http, ILogger logger, TimeProvider time)
    {
        _lab = lab;
        _http = http;
        _logger = logger;
        Miss(lab.Others); // Whoever runs already knows what there is.
        _again = time.CreateTimer(
            state => _ = lab.Jobs.RunOnceAsync(Job.LabSync, TellAgainAsync),
            null, TimeSpan.Zero, LabLimits.TellAgainAfter);
    }

    /// <summary>Tells everybody else, at the same time.</summary>
    /// <param name="except">Told later.</param>
    /// <returns>How they are; those that did not answer will hear of it later.</returns>
    public Task<NodeView[]> TellAllAsync(TimeSpan max, IReadOnlyList<string>? except = null)
    {
        Miss(except?.Where(name => name != _lab.Name) ?? []);
        var missed = Missed();
        var (changes, body) = (_lab.Faults.Changes, _lab.Book());

        // Nobody waits long for a node that did not answer before.
        var brief = max < LabLimits.AskMax ? max : LabLimits.AskMax;
        return Task.WhenAll(_lab.Others.Except(except ?? [])
            .Select(name => TellAsync(name, changes, body, missed.Contains(name) ? brief : max)));
    }

    /// <summary>Whether a node has answered there: the membership may name any address.</summary>
    public bool IsProven(string name, string url)
    {
        lock (_lock)
        {
            return _proven.GetValueOrDefault(name) == url;
        }
    }

    /// <summary>Lets another node do what only it can do.</summary>
    /// <exception cref="ProblemException">It does not answer, or refuses.</exception>
    public async Task PassOnAsync(string name, string path)
    {
        if (UrlOf(name) is not { } url
            || await SendAsync(url + path, [], LabLimits.TellMax).ConfigureAwait(false) is not { } answer)
        {
            throw new ProblemException(Problem.FaultRefused, $"Node: {name} did not respond.");
        }

        if (answer.Status >= 400)
        {
            throw new ProblemException(Problem.FaultRefused, DetailOf(answer));
        }
    }

    public void Dispose()
    {
        _again.Dispose();
        _http.Dispose();
    }

    private async Task TellAgainAsync()
    {
        var missed = Missed();
        if (missed.Length == 0 || Interlocked.Exchange(ref _isTelling, true))
        {
            return;
        }

        try
        {
            var (changes, body) = (_lab.Faults.Changes, _lab.Book());
            await Task.WhenAll(missed.Select(name => TellAsync(name, changes, body, LabLimits.TellMax)))
                .ConfigureAwait(false);
        }
        finally
        {
            Volatile.Write(ref _isTelling, false);
        }
    }

    private string[] Missed()
    {
        var others = _lab.Others.ToHashSet(StringComparer.Ordinal);
        lock (_lock)
        {
            foreach (var gone in _missed.Keys.Where(name => !others.Contains(name)).ToArray())
            {
                _missed.Remove(gone); // It is no member any more.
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

    /// <param name="changes">How many the body tells of.</param>
    private async Task<NodeView> TellAsync(string name, int changes, byte[] body, TimeSpan max)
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
        if (await SendAsync(url + Route, body, max).ConfigureAwait(false) is not { } answer)
        {
            return null; // It is away; the one who asked is told so.
        }

        if (answer.Status >= 400)
        {
            Refused(name, DetailOf(answer));
            return null;
        }

        try
        {
            using var document = JsonInput.Parse(answer.Body);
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

    /// <summary>Null when there was no answer in time.</summary>
    private async Task<(int Status, byte[] Body)?> SendAsync(string url, byte[] body, TimeSpan max)
    {
        using var limit = new CancellationTokenSource(max);
        try
        {
            using var request = new HttpRequestMessage(HttpMethod.Post, new Uri(url));
            request.Headers.Add(LabDoor.Header, LabDoor.HeaderValue);
            request.Content = new ByteArrayContent(body);
            request.Content.Headers.ContentType = body.Length > 0 ? new MediaTypeHeaderValue("application/json") : null;
            using var response = await _http.SendAsync(request, limit.Token).ConfigureAwait(false);
            var answer = await response.Content.ReadAsByteArrayAsync(limit.Token).ConfigureAwait(false);
            return ((int)response.StatusCode, answer);
        }
        catch (Exception error) when (error is HttpRequestException or OperationCanceledException or IOException
            or ObjectDisposedException)
        {
            return null;
        }
    }

    private static string DetailOf((int Status, byte[] Body) answer) =>
        MemberClient.DetailOf(System.Text.Encoding.UTF8.GetString(answer.Body), answer.Status);

    private void Refused(string name, string reason)
    {
        if (_lab.IsWorthLogging($"{name}: {reason}"))
        {
            _logger.LabNewsRefused(name, reason);
        }
    }

    /// <summary>Remembered: a node that is away does not tell it again.</summary>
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
