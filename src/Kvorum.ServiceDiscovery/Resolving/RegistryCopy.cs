namespace Kvorum.Client;

/// <summary>
/// Follows the entries under one prefix with a live dictionary, and passes them to the listed services.
/// </summary>
/// <param name="folder">The dictionary's name, which is the followed prefix without its last slash.</param>
/// <param name="keyPrefix">What precedes <c>NAME/ID</c> in a key.</param>
internal sealed class RegistryCopy(Registry registry, string folder, string keyPrefix, IEnumerable<string> names)
{
    /// <summary>How often the services are updated without a change, for their own deadlines.</summary>
    private static readonly TimeSpan UpdateInterval = TimeSpan.FromSeconds(30);

    private readonly TaskCompletionSource _attempted = new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <summary>What the dictionary's keys lack of <c>NAME/ID</c>: the name, if it follows only one.</summary>
    private readonly string _keyStart = $"{folder}/"[keyPrefix.Length..];

    public IReadOnlyDictionary<string, ListedService> Services { get; } =
        names.ToDictionary(name => name, name => new ListedService(registry, name, keyPrefix));

    /// <summary>Completes when the first load has succeeded or failed.</summary>
    public Task Attempted => _attempted.Task;

    /// <summary>
    /// The listed service that holds the addresses of a name, which may be a named endpoint; or null.
    /// </summary>
    public ListedService? Find(string name) => Services.GetValueOrDefault(name)
        ?? (_keyStart == "" && ServiceNames.ServiceOf(name) is { } owner ? Services.GetValueOrDefault(owner) : null);

    /// <summary>Runs until the token fires. The task never fails.</summary>
    public async Task RunAsync(CancellationToken stop)
    {
        BackgroundCalls.Begin();
        try
        {
            await using var entries = await OpenAsync(stop).ConfigureAwait(false);
            await FollowAsync(entries, stop).ConfigureAwait(false);
        }
        catch (Exception e) when (stop.IsCancellationRequested
            && e is OperationCanceledException or ObjectDisposedException)
        {
            // The container is being disposed.
        }
        catch (Exception e)
        {
            registry.Logger.CopyEnded(e, Log.Quote($"{folder}/"));
        }
        finally
        {
            _attempted.TrySetResult();
        }
    }

    private async Task<DistributedDictionary<ServiceEntry>> OpenAsync(CancellationToken stop)
    {
        var failures = new FailureLevels();
        var prefix = Log.Quote($"{folder}/");
        while (true)
        {
            var attemptedAt = registry.Time.GetTimestamp();
            try
            {
                return await DistributedDictionary<ServiceEntry>
                    .OpenAsync(registry.Client, folder, EntryFormat.Instance, RefreshPolicy.Live, stop)
                    .ConfigureAwait(false);
            }
            catch (KvorumClientException e)
            {
                var level = failures.LevelOf(e);
                var problem = e is KvorumRefusedException { Reason: "PermissionDenied" }
                    ? $"{e.Message} The user needs to read the whole prefix."
                    : e.Message;
                registry.Logger.NotLoaded(level, prefix, problem);
                _attempted.TrySetResult();
            }

            await registry.PauseAsync(attemptedAt, stop).ConfigureAwait(false);
        }
    }

    private async Task FollowAsync(DistributedDictionary<ServiceEntry> entries, CancellationToken stop)
    {
        // Disposing the dictionary ends this enumeration. It cannot be disposed itself while a step is pending.
        var changes = entries.Changes(cancellationToken: stop).GetAsyncEnumerator(stop);
        var next = changes.MoveNextAsync().AsTask(); // Subscribe first, so that no change is missed.
        var due = Task.CompletedTask;
        while (true)
        {
            // Take all pending changes first, so that a burst costs one pass over the entries.
            var affected = new HashSet<ListedService>();
            var written = new HashSet<(string Host, int Port)>();

            // The entry of a stopped instance is deleted at once, so the dictionary may no longer have it.
            var latest = new Dictionary<string, ServiceEntry>();
            while (next.IsCompleted && await next.ConfigureAwait(false))
            {
                if (Find(NameOf(_keyStart + changes.Current.Key)) is { } service)
                {
                    affected.Add(service);
                    latest[changes.Current.Key] = changes.Current.Value;
                }

                if (!changes.Current.IsRemoved)
                {
                    written.UnionWith(changes.Current.Value.Urls.Select(url => url.Listener));
                }

                next = changes.MoveNextAsync().AsTask();
            }

            // An entry of any name also affects the services whose address it takes or shares.
            affected.UnionWith(Services.Values.Where(service => service.Overlaps(written)));
            stop.ThrowIfCancellationRequested();
            ObjectDisposedException.ThrowIf(next is { IsCompletedSuccessfully: true, Result: false }, entries);
            if (due.IsCompleted)
            {
                affected.UnionWith(Services.Values);
                due = Task.Delay(UpdateInterval, registry.Time, stop);
            }

            Update(affected, entries, latest);
            _attempted.TrySetResult();
            await Task.WhenAny(next, due).ConfigureAwait(false);
        }
    }

    /// <summary>Reads the dictionary at one revision, so that no list shows a part of a transaction.</summary>
    /// <param name="latest">The last value of each key that has changed or gone since the previous call.</param>
    private void Update(
        HashSet<ListedService> services, DistributedDictionary<ServiceEntry> entries,
        Dictionary<string, ServiceEntry> latest)
    {
        if (services.Count == 0)
        {
            return;
        }

        var all = (
            from entry in entries.Concat(latest.Where(change => change.Value.IsStopped))
            let key = _keyStart + entry.Key
            select (Name: NameOf(key), Key: key, Entry: entry.Value)).ToList();
        var found = all.ToLookup(one => Find(one.Name));
        var holders = all.Where(one => one.Name != "" && !one.Entry.IsStopped)
            .SelectMany(one => one.Entry.Urls, (one, url) => (url.Listener, one.Name))
            .ToLookup(one => one.Listener, one => ServiceNames.ServiceOf(one.Name) ?? one.Name);
        foreach (var service in services)
        {
            service.Update(found[service], holders);
        }
    }

    /// <returns>The name in <c>NAME/ID</c>; empty for a key without a slash, which belongs to no service.</returns>
    private static string NameOf(string key) => key[..Math.Max(0, key.IndexOf('/', StringComparison.Ordinal))];
}
