namespace Kvorum.Client;

/// <summary>
/// The addresses in use for one name: the registered ones or, for a while after the last entry has gone, those that
/// went last. A watch cannot tell an expiry from a withdrawal, and instances that lose the cluster together still
/// serve.
/// </summary>
internal sealed class InstanceList(TimeProvider time)
{
    public static readonly TimeSpan KeptMax = TimeSpan.FromMinutes(5);

    private const int RemovedMax = 1_000;

    /// <summary>Removals within this time before the last one count as the same event.</summary>
    private static readonly TimeSpan RemovalWindow = TimeSpan.FromSeconds(10);

    private readonly List<(ServiceUrl Url, long At)> _removed = [];
    private ServiceUrl[] _registered = [];

    public IReadOnlyList<ServiceUrl> Urls { get; private set; } = [];

    /// <summary>Whether <see cref="Urls"/> holds addresses that are no longer registered.</summary>
    public bool IsKept => _registered.Length == 0 && Urls.Count > 0;

    /// <summary>
    /// Takes the addresses that are registered now. Call it periodically too, so that kept ones expire.
    /// </summary>
    /// <returns>Whether <see cref="Urls"/> has changed.</returns>
    public bool Update(IEnumerable<ServiceUrl> registered)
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

        ServiceUrl[] urls = _registered.Length > 0 ? _registered : [.. _removed.Select(removal => removal.Url)];
        var hasChanged = !urls.ToHashSet().SetEquals(Urls);
        Urls = hasChanged ? urls : Urls;
        return hasChanged;
    }
}
