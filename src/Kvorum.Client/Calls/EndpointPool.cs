using System.Collections.Concurrent;
using System.Net;
using System.Net.Sockets;
using Kvorum.Protocol.Sockets;

namespace Kvorum.Client;

/// <summary>Resolves the endpoints of a cluster, and tracks which one to try first.</summary>
internal sealed class EndpointPool : IDisposable
{
    /// <summary>The minimum interval between DNS lookups.</summary>
    private static readonly TimeSpan LookupInterval = TimeSpan.FromSeconds(5);

    /// <summary>Caps the wait for a lookup, because .NET timers allow at most 49 days.</summary>
    private static readonly TimeSpan LookupWaitMax = TimeSpan.FromDays(1);

    /// <summary>
    /// For this long after a failure, an endpoint is not preferred even if other nodes report it as the leader.
    /// </summary>
    private static readonly TimeSpan FailureCooldown = TimeSpan.FromSeconds(10);

    private readonly KvorumClientOptions _options;
    private readonly CancellationToken _closing;
    private readonly Lock _lock = new();
    private readonly List<Endpoint> _retired = [];
    private readonly ConcurrentDictionary<Uri, Endpoint> _direct = new();
    private volatile Endpoint[] _endpoints = [];
    private volatile int _preferred;
    private volatile bool _isStale = true;
    private long _lookedUpAt;

    /// <summary>
    /// The most recent DNS lookup. Concurrent callers wait for the same task, and cancelling one caller does not cancel
    /// the lookup.
    /// </summary>
    private Task<Endpoint[]>? _lookup;

    /// <param name="closing">A token that is cancelled before the pool is disposed.</param>
    public EndpointPool(KvorumClientOptions options, CancellationToken closing)
    {
        _options = options;
        _closing = closing;
    }

    /// <summary>
    /// The index of the endpoint to try first: the leader if it is known, otherwise the last one that responded.
    /// </summary>
    public int Preferred => _preferred;

    /// <summary>
    /// The endpoints found by the last DNS lookup. Once <c>EndpointsAsync</c> has succeeded, there is at least one.
    /// </summary>
    public Endpoint[] Known => _endpoints;

    /// <summary>
    /// Returns the current endpoints (at least one), after a DNS lookup if they are stale. A call uses the same list
    /// for all its attempts.
    /// </summary>
    /// <exception cref="KvorumUnavailableException">
    /// None of the host names can be resolved, and no earlier lookup succeeded.
    /// </exception>
    /// <exception cref="ObjectDisposedException">The client was disposed during a lookup.</exception>
    public ValueTask<Endpoint[]> EndpointsAsync(CancellationToken cancellationToken) =>
        _isStale ? new(SharedLookupAsync().WaitAsync(cancellationToken)) : new(_endpoints);

    /// <summary>
    /// Returns the current endpoints, or the previous ones if the DNS lookup takes more than half of the timeout.
    /// </summary>
    public async ValueTask<Endpoint[]> EndpointsAsync(TimeSpan timeout, CancellationToken cancellationToken)
    {
        if (!_isStale)
        {
            return _endpoints;
        }

        var limit = _endpoints.Length > 0 ? timeout / 2 : timeout;
        try
        {
            return await SharedLookupAsync()
                .WaitAsync(limit < LookupWaitMax ? limit : LookupWaitMax, _options.Time, cancellationToken)
                .ConfigureAwait(false);
        }
        catch (TimeoutException e)
        {
            return _endpoints is [_, ..] known ? known : throw Unresolved(e);
        }
    }

    /// <summary>
    /// Returns an endpoint for calling one specific member at the given URL. The endpoint has no connect timeout, so
    /// only the request's own timeout applies.
    /// </summary>
    public Endpoint At(Uri url) => _direct.GetOrAdd(
        url, _ => new Endpoint(url, address: null, _options with { ConnectTimeout = Timeout.InfiniteTimeSpan }));

    /// <summary>Makes later calls try this endpoint first.</summary>
    public void Prefer(int endpoint) => _preferred = endpoint;

    /// <summary>Makes later calls try the leader first, given the URL that a node reported for it.</summary>
    /// <returns>False if the URL is not among the endpoints, or that endpoint has failed recently.</returns>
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
                && !(endpoints[i].FailedAt is { } failed && _options.Time.GetElapsedTime(failed) < FailureCooldown))
            {
                _preferred = i;
                return true;
            }
        }

        return false;
    }

    /// <summary>
    /// Records a failure, and marks any <c>dns+</c> addresses as stale, because they may have changed.
    /// </summary>
    public void Failed(Endpoint endpoint)
    {
        endpoint.FailedAt = _options.Time.GetTimestamp();
        _isStale |= _options.Endpoints.Any(EndpointUrl.IsByName);
    }

    public void Dispose()
    {
        lock (_lock)
        {
            foreach (var endpoint in _endpoints.Concat(_retired).Concat(_direct.Values))
            {
                endpoint.Dispose();
            }
        }
    }

    private static string HostOf(Uri url) => url.Host == "localhost" ? "127.0.0.1" : url.Host;

    private Task<Endpoint[]> SharedLookupAsync()
    {
        lock (_lock)
        {
            if (_lookup is { IsCompleted: false })
            {
                return _lookup;
            }

            var isEarly = _endpoints.Length > 0 && _options.Time.GetElapsedTime(_lookedUpAt) < LookupInterval;
            return !_isStale || isEarly ? Task.FromResult(_endpoints) : _lookup = LookUpAsync().MayBeAbandoned();
        }
    }

    private async Task<Endpoint[]> LookUpAsync()
    {
        List<(Uri Url, IPAddress? Address)> found = [];
        Exception? problem = null;
        foreach (var url in _options.Endpoints)
        {
            var plain = EndpointUrl.Plain(url);
            if (!EndpointUrl.IsByName(url))
            {
                found.Add((plain, null));
                continue;
            }

            try
            {
                var addresses = _options.Resolve(plain, _closing).MayBeAbandoned()
                    .WaitAsync(_options.PingInterval, _options.Time, _closing);
                found.AddRange((await addresses.ConfigureAwait(false)).Select(one => (plain, (IPAddress?)one)));
            }
            catch (Exception e) when (e is SocketException or TimeoutException or OperationCanceledException)
            {
                problem = e;
            }
        }

        lock (_lock)
        {
            ObjectDisposedException.ThrowIf(_closing.IsCancellationRequested, this);
            if (found.Count > 0)
            {
                Replace([.. found.Select(one => Find(one.Url, one.Address))]);
            }
            else if (_endpoints.Length == 0)
            {
                throw Unresolved(problem);
            }

            _isStale = problem is not null;
            _lookedUpAt = _options.Time.GetTimestamp();
            return _endpoints;
        }
    }

    private KvorumUnavailableException Unresolved(Exception? problem) => new(
        $"Endpoints: cannot resolve {string.Join(", ", _options.Endpoints)}: "
            + (problem is null ? "" : SocketText.Of(problem)),
        problem);

    private void Replace(Endpoint[] found)
    {
        // Calls in flight may still use a removed endpoint, so it stays open until the client is disposed. DNS records
        // rarely change, so few accumulate.
        var before = _endpoints;
        _retired.AddRange(before.Except(found));
        var last = before.Length > 0 ? before[_preferred % before.Length] : null;
        _endpoints = found;
        _preferred = last is null ? 0 : Math.Max(0, Array.IndexOf(found, last));
    }

    private Endpoint Find(Uri url, IPAddress? address) =>
        _endpoints.Concat(_retired).FirstOrDefault(known => known.Url == url && Equals(known.Address, address))
            ?? new Endpoint(url, address, _options);
}
