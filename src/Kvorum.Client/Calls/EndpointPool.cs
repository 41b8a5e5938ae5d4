using System.Collections.Concurrent;
using System.Net.Sockets;
using Kvorum.Protocol.Sockets;

namespace Kvorum.Client;

/// <summary>The endpoints of a cluster, and which of them to ask first.</summary>
internal sealed class EndpointPool : IDisposable
{
    /// <summary>A name is not looked up more often than this.</summary>
    private static readonly TimeSpan LookupInterval = TimeSpan.FromSeconds(5);

    /// <summary>A leader that has just not answered is not asked first, whoever names it.</summary>
    private static readonly TimeSpan Distrust = TimeSpan.FromSeconds(10);

    private readonly KvorumClientOptions _options;
    private readonly SemaphoreSlim _lookup = new(1);
    private readonly List<Endpoint> _retired = [];
    private readonly ConcurrentDictionary<Uri, Endpoint> _direct = new();
    private volatile Endpoint[] _endpoints = [];
    private volatile int _preferred;
    private volatile bool _isStale = true;
    private long _lookedUpAt;

    public EndpointPool(KvorumClientOptions options) => _options = options;

    /// <summary>Which one to ask first: the leader when somebody has told, else the last that answered.</summary>
    public int Preferred => _preferred;

    /// <summary>The endpoints as of the last lookup; at least one after the first call.</summary>
    public Endpoint[] Known => _endpoints;

    /// <summary>The endpoints as they are now, at least one. A call keeps the list it began with.</summary>
    /// <exception cref="KvorumUnavailableException">No name resolves, and none did before.</exception>
    public ValueTask<Endpoint[]> EndpointsAsync(CancellationToken cancel) =>
        _isStale ? LookUpAsync(cancel) : ValueTask.FromResult(_endpoints);

    /// <summary>Any member, outside failover: only the limit of a request bounds the time to connect.</summary>
    public Endpoint At(Uri url) => _direct.GetOrAdd(
        url, _ => new Endpoint(url, address: null, _options with { ConnectTimeout = Timeout.InfiniteTimeSpan }));

    /// <summary>This one has answered.</summary>
    public void Prefer(int endpoint) => _preferred = endpoint;

    /// <summary>The leader's URL, as a node knows it.</summary>
    /// <returns>False when that is none of the endpoints, or one that has just failed.</returns>
    public bool PreferLeader(string url)
    {
        if (!Uri.TryCreate(url, UriKind.Absolute, out var leader))
        {
            return false;
        }

        var endpoints = _endpoints;
        for (var i = 0; i < endpoints.Length; i++)
        {
            if (endpoints[i].Url.Port == leader.Port && HostOf(endpoints[i].Url) == HostOf(leader)
                && !(endpoints[i].FailedAt is { } failed && _options.Time.GetElapsedTime(failed) < Distrust))
            {
                _preferred = i;
                return true;
            }
        }

        return false;
    }

    /// <summary>An endpoint could not serve a call: where names stand for addresses, they may have changed.</summary>
    public void Failed(Endpoint endpoint)
    {
        endpoint.FailedAt = _options.Time.GetTimestamp();
        _isStale |= _options.Endpoints.Any(EndpointUrl.IsByName);
    }

    public void Dispose()
    {
        foreach (var endpoint in _endpoints.Concat(_retired).Concat(_direct.Values))
        {
            endpoint.Dispose();
        }

        _lookup.Dispose();
    }

    private static string HostOf(Uri url) => url.Host == "localhost" ? "127.0.0.1" : url.Host;

    private async ValueTask<Endpoint[]> LookUpAsync(CancellationToken cancel)
    {
        await _lookup.WaitAsync(cancel).ConfigureAwait(false);
        try
        {
            var isEarly = _endpoints.Length > 0 && _options.Time.GetElapsedTime(_lookedUpAt) < LookupInterval;
            if (!_isStale || isEarly)
            {
                return _endpoints;
            }

            _isStale = !await ReplaceAsync(cancel).ConfigureAwait(false);
            _lookedUpAt = _options.Time.GetTimestamp();
            return _endpoints;
        }
        finally
        {
            _lookup.Release();
        }
    }

    /// <returns>Whether every name was found.</returns>
    private async Task<bool> ReplaceAsync(CancellationToken cancel)
    {
        var before = _endpoints;
        var found = new List<Endpoint>();
        Exception? problem = null;
        foreach (var url in _options.Endpoints)
        {
            var plain = EndpointUrl.Plain(url);
            if (!EndpointUrl.IsByName(url))
            {
                found.Add(Find(before, plain.AbsoluteUri, plain, address: null));
                continue;
            }

            try
            {
                var addresses = EndpointUrl.ResolveAsync(plain, cancel)
                    .WaitAsync(_options.PingInterval, _options.Time, cancel);
                foreach (var address in await addresses.ConfigureAwait(false))
                {
                    found.Add(Find(before, $"{plain.AbsoluteUri} {address}", plain, address));
                }
            }
            catch (Exception e) when (e is SocketException or TimeoutException)
            {
                problem = e;
            }
        }

        if (found.Count == 0 && before.Length == 0)
        {
            throw new KvorumUnavailableException(
                $"Endpoints: cannot resolve {string.Join(", ", _options.Endpoints)}: "
                    + (problem is null ? "" : SocketText.Of(problem)),
                problem);
        }

        if (found.Count > 0)
        {
            // Calls may still use what is gone, so it is closed with the client; names do not change often.
            _retired.AddRange(before.Except(found));
            var last = before.Length > 0 ? before[_preferred % before.Length] : null;
            _endpoints = [.. found];
            _preferred = last is null ? 0 : Math.Max(0, found.IndexOf(last));
        }

        return problem is null;
    }

    private Endpoint Find(Endpoint[] before, string id, Uri url, System.Net.IPAddress? address) =>
        before.Concat(_retired).FirstOrDefault(endpoint => endpoint.Id == id) ?? new Endpoint(url, address, _options);
}
