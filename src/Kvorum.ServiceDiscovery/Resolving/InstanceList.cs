namespace Kvorum.Client;

/// <summary>
/// The addresses in use for one name: the registered ones or, for a while after the last entry has gone, those that
/// went last. Instances that lose the cluster together, or fail the same health check, still serve. A removed address
/// is dropped when its instance reports its stop, or a service registers it that did not share it before, because it
/// then belongs to another process.
/// </summary>
internal sealed class InstanceList(TimeProvider time)
{
    public static readonly TimeSpan KeptMax = TimeSpan.FromMinutes(5);

    private const int RemovedMax = 1_000;

    /// <summary>Removals within this time before the last one count as the same event.</summary>
    private static readonly TimeSpan RemovalWindow = TimeSpan.FromSeconds(10);

    private readonly List<(ServiceUrl Url, long At)> _removed = [];
    private ServiceUrl[] _registered = [];

    /// <summary>
    /// For each registered or removed address, the services that had it while it was registered here. One process can
    /// have several names, which expire and return one by one.
    /// </summary>
    private Dictionary<(string Host, int Port), string[]> _sharers = [];

    public IReadOnlyList<ServiceUrl> Urls { get; private set; } = [];

    /// <summary>Whether <see cref="Urls"/> holds addresses that are no longer registered.</summary>
    public bool IsKept => _registered.Length == 0 && Urls.Count > 0;

    /// <summary>The addresses that are registered, or are removed and may still be used.</summary>
    public IEnumerable<(string Host, int Port)> Listeners => _sharers.Keys;

    /// <summary>
    /// Takes the addresses that are registered now. Call it periodically too, so that kept ones expire.
    /// </summary>
    /// <param name="stopped">The addresses whose instances have reported their stop.</param>
    /// <param name="holders">The services that have each address now, listed or not.</param>
    /// <returns>Whether <see cref="Urls"/> has changed.</returns>
    public bool Update(
        IEnumerable<ServiceUrl> registered, IEnumerable<ServiceUrl> stopped,
        ILookup<(string Host, int Port), string> holders)
    {
        var now = time.GetTimestamp();
        var before = _registered;
        _registered = [.. registered.Distinct()];
        if (_registered.Except(before).Any())
        {
            _removed.Clear(); // Instances reach the cluster, so the earlier removals were real.
        }
        else if (before.Length > 0)
        {
            _removed.RemoveAll(removal => time.GetElapsedTime(removal.At, now) > RemovalWindow);
            _removed.AddRange(before.Except(_registered).Select(url => (url, now)));
            _removed.RemoveRange(0, Math.Max(0, _removed.Count - RemovedMax));
        }
        else
        {
            _removed.RemoveAll(removal => time.GetElapsedTime(removal.At, now) >= KeptMax);
        }

        var freed = stopped.Select(url => url.Listener).ToHashSet();
        _removed.RemoveAll(removal => freed.Contains(removal.Url.Listener));
        DropTakenAddresses(holders);
        ServiceUrl[] urls = _registered.Length > 0 ? _registered : [.. _removed.Select(removal => removal.Url)];
        var hasChanged = !urls.ToHashSet().SetEquals(Urls);
        Urls = hasChanged ? urls : Urls;
        return hasChanged;
    }

    private void DropTakenAddresses(ILookup<(string Host, int Port), string> holders)
    {
        var before = _sharers;
        _sharers = _registered.Select(url => url.Listener).Distinct().ToDictionary(
            listener => listener,
            listener => holders[listener].Union(before.GetValueOrDefault(listener) ?? []).ToArray());
        _removed.RemoveAll(removal => holders[removal.Url.Listener].Except(before[removal.Url.Listener]).Any());
        foreach (var (url, _) in _removed)
        {
            _sharers.TryAdd(url.Listener, before[url.Listener]);
        }
    }
}
