using System.Diagnostics.CodeAnalysis;
using Microsoft.Extensions.Primitives;

namespace Kvorum.Client;

/// <summary>
/// The addresses of a listed name and of its named endpoints, with the token that announces their changes. It outlives
/// the providers, which Microsoft's resolver disposes when they are idle, while YARP still holds their token.
/// Thread-safe.
/// </summary>
[SuppressMessage("Design", "CA1001", Justification = "The source has no timer, and its tokens outlive it.")]
internal sealed class ListedService(Registry registry, string listedName, string keyPrefix)
{
    /// <summary>
    /// The age at which the token fires without a change. Microsoft's resolver leaves callbacks on a token until then
    /// (dotnet/extensions#7673).
    /// </summary>
    private static readonly TimeSpan TokenAgeMax = TimeSpan.FromMinutes(10);

    private readonly Lock _lock = new();
    private readonly Dictionary<string, InstanceList> _lists = [];
    private CancellationTokenSource _changed = new();
    private long _changedAt = registry.Time.GetTimestamp();
    private (string Key, string? Problem)[] _malformed = [];
    private int _hasReportedEmpty;
    private int _hasReportedOverride;

    public (IReadOnlyList<ServiceUrl> Urls, IChangeToken Changed) Read(string name)
    {
        lock (_lock)
        {
            return (_lists.GetValueOrDefault(name)?.Urls ?? [], new CancellationChangeToken(_changed.Token));
        }
    }

    /// <summary>Whether the service uses one of these addresses, or may still come to keep it.</summary>
    public bool Overlaps(HashSet<(string Host, int Port)> listeners)
    {
        lock (_lock)
        {
            return _lists.Values.Any(list => listeners.Overlaps(list.Listeners));
        }
    }

    /// <summary>Takes all entries of one revision. Calls must not overlap.</summary>
    /// <param name="entries">Each with its name, and with its key as <c>NAME/ID</c>.</param>
    /// <param name="holders">The services that have each address, listed or not.</param>
    public void Update(
        IEnumerable<(string Name, string Key, ServiceEntry Entry)> entries,
        ILookup<(string Host, int Port), string> holders)
    {
        var reported = _malformed;
        _malformed = [.. entries.Select(one => (one.Key, one.Entry.Problem)).Where(one => one.Problem is not null)];
        foreach (var (key, problem) in _malformed.Except(reported))
        {
            registry.Logger.EntrySkipped(Log.Quote(keyPrefix + key), problem ?? "");
        }

        var byName = entries.ToLookup(one => one.Name, one => one.Entry);
        lock (_lock)
        {
            var hasChanged = false;
            foreach (var name in _lists.Keys.Union(byName.Select(named => named.Key)).ToList())
            {
                hasChanged |= UpdateList(name, byName[name], holders);
            }

            if (hasChanged)
            {
                Volatile.Write(ref _hasReportedEmpty, 0);
            }

            if (hasChanged || registry.Time.GetElapsedTime(_changedAt) >= TokenAgeMax)
            {
                // CancelAsync marks the token as cancelled at once, but runs its callbacks outside this lock.
                _ = _changed.CancelAsync();
                _changed = new CancellationTokenSource();
                _changedAt = registry.Time.GetTimestamp();
            }
        }
    }

    /// <summary>Logs that a query found no instance, once until the addresses change.</summary>
    public void ReportEmpty(string query)
    {
        if (Interlocked.Exchange(ref _hasReportedEmpty, 1) == 0)
        {
            registry.Logger.NoInstance(Log.Quote(keyPrefix), Log.Quote(query));
        }
    }

    /// <summary>Logs once that another provider has resolved the name.</summary>
    public void ReportOverride()
    {
        if (Interlocked.Exchange(ref _hasReportedOverride, 1) == 0)
        {
            registry.Logger.Overridden(listedName);
        }
    }

    private bool UpdateList(
        string name, IEnumerable<ServiceEntry> entries, ILookup<(string Host, int Port), string> holders)
    {
        var list = _lists.GetValueOrDefault(name) ?? new InstanceList(registry.Time);
        var wasKept = list.IsKept;
        var urls = entries.SelectMany(entry => entry.Urls, (entry, url) => (entry.IsStopped, Url: url))
            .ToLookup(one => one.IsStopped, one => one.Url);
        var hasChanged = list.Update(registered: urls[false], stopped: urls[true], holders);
        if (list.IsKept && !wasKept)
        {
            registry.Logger.LastAddressesKept(Log.Quote(name), InstanceList.KeptMax.TotalMinutes);
        }

        _lists[name] = list;
        if (list.Urls.Count == 0)
        {
            _lists.Remove(name);
        }

        return hasChanged;
    }
}
